package gossip

import (
	"slices"
	"testing"
	"time"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/messages"
)

func TestLeavingMembers(t *testing.T) {
	begin := time.Date(2024, 1, 1, 0, 0, 0, 0, time.UTC)
	view := func(b, c messages.MemberStatus) []messages.Member {
		return []messages.Member{
			member("a", "id-a", "127.0.0.1:1", messages.MemberLeaving), // this agent
			member("b", "id-b", "127.0.0.1:2", b), member("c", "id-c", "127.0.0.1:3", c),
		}
	}
	const alive, leaving, left = messages.MemberAlive, messages.MemberLeaving, messages.MemberLeft
	l := leavingMembers{}
	for i, step := range []struct {
		at   time.Duration
		b, c messages.MemberStatus
		ask  []string
		more bool
	}{
		{0, alive, alive, nil, false},
		{time.Second, leaving, alive, nil, true},
		{2 * time.Second, leaving, leaving, nil, true},
		{4 * time.Second, leaving, leaving, []string{"b"}, true},
		{5 * time.Second, leaving, leaving, []string{"c"}, true}, // b has some time to answer
		{7 * time.Second, leaving, alive, []string{"b"}, true},
		{8 * time.Second, left, leaving, nil, true}, // c leaves again
		{9 * time.Second, left, left, nil, false},
	} {
		ask, more := l.review(view(step.b, step.c), "a", begin.Add(step.at))
		var names []string
		for _, m := range ask {
			names = append(names, m.Name)
		}
		if !slices.Equal(names, step.ask) || more != step.more {
			t.Errorf("step %d: asks %v, more %t; want %v, %t", i, names, more, step.ask, step.more)
		}
	}
}

// TestLeavingMembersUnreachable checks that the agent asks an unreachable member less
// and less often, until the member is not leaving any more.
func TestLeavingMembersUnreachable(t *testing.T) {
	begin := time.Date(2024, 1, 1, 0, 0, 0, 0, time.UTC)
	l := leavingMembers{}
	var asked []int
	for second := range 100 {
		b := member("b", "id-b", "127.0.0.1:2", messages.MemberLeaving)
		if ask, _ := l.review([]messages.Member{b}, "a", begin.Add(time.Duration(second)*time.Second)); len(ask) > 0 {
			if first := l.notReached("b"); first != (len(asked) == 0) {
				t.Errorf("after %d s: first failure: %t", second, first)
			}
			asked = append(asked, second)
		}
	}
	if want := []int{3, 9, 21, 45, 93}; !slices.Equal(asked, want) {
		t.Errorf("asked after %v s, want %v", asked, want)
	}
	l.review(nil, "a", begin)
	if l.notReached("b") {
		t.Error("a member that is gone is still tracked")
	}
}

// TestStaleLeaveIntent has an agent learn from a third one that a server has left. Then
// the server comes back and the third agent is gone. Without a request to refute its
// leave, the server would stay "leaving" for that agent.
func TestStaleLeaveIntent(t *testing.T) {
	tier.Long(t)
	cfg := config("b")
	cfg.Bind = agenttest.FreeAddr(t)
	third, b := start(t, config("c")), start(t, cfg)
	b.join(t, third)
	third.awaitChange(t, messages.Joined, "b")
	b.leave(t)
	third.awaitChange(t, messages.Left, "b")
	b.kill(t)

	a := start(t, config("a"))
	a.join(t, third)
	third.kill(t)

	b = start(t, cfg)
	a.join(t, b)
	if a.status("b") != messages.MemberLeaving {
		t.Fatalf("b is %q at first, so this test shows nothing", a.status("b"))
	}
	a.awaitStatusOfB(t, messages.MemberAlive)
}

// awaitStatusOfB waits until the agent has this status for b. It may take
// refreshInterval if Serf has no event for the change.
func (a *agent) awaitStatusOfB(t *testing.T, status messages.MemberStatus) {
	t.Helper()
	deadline := time.After(30 * time.Second)
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for a.status("b") != status {
		select {
		case <-tick.C:
		case <-deadline:
			t.Fatalf("b is %s, want %s", a.status("b"), status)
		}
	}
}
