package querycache_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/querycache"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// waitingClients is a state with clients that wait for its changes.
type waitingClients struct {
	t       *testing.T
	store   *state.Store
	inv     *dispatch.Invoker
	index   uint64
	replies chan wire.IndexedDirEntries // to the waiting clients
}

func newWaitingClients(t *testing.T) *waitingClients {
	s := &waitingClients{t: t, store: state.NewStore(), index: 1, replies: make(chan wire.IndexedDirEntries, 10000)}
	s.inv = dispatch.New(dispatch.Config{
		Datacenter: "dc1", View: s.store.View, Status: &messages.Published[messages.RaftStatus]{},
		Follow: func(q *querycache.Query) { go q.Follow(t.Context()) },
	})
	s.put("k", "0")
	return s
}

func (s *waitingClients) put(key, value string) {
	s.index++
	err := s.store.Update(s.index, time.Time{}, func(tx *state.Tx) error {
		tx.KVSSet(&wire.DirEntry{Key: key, Value: []byte(value)})
		return nil
	})
	if err != nil {
		s.t.Error(err)
	}
}

// wait starts n clients that wait for a change of the key k after index.
func (s *waitingClients) wait(ctx context.Context, n int, index uint64) {
	for range n {
		go func() {
			var reply wire.IndexedDirEntries
			err := dispatch.Read(ctx, s.inv.As(acl.Token("")), endpoint.KVGet, &wire.KeyRequest{
				Key: "k", QueryOptions: wire.QueryOptions{MinQueryIndex: index, AllowStale: true, MaxQueryTime: time.Minute},
			}, &reply)
			if err != nil {
				s.t.Error(err)
			}
			s.replies <- reply
		}()
	}
	synctest.Wait()
}

// received counts the replies to the waiting clients, by value and index.
func (s *waitingClients) received() map[string]int {
	synctest.Wait()
	received := map[string]int{}
	for {
		select {
		case r := <-s.replies:
			received[fmt.Sprintf("%s at %d", r.Entries[0].Value, r.Index)]++
		default:
			return received
		}
	}
}

func (s *waitingClients) want(what string, want map[string]int) {
	s.t.Helper()
	if got := s.received(); fmt.Sprint(got) != fmt.Sprint(want) {
		s.t.Errorf("%s: the clients received %v, want %v", what, got, want)
	}
}

func TestOneEvaluationForAllClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newWaitingClients(t)
		s.wait(t.Context(), 1000, 2)
		for i := range 1000 {
			s.put(fmt.Sprint("other/", i), "x")
		}
		s.want("unrelated writes", map[string]int{})
		if st := s.inv.Answers().Stats(); st.Evaluated != 1 || st.Woken > 1000 {
			t.Errorf("before the change: %+v", st)
		}
		was := s.inv.Answers().Stats()
		s.put("k", "1")
		s.want("a change", map[string]int{"1 at 1003": 1000})
		// The watched channels close just before the new view is published. An evaluation in
		// between sees the old view, and there is one more.
		if st := s.inv.Answers().Stats(); st.Evaluated < was.Evaluated+1 || st.Evaluated > was.Evaluated+2 || st.Woken != was.Woken+1000 {
			t.Errorf("a change: %+v, before %+v", st, was)
		}
	})
}

// TestFollowAfterPanic checks that clients that wait on a query whose evaluation has panicked also receive the
// later changes, and that the query is not evaluated again until the state changes.
func TestFollowAfterPanic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newTestTable(querycache.Config{})
		broken, woken := true, 0
		read := endpoint.Read[wire.KeyRequest, wire.IndexedDirEntries]{Method: "KVS.Get", Eval: func(env *endpoint.Env, args *wire.KeyRequest, reply *wire.IndexedDirEntries) error {
			if broken {
				panic("a bug")
			}
			return endpoint.KVGet.Eval(env, args, reply)
		}}
		b.put(t, "a", "1")
		q := b.query(&read, &wire.KeyRequest{Key: "a"})
		sub := q.Subscribe(func() { woken++ })
		go q.Follow(t.Context())
		synctest.Wait()
		if n := b.Stats().Evaluated; n != 1 || woken != 1 {
			t.Errorf("%d evaluations that panic, woken %d times", n, woken)
		}
		broken = false
		for i, value := range []string{"2", "3"} {
			b.put(t, "a", value)
			synctest.Wait()
			if woken != i+2 {
				t.Errorf("woken %d times after change %d", woken, i+1)
			}
		}
		sub.Cancel()
	})
}

// TestWaitingEnds checks that a client gets the unchanged answer when its time, with a random
// addition, is up, or when it disconnects.
func TestWaitingEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newWaitingClients(t)
		s.wait(t.Context(), 100, 2)
		time.Sleep(time.Minute - 1)
		s.want("before the time is up", map[string]int{})
		time.Sleep(time.Minute/16 + 1)
		s.want("after it is up", map[string]int{"0 at 2": 100})
		ctx, cancel := context.WithCancel(t.Context())
		s.wait(ctx, 100, 2)
		cancel()
		s.want("after the clients have disconnected", map[string]int{"0 at 2": 100})
		if len(s.inv.Answers().Waited()) > 0 {
			t.Error("a query still has waiting clients")
		}
	})
}

// TestIdleQuery checks that a query without waiting clients is no longer followed, and is followed
// again for the next client.
func TestIdleQuery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newWaitingClients(t)
		ctx, cancel := context.WithCancel(t.Context())
		s.wait(ctx, 1, 2)
		cancel()
		time.Sleep(time.Minute)
		s.received()
		was := s.inv.Answers().Stats().Evaluated
		s.put("k", "1")
		synctest.Wait()
		if n := s.inv.Answers().Stats().Evaluated; n != was {
			t.Errorf("%d evaluations without a waiting client", n-was)
		}
		s.wait(t.Context(), 1, 3)
		s.put("k", "2")
		s.want("a change", map[string]int{"2 at 4": 1})
	})
}

// TestIndexOfMissingKey writes other keys, which move the index of a missing key. That must not wake
// a client that waits for the missing key, and no client may get a smaller index than it has seen.
func TestIndexOfMissingKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newWaitingClients(t)
		got := make(chan uint64, 1)
		read := func(index uint64) {
			var reply wire.IndexedDirEntries
			err := dispatch.Read(t.Context(), s.inv.As(acl.Token("")), endpoint.KVGet, &wire.KeyRequest{
				Key: "missing", QueryOptions: wire.QueryOptions{MinQueryIndex: index, AllowStale: true, MaxQueryTime: time.Minute},
			}, &reply)
			if err != nil {
				t.Error(err)
			}
			got <- reply.Index
		}
		go read(2)
		synctest.Wait()
		s.put("m", "1")
		s.put("missing/not", "1")
		synctest.Wait()
		read(0)
		seen := <-got
		go read(seen)
		synctest.Wait()
		time.Sleep(2 * time.Minute)
		for range 2 {
			if index := <-got; index < 2 || index > seen {
				t.Errorf("index %d, the newest is %d", index, seen)
			}
		}
		go read(seen)
		synctest.Wait()
		s.put("missing", "1")
		if index := <-got; index != s.index {
			t.Errorf("index %d of a key that was written at %d", index, s.index)
		}
	})
}
