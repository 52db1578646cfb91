package gossip

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/messages"
)

func TestRefusedNewcomers(t *testing.T) {
	a, b := start(t, config("a")), start(t, config("b"))
	b.join(t, a)
	a.awaitChange(t, messages.Joined, "b") // a responds before it merges b
	sameName := config("b")
	sameName.NodeID, sameName.Tags["id"] = "id-x", "id-x"
	sameID := config("x")
	sameID.NodeID, sameID.Tags["id"] = "id-b", "id-b"
	otherDC := config("y")
	otherDC.Datacenter, otherDC.Tags["dc"] = "dc2", "dc2"
	tests := []struct {
		name string
		cfg  Config
		want []string
	}{
		{"same_name", sameName, []string{`node name "b"`, `held by agent "b" (ID id-b, ` + b.address(), `claimed by this agent, "b" (ID id-x, 127.0.0.1:`}},
		{"same_id", sameID, []string{"node ID id-b", `held by agent "b"`, `claimed by this agent, "x"`}},
		{"other_datacenter", otherDC, []string{`"dc1"`, `"dc2"`, "-join-wan"}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			c := start(t, tt.cfg)
			n, err := do(t, c, &messages.JoinPool{Addresses: []string{a.address()}})
			if n != 0 || err == nil || strings.Contains(err.Error(), "\n") {
				t.Fatalf("joined %d, err %v; want it refused in one line", n, err)
			}
			for _, want := range tt.want {
				if !strings.Contains(err.Error(), want) {
					t.Errorf("err = %v, want %s in it", err, want)
				}
			}
			if len(a.view.Load().Members) != 2 {
				t.Errorf("a has the members %v", a.view.Load().Members)
			}
		})
	}
}

func TestStartJoin(t *testing.T) {
	a := start(t, config("a"))
	cfg := config("b")
	cfg.Join = []string{a.address()}
	b := start(t, cfg)
	if b.status("a") != messages.MemberAlive {
		t.Error("b was ready before it had joined a")
	}
	a.awaitChange(t, messages.Joined, "b") // a responds before it merges b

	cfg = config("b") // with another ID
	cfg.NodeID, cfg.Tags["id"] = "id-x", "id-x"
	cfg.Join = []string{a.address()}
	c := spawn(t, cfg)
	if err := actortest.Next[*messages.StartFailed](t, c.parent).Err; !strings.Contains(err.Error(), "gossip lan: -join ["+cfg.Join[0]+`] cannot join: join `) {
		t.Errorf("err = %v", err)
	}
}

// TestStartJoinRetries starts an agent before the agent that it joins, as when all machines of a site start at once.
func TestStartJoinRetries(t *testing.T) {
	for pool, role := range map[messages.Pool]string{messages.LAN: "node", messages.WAN: "consul"} {
		t.Run(string(pool), func(t *testing.T) {
			inPool := func(name string) Config {
				cfg := config(name)
				cfg.Pool, cfg.Tags["role"] = pool, role
				return cfg
			}
			bAt := agenttest.FreeAddr(t)
			cfg := inPool("a")
			cfg.Join, cfg.RetryInterval = []string{bAt.String()}, 50*time.Millisecond
			a := start(t, cfg)
			cfg = inPool("b")
			cfg.Bind = bAt
			start(t, cfg)
			a.awaitChange(t, messages.Joined, "b")
		})
	}
}

func TestRetryJoin(t *testing.T) {
	bAt := agenttest.FreeAddr(t)
	cfg := config("a")
	cfg.Bind = agenttest.FreeAddr(t)
	cfg.RetryJoin.Addresses = []string{cfg.Bind.String(), bAt.String()} // itself as well
	cfg.RetryInterval = 50 * time.Millisecond
	a := start(t, cfg)
	cfg = config("b")
	cfg.Bind = bAt
	start(t, cfg)
	a.awaitChange(t, messages.Joined, "b")

	cfg = config("c")
	cfg.RetryJoin.Addresses, cfg.RetryInterval, cfg.RetryMax = []string{agenttest.FreeAddr(t).String()}, time.Millisecond, 2
	c := start(t, cfg)
	if err := actortest.Next[*messages.StartFailed](t, c.parent).Err; !strings.Contains(err.Error(), "reached no agent in 2 attempts") {
		t.Errorf("err = %v", err)
	}
}

// TestRetryJoinSources asks a source that knows no agent at first, and one that never answers until the actor stops.
func TestRetryJoinSources(t *testing.T) {
	b := start(t, config("b"))
	calls := 0
	cfg := config("a")
	cfg.RetryInterval = time.Millisecond
	cfg.RetryJoin.Sources = []messages.AgentSource{{Name: "provider=test", Find: func(context.Context) ([]string, error) {
		if calls++; calls == 1 {
			return nil, errors.New("not yet")
		}
		return []string{b.address()}, nil
	}}}
	core, logs := observer.New(zap.WarnLevel)
	cfg.Logger = zap.New(core)
	a := start(t, cfg)
	a.awaitChange(t, messages.Joined, "b")
	if logs.FilterMessageSnippet("join failed, retrying").FilterField(zap.Error(errors.New("provider=test: not yet"))).Len() != 1 {
		t.Errorf("the log does not say why the first attempt failed: %v", logs.All())
	}

	asked, ended := make(chan struct{}), make(chan struct{})
	cfg = config("c")
	cfg.RetryJoin.Sources = []messages.AgentSource{{Name: "silent", Find: func(ctx context.Context) ([]string, error) {
		close(asked)
		<-ctx.Done()
		close(ended)
		return nil, ctx.Err()
	}}}
	c := start(t, cfg)
	<-asked
	c.kill(t)
	<-ended
}

// TestReloadedRetryJoin gives a running agent the address of another one.
func TestReloadedRetryJoin(t *testing.T) {
	a, b := start(t, config("a")), start(t, config("b"))
	reloadRetryJoin(a, messages.RetryJoin{Addresses: []string{b.address()}})
	a.awaitChange(t, messages.Joined, "b")
}

// TestRetryJoinIsNotNeeded has an agent use up the attempts of -retry-join after it has
// got into the pool in another way. The warning names the flag of the pool.
func TestRetryJoinIsNotNeeded(t *testing.T) {
	for pool, flag := range map[messages.Pool]string{messages.LAN: "(LAN) -retry-join [", messages.WAN: "(WAN) -retry-join-wan ["} {
		t.Run(string(pool), func(t *testing.T) {
			silent, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			inPool := func(name string) Config {
				cfg := config(name)
				cfg.Pool = pool
				return cfg
			}
			cfg := inPool("a")
			cfg.Profile = ProfileLAN // waits longer for the silent address
			cfg.RetryJoin.Addresses, cfg.RetryMax = []string{silent.Addr().String()}, 1
			core, logs := observer.New(zap.WarnLevel)
			cfg.Logger = zap.New(core)
			a, b := start(t, cfg), start(t, inPool("b"))
			b.join(t, a)
			a.awaitChange(t, messages.Joined, "b")
			silent.Close()
			eventually(t, func() bool {
				if msgs := a.parent.Messages(); len(msgs) > 0 {
					t.Fatalf("the actor reported %v, want it to continue", msgs)
				}
				return logs.FilterMessageSnippet("the agent stays in its current pool of 2").Len() > 0
			}, func() string { return fmt.Sprint("no warning in ", logs.All()) })
			if logs.FilterMessageSnippet(flag).Len() == 0 {
				t.Errorf("the log has %v, want a warning with %q", logs.All(), flag)
			}
		})
	}
}

// TestRepeatedJoinIsLoggedOnce repeats a join that reaches no agent. Only the first
// attempt may be logged at level INFO.
func TestRepeatedJoinIsLoggedOnce(t *testing.T) {
	core, logs := observer.New(zap.InfoLevel)
	cfg := config("a")
	cfg.Logger = zap.New(core)
	a := start(t, cfg)
	gone, other := agenttest.FreeAddr(t).String(), agenttest.FreeAddr(t).String()
	for _, to := range []string{gone, gone, gone, other} {
		if n, err := do(t, a, &messages.JoinPool{Addresses: []string{to}}); n != 0 || err == nil {
			t.Errorf("joined %d, %v", n, err)
		}
	}
	if got := logs.FilterMessageSnippet("(LAN) joining: ").Len(); got != 2 {
		t.Errorf("%d lines, want one for each address", got)
	}
}

func TestWANPool(t *testing.T) {
	server := func(name, dc string) Config {
		cfg := config(name + "." + dc)
		cfg.Pool, cfg.Datacenter, cfg.Tags["dc"] = messages.WAN, dc, dc
		return cfg
	}
	a, b := start(t, server("a", "dc1")), start(t, server("b", "dc2"))
	b.join(t, a)
	a.awaitChange(t, messages.Joined, "b.dc2")

	client := server("c", "dc1")
	client.Tags["role"] = "node"
	if got := startFailure(t, client); !strings.Contains(got, "only servers are members of the WAN pool") {
		t.Errorf("a client in the WAN pool: %s", got)
	}
	same := server("a", "dc1")
	same.NodeID, same.Tags["id"] = "id-x", "id-x"
	same.Join = []string{a.address()}
	if got := actortest.Next[*messages.StartFailed](t, spawn(t, same).parent).Err.Error(); !strings.Contains(got, "-join-wan ["+same.Join[0]+"] cannot join") {
		t.Errorf("want the flag of the WAN pool: %s", got)
	}
}

// TestDuplicateMemberOverSockets starts two agents with the same name and ID at two
// addresses, as from a copied data directory. The pool keeps the first one, and the
// second one does not join.
func TestDuplicateMemberOverSockets(t *testing.T) {
	a, b := start(t, config("a")), start(t, config("b"))
	b.join(t, a)
	a.awaitChange(t, messages.Joined, "b")
	second := start(t, config("b"))
	if n, err := do(t, second, &messages.JoinPool{Addresses: []string{a.address()}}); n != 0 || !strings.Contains(fmt.Sprint(err), b.address()+") is running") {
		t.Errorf("the copy joined %d, %v", n, err)
	}
	if m, _ := a.view.Load().Member("b"); address(m) != b.address() {
		t.Errorf("a has b at %s, want the first one, at %s", address(m), b.address())
	}
	a.log.await(t, fmt.Sprintf("[WARN] serf: Name conflict for 'b' both %s and %s are claiming", b.address(), second.address()))
}
