package session

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// fixture is a session actor with a store and a fake raft actor.
type fixture struct {
	t       *testing.T
	store   atomic.Pointer[state.Store]
	session ask.Address[messages.Session]
	status  messages.Published[messages.RaftStatus]

	mu      sync.Mutex
	writes  int                    // ApplyEntry requests so far
	refuse  error                  // the error that raft answers with, if any
	held    []*messages.ApplyEntry // unanswered requests
	holding bool                   // raft does not answer
	maxHeld int                    // the greatest length of held
}

func newFixture(t *testing.T) *fixture {
	s := &fixture{t: t}
	s.store.Store(state.NewStore())
	s.write(func(tx *state.Tx) error {
		return tx.EnsureRegistration(&wire.RegisterRequest{Node: "n", Address: "10.0.0.1"})
	})
	sys := actortest.System(t)
	raft := actortest.NewProbeFunc(t, sys, "raft", func(ctx actor.Context) bool {
		if msg, ok := ctx.Message().(*messages.ApplyEntry); ok {
			s.apply(msg)
		}
		return true
	})
	s.session = actortest.Spawn[messages.Session](t, sys, New(Config{
		Logger: zap.NewNop(), Datacenter: "dc1", Raft: raft.Address[messages.Raft](sys), Status: &s.status, View: s.view,
	}), Name)
	synctest.Wait()
	return s
}

func (s *fixture) view() *state.View { return s.store.Load().View() }

func (s *fixture) write(fn func(*state.Tx) error) {
	s.t.Helper()
	if err := s.store.Load().Update(s.view().LastIndex()+1, time.Now(), fn); err != nil {
		s.t.Fatal(err)
	}
}

func (s *fixture) apply(msg *messages.ApplyEntry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.writes++
	switch {
	case s.refuse != nil:
		msg.Refuse(s.refuse)
	case s.holding:
		s.held = append(s.held, msg)
		s.maxHeld = max(s.maxHeld, len(s.held))
	default:
		s.commit(msg)
	}
}

// setRaft sets how raft treats the next entries: it holds them, refuses them, or, if
// neither is set, commits them.
func (s *fixture) setRaft(holding bool, refuse error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.holding, s.refuse = holding, refuse
}

// entries returns the number of entries proposed so far. It also removes and returns the
// requests that raft holds.
func (s *fixture) entries() (int, []*messages.ApplyEntry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	held := s.held
	s.held = nil
	return s.writes, held
}

func (s *fixture) commit(msg *messages.ApplyEntry) {
	kind, body, err := wire.Split(msg.Entry)
	var req wire.SessionRequest
	if err == nil {
		err = wire.Decode(body, 1<<20, &req)
	}
	if err != nil || kind != wire.SessionRequestType || req.Op != wire.SessionDestroy || req.Datacenter != "dc1" {
		s.t.Errorf("raft was asked for %v %+v: %v", kind, req, err)
	}
	s.write(func(tx *state.Tx) error { tx.SessionDestroy(req.Session.ID); return nil })
	msg.Answer(messages.Applied{Index: s.view().LastIndex()})
}

func (s *fixture) create(id, ttl string) {
	s.write(func(tx *state.Tx) error { return tx.SessionCreate(&wire.Session{ID: id, Node: "n", TTL: ttl}) })
	synctest.Wait()
}

func (s *fixture) lead(term uint64) {
	s.status.Publish(&messages.RaftStatus{State: messages.Leader, Term: term})
	s.session.Tell(&messages.LeadershipChanged{Leading: true, Term: term})
	synctest.Wait()
}

func (s *fixture) depose(term uint64) {
	s.status.Publish(&messages.RaftStatus{State: messages.Follower, Term: term + 1})
	s.session.Tell(&messages.LeadershipChanged{Term: term})
	synctest.Wait()
}

// after lets time pass and then checks the number of sessions.
func (s *fixture) after(d time.Duration, when string, sessions int) {
	s.t.Helper()
	time.Sleep(d)
	synctest.Wait()
	if _, all := s.view().Sessions(nil); len(all) != sessions {
		s.t.Errorf("%s: %d sessions, want %d", when, len(all), sessions)
	}
}

// renew renews the session a.
func (s *fixture) renew() (bool, error) {
	return ask.Do(s.t.Context(), s.session, &messages.RenewSession{ID: "a", TTL: 10 * time.Second})
}

// slack is how late a session may end: the actor notices new sessions at intervals of
// pause.
const slack = pause + time.Millisecond

func TestSessionExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFixture(t)
		s.create("a", "10s")
		s.lead(2)
		s.create("b", "20s")
		s.create("for-ever", "")
		s.after(20*time.Second-time.Millisecond, "before twice the TTL", 3)
		s.after(slack, "after twice the TTL", 2)
		s.after(20*time.Second-slack-time.Millisecond, "before twice the longer TTL", 2)
		s.after(2*slack, "after twice the longer TTL", 1)
		s.after(48*time.Hour, "without a TTL", 1)
		if n, _ := s.entries(); n != 2 {
			t.Errorf("%d entries for 2 sessions", n)
		}
	})
}

func TestRenewals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFixture(t)
		if _, err := s.renew(); !errors.Is(err, messages.ErrNotLeader) {
			t.Errorf("a follower renews: %v", err)
		}
		s.create("a", "10s")
		s.lead(2)
		for range 10 {
			s.after(15*time.Second, "renewed in time", 1)
			if lives, err := s.renew(); err != nil || !lives {
				t.Fatalf("renew: %v, %v", lives, err)
			}
		}
		if n, _ := s.entries(); n != 0 {
			t.Errorf("renewals wrote %d log entries", n)
		}
		s.setRaft(true, nil)
		s.after(20*time.Second+time.Millisecond, "while its end is being written", 1)
		if lives, err := s.renew(); err != nil || lives {
			t.Errorf("a renewal after the session expired: %v, %v", lives, err)
		}
		_, held := s.entries()
		s.commit(held[0])
		s.after(0, "when it is written", 0)
	})
}

// TestRenewalBeforeNotification: a renewal arrives when this server already leads, but
// raft has not yet notified the actor.
func TestRenewalBeforeNotification(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFixture(t)
		s.create("a", "10s")
		s.status.Publish(&messages.RaftStatus{State: messages.Leader, Term: 2})
		if lives, err := s.renew(); err != nil || !lives {
			t.Errorf("renew: %v, %v", lives, err)
		}
		s.after(time.Second, "before the notification", 1)
		s.lead(2)
		s.after(19*time.Second+slack, "the notification does not extend the session", 0)
	})
}

// TestNewLeaderRestartsDeadlines: a new leader gives every session its full time, and a
// deposed leader ends none.
func TestNewLeaderRestartsDeadlines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFixture(t)
		s.create("a", "10s")
		s.lead(2)
		s.after(19*time.Second, "under the first leader", 1)
		s.depose(2)
		s.after(time.Hour, "a follower does not end it", 1)
		s.lead(5)
		s.after(19*time.Second, "a new leader restarts its time", 1)
		s.lead(7) // a later term; the actor was not notified of the loss in between
		s.after(20*time.Second-time.Millisecond, "the later term restarts it again", 1)
		s.after(slack, "after twice the TTL", 0)
	})
}

func TestDeposedWhileEnding(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFixture(t)
		s.lead(2)
		for i := range 3 * maxInFlight {
			s.create(fmt.Sprint(i), "10s")
		}
		s.setRaft(true, nil)
		s.after(21*time.Second, "while their ends are being written", 3*maxInFlight)
		s.status.Publish(&messages.RaftStatus{State: messages.Leader, Term: 4})
		_, held := s.entries()
		for _, msg := range held {
			msg.Refuse(messages.ErrLeadershipLost)
		}
		s.after(0, "after another server led in between", 3*maxInFlight)
		if n, _ := s.entries(); n != maxInFlight {
			t.Errorf("%d ends were proposed, want the %d of the old term and none in the new one", n, maxInFlight)
		}
	})
}

// TestManyExpireAtOnce: all of 10,000 sessions end, and only a limited number of
// proposals is pending at any time.
func TestManyExpireAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFixture(t)
		const many = 10_000
		s.write(func(tx *state.Tx) error {
			for i := range many {
				if err := tx.SessionCreate(&wire.Session{ID: fmt.Sprint(i), Node: "n", TTL: "10s"}); err != nil {
					return err
				}
			}
			return nil
		})
		s.lead(2)
		s.setRaft(true, nil)
		s.after(20*time.Second, "while raft holds the first proposals", many)
		for n, held := s.entries(); len(held) > 0; n, held = s.entries() {
			for _, msg := range held {
				s.commit(msg)
			}
			synctest.Wait()
			if n > many {
				t.Fatalf("%d entries for %d sessions", n, many)
			}
		}
		s.after(0, "when all are written", 0)
		if s.maxHeld > maxInFlight {
			t.Errorf("%d proposals were pending at a time, want %d at most", s.maxHeld, maxInFlight)
		}
	})
}

func TestRetries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFixture(t)
		s.create("a", "10s")
		s.lead(2)
		s.setRaft(false, messages.ErrOverloaded)
		s.after(10*time.Minute, "while raft refuses entries", 1)
		if n, _ := s.entries(); n < 10 || n > 20 {
			t.Errorf("%d tries in ten minutes", n)
		}
		s.setRaft(false, nil)
		s.after(retryMax, "when raft accepts entries again", 0)
	})
}

// TestRestored: a session from a restored snapshot gets its full time.
func TestRestored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFixture(t)
		s.create("a", "10s")
		s.lead(2)
		s.after(15*time.Second, "before the restore", 1)
		old := s.store.Load()
		restorer := state.NewRestorer(100)
		for kind, record := range old.View().Records() {
			if _, err := restorer.Add(kind, func(into any) error {
				switch into := into.(type) {
				case *wire.RegisterRequest:
					*into = *record.(*wire.RegisterRequest)
				case *wire.Session:
					*into = wire.Session{ID: "b", Node: "n", TTL: "10s"}
				default:
					return errors.New("not for this test")
				}
				return nil
			}); err != nil && kind != wire.IndexRequestType {
				t.Fatal(err)
			}
		}
		s.store.Store(restorer.Commit())
		old.Abandon()
		s.after(20*time.Second-time.Millisecond, "a restored session", 1)
		s.after(slack, "after twice its TTL", 0)
	})
}
