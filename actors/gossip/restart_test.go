package gossip

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/messages"
)

func TestRestartKeepsTheIdentity(t *testing.T) {
	tier.Long(t)
	for _, dir := range []string{"", t.TempDir()} {
		t.Run(fmt.Sprintf("data_dir_%t", dir != ""), func(t *testing.T) {
			cfg := config("b")
			cfg.DataDir = dir
			a, b, c := start(t, config("a")), start(t, cfg), start(t, config("c"))
			b.join(t, a)
			c.join(t, a)
			b.awaitChange(t, messages.Joined, "c")
			b.actor.Tell(&messages.SetTags{Set: map[string]string{"bootstrap": "1"}})
			a.awaitChange(t, messages.Updated, "b")
			c.kill(t)
			b.awaitChange(t, messages.Failed, "c")
			b.events.Messages()
			before := b.address()

			b.crash(t)
			if b.address() != before {
				t.Errorf("b is at %s after the restart, was at %s", b.address(), before)
			}
			if b.status("a") != messages.MemberAlive || b.status("c") != messages.MemberFailed {
				t.Errorf("after the restart, a is %s and c is %s; want alive and failed", b.status("a"), b.status("c"))
			}
			b.events.Messages()
			a.actor.Tell(&messages.SetTags{Set: map[string]string{"x": "1"}})
			b.awaitChange(t, messages.Updated, "a") // so b is in the pool again
			a.leave(t)
			b.awaitChange(t, messages.Left, "a")
			if m, _ := a.view.Load().Member("b"); m.Tags["bootstrap"] != "1" {
				t.Errorf("the tags of b after the restart are %v", m.Tags)
			}
		})
	}
}

func TestRestartForgetsInTheEnd(t *testing.T) {
	cfg := config("b")
	cfg.ReconnectTimeout = time.Millisecond
	a, b := start(t, config("a")), start(t, cfg)
	b.join(t, a)
	a.kill(t)
	b.awaitChange(t, messages.Failed, "a")
	b.crash(t)
	b.awaitChange(t, messages.Reaped, "a")
}

func TestNewProcessRejoins(t *testing.T) {
	cfg := config("b")
	cfg.DataDir, cfg.Bind = t.TempDir(), agenttest.FreeAddr(t)
	a, b := start(t, config("a")), start(t, cfg)
	b.join(t, a)
	a.awaitChange(t, messages.Joined, "b")
	b.kill(t)
	if s := read(t, filepath.Join(cfg.DataDir, "serf", "local.snapshot")); !strings.Contains(s, "alive: a "+a.address()) {
		t.Fatalf("the snapshot has no line for a:\n%s", s)
	}
	b = start(t, cfg)
	b.awaitChange(t, messages.Joined, "a")
	if first, again := a.view.Load().Rejoining, b.view.Load().Rejoining; !first.IsZero() || again.IsZero() {
		t.Errorf("a new agent rejoins until %v, and one that had peers until %v", first, again)
	}
}

// TestSnapshotPeersAreRetried has an agent start before the peers of its snapshot. The
// peers do not know the agent.
func TestSnapshotPeersAreRetried(t *testing.T) {
	cfg := config("b")
	cfg.DataDir = t.TempDir()
	cfg.Bind = agenttest.FreeAddr(t)
	at := agenttest.FreeAddr(t)
	if err := os.MkdirAll(filepath.Dir(cfg.file("snapshot")), 0o755); err != nil {
		t.Fatal(err)
	}
	write(t, cfg.file("snapshot"), "alive: a "+at.String()+"\nalive: gone "+agenttest.FreeAddr(t).String()+"\n")
	b := start(t, cfg)
	b.log.await(t, "[WARN] serf: Failed to re-join any previously known node")

	cfg = config("a")
	cfg.Bind = at
	start(t, cfg)
	b.awaitChange(t, messages.Joined, "a")
}

// TestSnapshotIsWritten checks that a new peer is in the snapshot while the agent runs,
// because the agent may be killed.
func TestSnapshotIsWritten(t *testing.T) {
	cfg := config("a")
	cfg.DataDir = t.TempDir()
	a, b := start(t, cfg), start(t, config("b"))
	b.join(t, a)
	snapshot := func() string { return read(t, cfg.file("snapshot")) }
	eventually(t, func() bool { return strings.Contains(snapshot(), "alive: b "+b.address()+"\n") },
		func() string { return "the snapshot has no b:\n" + snapshot() })
}

func TestDamagedSnapshot(t *testing.T) {
	cfg := config("a")
	cfg.DataDir = t.TempDir()
	path := cfg.file("snapshot")
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	write(t, path, "\x00\x01\x02\nclock: 41\n")
	a := start(t, cfg)
	if got := a.view.Load().Stats["member_time"]; got != "42" {
		t.Errorf("the clock is at %s, want it to continue from the valid line", got)
	}
	if read(t, path+".damaged") == "" {
		t.Error("the damaged file was not kept")
	}
}

func TestRestartWaitsForThePort(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	cfg := config("a")
	cfg.Bind = netip.MustParseAddrPort(taken.Addr().String())
	a := spawn(t, cfg)
	actortest.Next[*messages.StartFailed](t, a.parent) // the first start does not retry
	a.actor.Unchecked[any]().Tell(&result[int]{})      // panics
	taken.Close()
	actortest.AwaitReady(t, a.parent)
}
