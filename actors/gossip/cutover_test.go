package gossip

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/messages"
)

// TestServerNameInCutover lets a server with another node ID claim a server's name at two client agents.
func TestServerNameInCutover(t *testing.T) {
	type tags = map[string]string
	waiting := tags{AwaitRestoreTag: "1", messages.ClusterTag: "new"}
	for name, tt := range map[string]struct {
		old, next      tags
		running, known bool // the old server still runs; its failure is known
		rejection      string
	}{
		"stopped":                {next: waiting},
		"failed":                 {next: waiting, known: true},
		"failed_with_cluster_id": {old: tags{messages.ClusterTag: "old"}, next: waiting, known: true},
		"going_back":             {old: waiting},
		"too_early":              {next: waiting, running: true, rejection: "stop all old servers"},
		"other_cluster_runs":     {old: tags{messages.ClusterTag: "old"}, next: waiting, running: true, rejection: foreignText},
		"without_await_restore":  {next: tags{messages.ClusterTag: "new"}, rejection: "another name"},
		"same_cluster":           {old: waiting, next: waiting, rejection: "another name"},
		"empty_server":           {old: waiting, next: tags{AwaitRestoreTag: "1", messages.OwnTag: "1"}, rejection: "another name"},
		"empty_without_the_flag": {old: waiting, next: tags{messages.OwnTag: "1"}, rejection: "another name"},
		"name_of_a_client":       {old: tags{"role": "node"}, next: waiting, rejection: "another name"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				t.Cleanup(func() { time.Sleep(time.Minute) }) // until the last probe has given up
				transports := memTransports(4)
				startNode := func(name string, i int, more tags) *agent {
					cfg := config(name)
					cfg.NodeID, cfg.Gossip.SuspicionMult = fmt.Sprint("id-", i), 30
					maps.Copy(cfg.Tags, more)
					cfg.network = func(*memberlist.NetTransportConfig) (network, error) { return transports[i], nil }
					return start(t, cfg)
				}
				old, next := startNode("s", 0, tt.old), startNode("s", 1, tt.next)
				clients := []*agent{startNode("a", 2, tags{"role": "node"}), startNode("b", 3, tags{"role": "node"})}
				for _, c := range clients {
					c.join(t, old)
				}
				time.Sleep(time.Second)
				if !tt.running {
					old.kill(t)
				}
				for tt.known && (clients[0].status("s") != messages.MemberFailed || clients[1].status("s") != messages.MemberFailed) {
					time.Sleep(time.Second)
				}
				_, err := do(t, next, &messages.JoinPool{Addresses: []string{clients[0].address()}})
				if (err == nil) != (tt.rejection == "") || !strings.Contains(fmt.Sprint(err), tt.rejection) {
					t.Fatalf("join: %v, want %q", err, tt.rejection)
				}
				time.Sleep(5 * time.Second) // less than the suspicion, and than deadNodeReclaim
				want := next.address()
				if err != nil {
					want = old.address()
				}
				for _, c := range clients {
					if m, _ := c.view.Load().Member("s"); address(m) != want || m.Status != messages.MemberAlive {
						t.Errorf("the server is %s at %s, want alive at %s:\n%s", m.Status, address(m), want, c.log.text())
					}
				}
			})
		})
	}
}

// A pool that opens late must report a busy port at the start, and must not stop the agent after the restore.
func TestPoolAwaitsRestore(t *testing.T) {
	remote := start(t, config("remote"))
	var restored atomic.Bool
	cfg := config("s")
	cfg.AwaitsRestore, cfg.Join = func() bool { return !restored.Load() }, []string{remote.address()}
	a := start(t, cfg)
	a.crash(t)
	if _, err := do(t, a, &messages.JoinPool{Addresses: cfg.Join}); !errors.Is(err, errAwaitsRestore) || len(remote.view.Load().Members) > 1 {
		t.Errorf("join: %v; the pool has %v", err, remote.view.Load().Members)
	}
	cfg.Bind = netip.MustParseAddrPort(remote.address())
	if err := actortest.Next[*messages.StartFailed](t, spawn(t, cfg).parent).Err; !errors.Is(err, errPortInUse) {
		t.Errorf("a busy port: %v", err)
	}
	restored.Store(true)
	remote.awaitChange(t, messages.Joined, "s")

	r := joinRetry{configured: newRetryPlan(time.Second, 1)}
	for _, event := range slices.Concat([]joinEvent{actorStarted, poolPostponed, poolOpened}, slices.Repeat([]joinEvent{attemptEnded, attemptDue}, 20)) {
		r.on(event, joinInput{startList: true, asked: 1})
	}
	if r.phase != joinSettled {
		t.Errorf("the phase after retry_max is %d", r.phase)
	}
}
