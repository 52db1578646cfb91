package replica

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// followed returns a datacenter with the nodes a and b at the indexes 11 and 12, which the replica has.
func followed(t *testing.T) *server {
	t.Helper()
	s := newServer(t)
	s.register("a")
	s.register("b")
	s.want(t, "at the start", "a:1", "b:1")
	return s
}

// history returns a store in which nodes were registered one after the other, the first at an index.
func history(first uint64, nodes ...string) *state.Store {
	store := state.NewStore()
	for i, name := range nodes {
		register(store, first+uint64(i), name, "")
	}
	return store
}

// corrupt removes a service from the replica, behind the back of the actor.
func (s *server) corrupt(t *testing.T) {
	t.Helper()
	entry, err := wire.Encode(wire.DeregisterRequestType, &wire.DeregisterRequest{Node: "a", ServiceID: "web"})
	if err != nil {
		t.Fatal(err)
	}
	s.replica.Apply(&raft.Log{Index: s.replica.View().LastIndex(), Data: entry})
}

func (s *server) wantWarnings(t *testing.T, snippet string, n int) {
	t.Helper()
	if s.logs.FilterMessageSnippet(snippet).Len() != n {
		t.Errorf("logged %v, want %d lines with %q", s.logs.All(), n, snippet)
	}
}

const droppedLine = "dropped the catalog replica"

func TestCorruptReplicaIsRepaired(t *testing.T) {
	t.Run("idle", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			s := followed(t)
			s.corrupt(t)
			s.want(t, "corrupted", "a:0", "b:1")
			cached := s.replica.View().Abandoned()
			time.Sleep(checkInterval)
			s.want(t, "noticed")
			select {
			case <-cached:
			default:
				t.Error("responses from the corrupt copy stay in the caches")
			}
			time.Sleep(5*time.Second - checkInterval)
			s.want(t, "after 5 s", "a:1", "b:1")
			s.wantWarnings(t, droppedLine, 1)
			if age := s.contact.Age(); age != 0 {
				t.Errorf("the new copy is %s old", age)
			}
		})
	})
	t.Run("a change is lost", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			s := followed(t)
			s.change(func() { s.tamper = func(c *wire.ReplicaChanges) { c.Indexes, c.Entries = nil, nil } })
			s.register("c")
			s.want(t, "noticed")
			time.Sleep(5 * time.Second)
			s.want(t, "after 5 s", "a:1", "b:1", "c:1")
			s.wantWarnings(t, droppedLine, 1)
		})
	})
}

// TestPersistentMismatch checks that no copy is used, and that the servers get few requests for one.
func TestPersistentMismatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := followed(t)
		s.change(func() { s.tamper = func(c *wire.ReplicaChanges) { c.Digest++ } })
		s.register("c")
		s.want(t, "noticed")
		empty := s.replica.View()
		time.Sleep(time.Hour)
		s.want(t, "an hour later")
		if loads := s.loads.Load(); loads < 12 || loads > 35 || empty.LastIndex() != 0 {
			t.Errorf("loaded the catalog %d times in an hour, want once in 2.5 to 5 minutes", loads)
		}
		s.change(func() { s.tamper = nil })
		time.Sleep(reloadMax)
		s.want(t, "with the right digest", "a:1", "b:1", "c:1")
	})
}

// TestOtherHistory replaces the servers by ones that were rebuilt or recovered, and know nothing of the replica's log.
func TestOtherHistory(t *testing.T) {
	for name, first := range map[string]uint64{"lower": 3, "equal": 11, "overlapping": 12, "higher": 100} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := followed(t)
				s.change(func() { s.store, s.index = history(first, "a", "x"), first+1 })
				time.Sleep(reloadMin)
				s.want(t, "with the new servers", "a:1", "x:1")
				actortest.Next[*messages.StateRestored](t, s.local)
				s.register("y")
				s.want(t, "after a change", "a:1", "x:1", "y:1")
			})
		})
	}
}

// TestWrongFollower checks that only the leader can take the replica to an older state or another history.
func TestWrongFollower(t *testing.T) {
	for name, tt := range map[string]struct {
		follower *state.Store
		silence  time.Duration
		disputes int
	}{
		"lags":                    {follower: history(11, "a")},
		"left_from_old_history":   {follower: history(11, "a", "x", "y", "z"), silence: time.Hour},
		"differs_from_the_leader": {follower: history(11, "a", "x", "y", "z"), disputes: 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := followed(t)
				s.change(func() { s.follower, s.silence = tt.follower.View(), tt.silence })
				for i := range 60 {
					s.want(t, fmt.Sprint("after seconds: ", i), "a:1", "b:1")
					time.Sleep(time.Second)
				}
				s.register("c")
				s.want(t, "with a change from the leader", "a:1", "b:1", "c:1")
				s.wantWarnings(t, "differs from the leader's", tt.disputes)
				if loads := s.loads.Load(); loads != 1 {
					t.Errorf("loaded the catalog %d times, want once", loads)
				}
			})
		})
	}
}

// TestNewCopyIsNotOlder loads the catalog again while the follower lags.
func TestNewCopyIsNotOlder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := followed(t)
		s.change(func() { s.follower = history(11, "a").View() })
		synctest.Wait()
		s.corrupt(t)
		time.Sleep(5 * time.Second)
		s.want(t, "reloaded", "a:1", "b:1")
	})
}
