package dispatch_test

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

const lockDelay = 15 * time.Second

// lockServer is a leader with the sessions a and b. The test applies the entries that it writes.
func lockServer(t *testing.T) (s *server, written *[]*messages.ApplyEntry) {
	s, written = newServer(t), new([]*messages.ApplyEntry)
	s.lead()
	s.index++
	err := s.store.Update(s.index, time.Now(), func(tx *state.Tx) error {
		if err := tx.EnsureRegistration(&wire.RegisterRequest{Node: "n", Address: "10.0.0.1"}); err != nil {
			return err
		}
		for _, id := range []string{"a", "b"} {
			if err := tx.SessionCreate(&wire.Session{ID: id, Node: "n", LockDelay: lockDelay, Behavior: wire.SessionKeysDelete}); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	s.held = func(e *messages.ApplyEntry) { *written = append(*written, e) }
	return s, written
}

// acquire acquires the lock k for a session. The channel gets whether it has it.
func (s *server) acquire(ctx context.Context, session string) <-chan bool {
	answer := make(chan bool, 1)
	go func() {
		var got bool
		err := dispatch.Write(ctx, s.inv.As(anonymous), endpoint.KVApply, &wire.KVSRequest{Op: wire.KVLock, DirEnt: wire.DirEntry{Key: "k", Session: session}}, &got)
		answer <- got && err == nil
	}()
	synctest.Wait()
	return answer
}

// TestLockDelayOfShortHolder: the session of a holder ends while another client asks for the lock, whose request was checked before the
// holder had it. The lock delay holds for that client, too.
func TestLockDelayOfShortHolder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, written := lockServer(t)
		abandon, cancel := context.WithCancel(t.Context())
		s.acquire(abandon, "a")
		b := s.acquire(t.Context(), "b")
		cancel() // the entry of a may be applied nevertheless
		synctest.Wait()

		first := *written
		*written = nil
		for i, e := range first {
			applied := s.apply(e.Entry)
			if i == 0 {
				s.index++
				if err := s.store.Update(s.index, time.Now(), func(tx *state.Tx) error { tx.SessionDestroy("a"); return nil }); err != nil {
					t.Fatal(err)
				}
			}
			e.Answer(applied)
		}
		synctest.Wait()
		if len(first) != 1 || len(*written) != 0 || <-b {
			t.Errorf("%d entries at first, then %d: b must not have the lock during the lock delay", len(first), len(*written))
		}

		time.Sleep(lockDelay)
		b = s.acquire(t.Context(), "b")
		if len(*written) != 1 {
			t.Fatalf("%d entries after the lock delay", len(*written))
		}
		(*written)[0].Answer(s.apply((*written)[0].Entry))
		if !<-b {
			t.Error("b has not got the lock after the lock delay")
		}
	})
}

// TestManyWantOneLock: of many clients that want a free lock, only one writes to the log.
func TestManyWantOneLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, written := lockServer(t)
		var answers []<-chan bool
		for range 50 {
			answers = append(answers, s.acquire(t.Context(), "a"), s.acquire(t.Context(), "b"))
		}
		if len(*written) != 1 {
			t.Fatalf("%d entries", len(*written))
		}
		s.held = nil
		(*written)[0].Answer(s.apply((*written)[0].Entry))
		var got []bool
		for _, answer := range answers {
			got = append(got, <-answer)
		}
		if i := slices.Index(got, false); i != 1 || slices.Contains(got[:1], false) {
			t.Errorf("a has the lock and asks again, b has not: %v", got)
		}
	})
}

// TestExclusiveWriteIsValidatedOncePerState lets another write change the state during the first validation, or not.
func TestExclusiveWriteIsValidatedOncePerState(t *testing.T) {
	for changes := range 2 {
		s, _ := lockServer(t)
		s.held = nil
		validations, counted := 0, endpoint.KVApply
		counted.Prepare = func(env *endpoint.Env, args *wire.KVSRequest, reply *bool) (bool, error) {
			if validations++; validations <= changes {
				if err := s.put(t.Context(), "other", "v"); err != nil {
					return false, err
				}
			}
			return endpoint.KVApply.Prepare(env, args, reply)
		}
		var got bool
		args := &wire.KVSRequest{Op: wire.KVLock, DirEnt: wire.DirEntry{Key: "k", Session: "a"}}
		if err := dispatch.Write(t.Context(), s.inv.As(anonymous), counted, args, &got); err != nil || !got || validations != 1+changes {
			t.Errorf("after %d changes: %d validations, acquired %v, %v", changes, validations, got, err)
		}
	}
}
