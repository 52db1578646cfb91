package gossip

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/secret"
	"github.com/actor-consul/consul/messages/wire"
)

func TestForcedLeaves(t *testing.T) {
	const alive, leaving, left = messages.MemberAlive, messages.MemberLeaving, messages.MemberLeft
	tests := []struct {
		name    string
		pruned  bool
		status  messages.MemberStatus
		want    messages.MemberStatus // MemberNone: the view does not show the member
		prune   bool
		pending bool
	}{
		{name: "failure_not_detected", status: leaving, want: left, pending: true},
		{name: "failure_detected", status: left, want: left},
		{name: "refuted", status: alive, want: alive},
		{name: "pruned_failure_not_detected", pruned: true, status: leaving, want: messages.MemberNone, pending: true},
		{name: "pruned_failure_detected", pruned: true, status: left, want: messages.MemberNone, prune: true, pending: true},
		{name: "pruned_refuted", pruned: true, status: alive, want: alive},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			f := forcedLeaves{"b": tt.pruned, "gone": true}
			other := member("a", "id-a", "127.0.0.1:1", leaving)
			shown, prune := f.apply([]messages.Member{other, member("b", "id-b", "127.0.0.1:2", tt.status)})
			if shown[0].Status != leaving {
				t.Errorf("the other member is %s", shown[0].Status)
			}
			have := messages.MemberNone
			if len(shown) == 2 {
				have = shown[1].Status
			}
			if _, pending := f["b"]; have != tt.want || (len(prune) == 1) != tt.prune || pending != tt.pending || len(f) > 1 {
				t.Errorf("b is %s, to prune now: %v, left to do: %v", have, prune, f)
			}
		})
	}
}

// TestForceLeaveLiveMember checks that a live member refutes a force-leave, even in a
// pool of two, and is not pruned.
func TestForceLeaveLiveMember(t *testing.T) {
	for name, prune := range map[string]bool{"plain": false, "prune": true} {
		t.Run(name, func(t *testing.T) {
			a, b := start(t, config("a")), start(t, config("b"))
			b.join(t, a)
			a.awaitChange(t, messages.Joined, "b")
			if _, err := do(t, a, &messages.ForceLeave{Node: "b", Prune: prune}); err != nil {
				t.Fatal(err)
			}
			a.awaitStatusOfB(t, messages.MemberAlive)
			if b.status("b") != messages.MemberAlive || b.status("a") != messages.MemberAlive {
				t.Errorf("at b, b is %s and a is %s", b.status("b"), b.status("a"))
			}
			b.leave(t) // a real leave still works
			a.awaitChange(t, messages.Left, "b")
		})
	}
}

// TestForceLeaveDeadMember checks that a dead member counts as left at once, although
// the pool has not detected its failure, and that it can join again. In the WAN pool
// the detection takes half a minute.
func TestForceLeaveDeadMember(t *testing.T) {
	for name, prune := range map[string]bool{"plain": false, "prune": true} {
		t.Run(name, func(t *testing.T) {
			slow := config("a")
			slow.Gossip.ProbeInterval = time.Hour // a never detects the failure
			cfg := config("b")
			cfg.Bind = agenttest.FreeAddr(t)
			a, b := start(t, slow), start(t, cfg)
			b.join(t, a)
			a.awaitChange(t, messages.Joined, "b")
			b.kill(t)
			force := func(prune bool) {
				if _, err := do(t, a, &messages.ForceLeave{Node: "b", Prune: prune}); err != nil {
					t.Fatal(err)
				}
			}
			force(false)
			a.awaitStatusOfB(t, messages.MemberLeft)
			if force(prune); prune {
				a.awaitChange(t, messages.Reaped, "b")
				a.awaitStatusOfB(t, "") // the view does not have it
			}
			b = start(t, cfg)
			b.join(t, a)
			a.awaitStatusOfB(t, messages.MemberAlive)
		})
	}
}

// TestForceLeavePrunes checks that Serf forgets a member that was to be pruned before
// the pool had detected its failure.
func TestForceLeavePrunes(t *testing.T) {
	a, b := start(t, config("a")), start(t, config("b"))
	b.join(t, a)
	a.awaitChange(t, messages.Joined, "b")
	b.kill(t)
	if _, err := do(t, a, &messages.ForceLeave{Node: "b", Prune: true}); err != nil {
		t.Fatal(err)
	}
	a.awaitChange(t, messages.Reaped, "b")
	eventually(t, func() bool { return a.view.Load().Stats["members"] == "1" }, func() string { return fmt.Sprint("Serf still has b: ", a.view.Load().Stats) })
}

// TestForceLeaveDeregisters checks that the agent deregisters the node of a member that
// has left already, or that is dead. The servers may not know the member, if they were
// all down when it left or failed.
func TestForceLeaveDeregisters(t *testing.T) {
	for name, stop := range map[string]func(*testing.T, *agent, *agent){
		"left": func(t *testing.T, a, b *agent) {
			b.leave(t)
			a.awaitChange(t, messages.Left, "b")
		},
		"failure_not_detected": func(t *testing.T, _, b *agent) { b.kill(t) },
	} {
		t.Run(name, func(t *testing.T) {
			cfg := config("a")
			deregistered := recordDeregistered(&cfg)
			cfg.Gossip.ProbeInterval = time.Hour // a detects no failure
			a, b := start(t, cfg), start(t, config("b"))
			b.join(t, a)
			a.awaitChange(t, messages.Joined, "b")
			stop(t, a, b)
			if _, err := do(t, a, &messages.ForceLeave{Node: "b"}); err != nil {
				t.Fatal(err)
			}
			deregistered.await(t, "b")
		})
	}
}

// Memberlist does not tell a new member about failed ones.
func TestForceLeaveAtAgentThatJoinedLater(t *testing.T) {
	for prune, want := range map[bool]messages.MemberStatus{false: messages.MemberLeft, true: ""} {
		inVirtualTime(t, 3, func(t *testing.T, at []*memTransport) {
			old, c := start(t, serverOn(at[0], "old", "A")), start(t, configOn(at[1], "c", "node", at[0]))
			time.Sleep(time.Minute)
			old.kill(t)
			time.Sleep(2 * time.Minute)
			cfg := serverOn(at[2], "new", "B")
			cfg.Deregister = func(context.Context, string, secret.Text) (string, error) { return wire.HealthCritical, nil }
			next := start(t, cfg)
			next.join(t, c)
			if _, err := do(t, next, &messages.ForceLeave{Node: "old", Prune: prune}); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Minute)
			synctest.Wait()
			if got := c.status("old"); got != want {
				t.Errorf("prune is %t, and the client agent lists the old server as %q", prune, got)
			}
		})
	}
}

// After a restore, the leader marks a missing node as failed only after a while. A node that has returned by then must stay.
func TestForceLeaveBeforeNodeIsCritical(t *testing.T) {
	for returns, want := range map[bool]int64{false: 1, true: 0} {
		inVirtualTime(t, 3, func(t *testing.T, at []*memTransport) {
			var critical atomic.Bool
			var deregistered atomic.Int64
			cfg := configOn(at[0], "c", "node")
			cfg.Deregister = func(context.Context, string, secret.Text) (string, error) {
				if !critical.Load() {
					return wire.HealthPassing, nil
				}
				deregistered.Add(1)
				return wire.HealthCritical, nil
			}
			c, old := start(t, cfg), start(t, configOn(at[1], "old", "node", at[0]))
			time.Sleep(time.Minute)
			old.kill(t)
			time.Sleep(2 * time.Minute)
			if _, err := do(t, c, &messages.ForceLeave{Node: "old", Prune: true}); err != nil {
				t.Fatal(err)
			}
			time.Sleep(10 * time.Second)
			if returns {
				again := start(t, configOn(at[2], "old", "node"))
				again.join(t, c)
				again.kill(t)
			}
			time.Sleep(time.Minute)
			critical.Store(true)
			time.Sleep(5 * time.Minute)
			if got := deregistered.Load(); got != want {
				t.Errorf("returns is %t: %d deregistrations, want %d", returns, got, want)
			}
		})
	}
}
