package autopilot

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

func TestExcludedServerIsACondition(t *testing.T) {
	noTokens := peerSetAnswer{err: wire.ErrNoACLsYet}
	for want, answer := range map[string]peerSetAnswer{
		"has not started":  {err: messages.ErrUnavailable},
		"its own peer set": {peers: peers("d")},
		"restart it":       noTokens.explainedBy(messages.Server{}, stats{term: 1, index: 1}, "", false),
		"read its log":     noTokens.explainedBy(messages.Server{}, stats{err: errors.New("the server is starting or stopping")}, "", false),
	} {
		pool := &messages.PoolView{Members: live("abcd")}
		s := setup{peers: "a b c", members: pool.Members}.situation()
		s.newcomerPeers = map[string]peerSetAnswer{"dd": answer}
		early, outside := s.excluded(pool, "dc1", nil, s.newcomerProblems())
		s.now = s.now.Add(excludedAfter)
		late, _ := s.excluded(pool, "dc1", outside, s.newcomerProblems())
		if len(early) != 0 || len(late) != 1 || late[0].Peer != "d" || !strings.Contains(late[0].Detail, want) {
			t.Errorf("conditions %v, then %v; want none, then %q", early, late, want)
		}
	}
}

func TestExcludedServerIsLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newHarness(t, "a b", live("abx"))
		s.set(func() { s.fail["x-"] = messages.ErrUnavailable })
		s.lead()
		advance(2 * excludedAfter)
		if n := s.logged("is not added to the peer set"); n != 1 {
			t.Errorf("logged %d times, want once", n)
		}
	})
}

func TestServerThatWaitsForItsTurnIsNotExcluded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, hang := newHarness(t, "a b", live("abxyz")), make(chan struct{})
		s.set(func() { s.hang = hang })
		s.lead()
		for range 3 {
			advance(excludedAfter * 3 / 5)
			hang <- struct{}{}
		}
		close(hang)
		if n := s.logged("is not added to the peer set"); n != 0 {
			t.Errorf("logged %d times, want never", n)
		}
	})
}

func TestRosterIsUnknownBeforeTheLogIsApplied(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := state.NewStore()
		s := newSecureHarness(t, "a", live("a"), store)
		s.lead()
		status := *s.status.Load()
		status.Ready = false
		s.status.Publish(&status)
		s.members(live("ax")...)
		advance(2 * checkInterval)
		if s.logged("no server has enrolled") > 0 {
			t.Error("a leader that has not applied its log calls a server unenrolled")
		}
	})
}
