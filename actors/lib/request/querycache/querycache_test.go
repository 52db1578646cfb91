package querycache_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/querycache"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/messages/wire"
)

// testTable is a table over a store to which the test writes.
type testTable struct {
	*querycache.Table
	state    atomic.Pointer[state.Store]
	index    uint64
	followed []*querycache.Query // passed to Config.Follow
}

func newTestTable(cfg querycache.Config) *testTable {
	b := &testTable{index: 10}
	b.state.Store(state.NewStore())
	cfg.View = func() *state.View { return b.state.Load().View() }
	cfg.Env = func(context.Context, querycache.Reader) *endpoint.Env {
		return &endpoint.Env{View: cfg.View(), Rights: acl.Everything}
	}
	cfg.Follow = func(q *querycache.Query) { b.followed = append(b.followed, q) }
	b.Table = querycache.New(cfg)
	return b
}

func (b *testTable) put(t *testing.T, key, value string) {
	t.Helper()
	b.index++
	err := b.state.Load().Update(b.index, time.Time{}, func(tx *state.Tx) error {
		tx.KVSSet(&wire.DirEntry{Key: key, Value: []byte(value)})
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// query returns the query of a read. The caller is the token in args.
func (b *testTable) query(m endpoint.ReadMethod, args wire.Request) *querycache.Query {
	return b.Query(querycache.Reader{Caller: acl.Token(args.TokenSecret())}, m, args)
}

// key returns the query of a key.
func (b *testTable) key(name string) *querycache.Query {
	return b.query(&endpoint.KVGet, &wire.KeyRequest{Key: name})
}

func value(a *querycache.Answer) string {
	entries := a.Reply.(*wire.IndexedDirEntries).Entries
	if len(entries) == 0 {
		return "none"
	}
	return string(entries[0].Value)
}

func TestAnswerIsCachedWhileCurrent(t *testing.T) {
	b := newTestTable(querycache.Config{})
	b.put(t, "a", "1")
	first := b.key("a").Answer(t.Context(), 0)
	for i := range 1000 {
		b.put(t, fmt.Sprint("other/", i), "x")
	}
	if again := b.key("a").Answer(t.Context(), 0); again != first || b.Stats().Evaluated != 1 {
		t.Errorf("evaluated %d times, though the key has not changed", b.Stats().Evaluated)
	}
	b.put(t, "a", "2")
	if first.Current() {
		t.Error("the answer with the old value is current")
	}
	if a := b.key("a").Answer(t.Context(), 0); value(a) != "2" || a.Index != b.index || b.Stats().Evaluated != 2 {
		t.Errorf("answered %s at %d after %d evaluations", value(a), a.Index, b.Stats().Evaluated)
	}
}

// TestSameReadSharesAnswer checks which arguments of a read lead to another query.
func TestSameReadSharesAnswer(t *testing.T) {
	b := newTestTable(querycache.Config{})
	args := func(change func(*wire.ServiceSpecificRequest)) *wire.ServiceSpecificRequest {
		a := &wire.ServiceSpecificRequest{ServiceName: "web", NodeMetaFilters: map[string]string{"a": "1", "b": "2"}}
		change(a)
		return a
	}
	q := b.query(&endpoint.HealthServiceNodes, args(func(*wire.ServiceSpecificRequest) {}))
	for name, c := range map[string]struct {
		change func(*wire.ServiceSpecificRequest)
		same   bool
	}{
		"blocking":   {func(a *wire.ServiceSpecificRequest) { a.MinQueryIndex, a.MaxQueryTime = 7, time.Minute }, true},
		"stale":      {func(a *wire.ServiceSpecificRequest) { a.AllowStale, a.MaxStaleDuration = true, time.Second }, true},
		"address":    {func(a *wire.ServiceSpecificRequest) { a.Source.Ip = "10.0.0.1" }, true},
		"filter":     {func(a *wire.ServiceSpecificRequest) { a.Filter = "Node.Node == x" }, false},
		"name":       {func(a *wire.ServiceSpecificRequest) { a.ServiceName = "db" }, false},
		"meta":       {func(a *wire.ServiceSpecificRequest) { a.NodeMetaFilters["a"] = "3" }, false},
		"token":      {func(a *wire.ServiceSpecificRequest) { a.Token = "t" }, false},
		"datacenter": {func(a *wire.ServiceSpecificRequest) { a.Datacenter = "dc2" }, false},
	} {
		t.Run(name, func(t *testing.T) {
			if got := b.query(&endpoint.HealthServiceNodes, args(c.change)) == q; got != c.same {
				t.Errorf("the same query: %v, want %v", got, c.same)
			}
		})
	}
	if b.query(&endpoint.ServiceNodes, args(func(*wire.ServiceSpecificRequest) {})) == q {
		t.Error("two methods have one query")
	}
}

// TestQueryThatCannotBeShared has reads whose answer depends on more than the evaluation watches.
func TestQueryThatCannotBeShared(t *testing.T) {
	b := newTestTable(querycache.Config{})
	for name, q := range map[string]*querycache.Query{
		"near":         b.query(&endpoint.ServiceNodes, &wire.ServiceSpecificRequest{ServiceName: "web", Source: wire.QuerySource{Node: "n"}}),
		"since":        b.query(&endpoint.ReplicaChanges, &wire.ReplicaChangesRequest{}),
		"not_modified": b.query(&endpoint.KVGet, &wire.KeyRequest{Key: "a", QueryOptions: wire.QueryOptions{AllowNotModifiedResponse: true}}),
	} {
		if q != nil {
			t.Errorf("%s is shared", name)
		}
	}
}

// TestIndexDoesNotGoBack reads a missing key, whose index moves with every other key. A client must
// not get a smaller index than it has seen.
func TestIndexDoesNotGoBack(t *testing.T) {
	b := newTestTable(querycache.Config{})
	b.put(t, "a", "1")
	if a := b.key("none").Answer(t.Context(), 0); a.Index != 11 || !errors.Is(a.Err, endpoint.ErrNotFound) {
		t.Fatalf("index %d, %v", a.Index, a.Err)
	}
	b.put(t, "a", "2")
	if a := b.key("none").Answer(t.Context(), 12); a.Index != 12 {
		t.Errorf("index %d for a client that has seen 12", a.Index)
	}
	if a := b.key("none").Answer(t.Context(), 0); a.Index != 12 {
		t.Errorf("index %d after 12", a.Index)
	}
	was := b.Stats().Evaluated
	b.key("none").Answer(t.Context(), 1000)
	if n := b.Stats().Evaluated; n != was {
		t.Errorf("evaluated again for an index that the state has not reached")
	}
}

// TestConcurrentRequests checks that requests at the same time share an evaluation and an
// encoding.
func TestConcurrentRequests(t *testing.T) {
	b := newTestTable(querycache.Config{})
	b.put(t, "a", "1")
	var all sync.WaitGroup
	for range 100 {
		all.Go(func() {
			a := b.key("a").Answer(t.Context(), 0)
			a.Encoding("text", func() (any, int) { return value(a), 1 })
		})
	}
	all.Wait()
	if s := b.Stats(); s.Evaluated != 1 || s.Encoded != 1 || s.Queries != 1 {
		t.Errorf("%+v", s)
	}
}

func TestSubscribersAreWokenByChangesOnly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newTestTable(querycache.Config{})
		b.put(t, "a/b", "1")
		var first, second atomic.Int64 // how often the subscriber was woken
		for name, n := range map[string]*atomic.Int64{"a/b": &first, "c/d": &second} {
			sub := b.key(name).Subscribe(func() { n.Add(1) })
			defer sub.Cancel()
		}
		if len(b.followed) != 2 || len(b.Waited()) != 2 {
			t.Fatalf("%d queries to follow, %d with a waiting client", len(b.followed), len(b.Waited()))
		}
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		for _, q := range b.followed {
			go q.Follow(ctx)
		}
		synctest.Wait()
		first.Store(0) // the first answer has woken both
		second.Store(0)

		for i := range 1000 {
			b.put(t, fmt.Sprint("other/", i), "x")
		}
		synctest.Wait()
		if first.Load()+second.Load() > 0 {
			t.Errorf("woken %d and %d times by unrelated writes", first.Load(), second.Load())
		}
		b.put(t, "a/b", "2")
		synctest.Wait()
		if first.Load() != 1 || second.Load() != 0 {
			t.Errorf("woken %d and %d times by a change of the first key", first.Load(), second.Load())
		}
	})
}

func TestFollowEndsWithoutSubscribers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newTestTable(querycache.Config{})
		b.put(t, "a", "1")
		sub := b.key("a").Subscribe(func() {})
		done := make(chan struct{})
		go func() { b.key("a").Follow(t.Context()); close(done) }()
		synctest.Wait()
		sub.Cancel()
		b.put(t, "a", "2")
		<-done
		if n := b.Stats().Evaluated; n != 1 {
			t.Errorf("%d evaluations, want 1: none after the last subscription has ended", n)
		}
	})
}

func TestRestoreWakesSubscribers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newTestTable(querycache.Config{})
		woken := 0
		sub := b.key("a").Subscribe(func() { woken++ })
		defer sub.Cancel()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go b.key("a").Follow(ctx)
		synctest.Wait()
		was := b.key("a").Answer(t.Context(), 0)
		woken = 0
		old := b.state.Swap(state.NewStore())
		if is := b.key("a").Answer(t.Context(), 0); !is.RestoredSince(was) || woken != 1 { // a request comes before the old state is abandoned
			t.Errorf("woken %d times by a request after the restore", woken)
		}
		old.Abandon()
		synctest.Wait()
		if b.key("a").Answer(t.Context(), 0) == was {
			t.Error("the answer is that from before the restore")
		}
	})
}

func TestBounds(t *testing.T) {
	b := newTestTable(querycache.Config{MaxQueries: 8})
	sub := b.key("waited").Subscribe(func() {})
	defer sub.Cancel()
	for i := range 100 {
		b.key(fmt.Sprint(i)).Answer(t.Context(), 0)
		b.key("often").Answer(t.Context(), 0)
	}
	if n := b.Stats().Queries; n > 8 {
		t.Errorf("%d queries", n)
	}
	if !b.key("waited").Waited() {
		t.Error("a query with a waiting client was evicted")
	}
	was := b.Stats().Evaluated
	b.key("often").Answer(t.Context(), 0)
	if b.Stats().Evaluated != was {
		t.Error("the most recently used query was evicted")
	}
}

func TestBoundOnBytes(t *testing.T) {
	b := newTestTable(querycache.Config{MaxBytes: 1 << 20})
	for i := range 100 {
		a := b.key(fmt.Sprint(i)).Answer(t.Context(), 0)
		a.Encoding("large", func() (any, int) { return nil, 100 << 10 })
	}
	if s := b.Stats(); s.Bytes > 1<<20 || s.Queries < 2 {
		t.Errorf("%+v", s)
	}
	b.put(t, "99", "x") // the next read replaces the answer, and evicts its encodings
	was := b.Stats().Bytes
	b.key("99").Answer(t.Context(), 0)
	if is := b.Stats().Bytes; is > was-90<<10 {
		t.Errorf("%d bytes with the replaced answer, %d without it", was, is)
	}
}

// TestBoundOnArguments checks that the arguments of a query count, even if its answer is empty.
func TestBoundOnArguments(t *testing.T) {
	b := newTestTable(querycache.Config{MaxBytes: 1 << 20})
	for i := range 100 {
		b.key(strings.Repeat("x", 100<<10)+fmt.Sprint(i)).Answer(t.Context(), 0)
	}
	if n := b.Stats().Queries; n > 10 {
		t.Errorf("%d queries with arguments of 100 KiB are cached", n)
	}
}

// TestFullTable checks that a table does not evict queries with a waiting client, and then refuses
// new ones.
func TestFullTable(t *testing.T) {
	b := newTestTable(querycache.Config{MaxQueries: 2})
	for _, name := range []string{"a", "b"} {
		defer b.key(name).Subscribe(func() {}).Cancel()
	}
	if b.key("c") != nil {
		t.Error("the table has a third query, its limit is 2")
	}
}

// TestEvictedQuery checks that an evicted query refuses subscribers, which would wait for ever.
func TestEvictedQuery(t *testing.T) {
	b := newTestTable(querycache.Config{MaxQueries: 1})
	old := b.key("a")
	b.key("b")
	if old.Subscribe(func() {}) != nil {
		t.Error("an evicted query accepts a subscriber")
	}
	old.Answer(t.Context(), 0)
	if n := b.Stats().Bytes; n != 0 {
		t.Errorf("%d bytes are counted for an evicted query", n)
	}
}

func TestFailures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newTestTable(querycache.Config{})
		broken := endpoint.Read[wire.KeyRequest, wire.IndexedDirEntries]{Method: "KVS.Get", Eval: func(*endpoint.Env, *wire.KeyRequest, *wire.IndexedDirEntries) error {
			panic("a bug")
		}}
		for name, q := range map[string]*querycache.Query{
			"KVS.Get failed: a bug": b.query(&broken, &wire.KeyRequest{Key: "a"}),
			"Must provide service":  b.query(&endpoint.ServiceNodes, &wire.ServiceSpecificRequest{}),
		} {
			if a := q.Answer(t.Context(), 0); a.Err == nil || !strings.Contains(a.Err.Error(), name) || a.Current() {
				t.Errorf("%v, current: %v; want %q", a.Err, a.Current(), name)
			}
			time.AfterFunc(time.Second, q.Subscribe(func() {}).Cancel) // a client gets the error
			q.Follow(t.Context())                                      // ends
		}
	})
}

// TestAnswerIsNotOlderThanTheState reads the state, and then through the table, while it changes.
func TestAnswerIsNotOlderThanTheState(t *testing.T) {
	b := newTestTable(querycache.Config{})
	b.put(t, "a", "0")
	var readers sync.WaitGroup
	done := make(chan struct{})
	for range 4 {
		readers.Go(func() {
			for {
				select {
				case <-done:
					return
				default:
				}
				index, _ := b.state.Load().View().KVSGet(nil, "a")
				if a := b.key("a").Answer(t.Context(), 0); a.Index < index {
					t.Errorf("answered with index %d after %d", a.Index, index)
					return
				}
			}
		})
	}
	for range tier.Size(2000, 30000) {
		b.put(t, "a", fmt.Sprint(b.index))
	}
	close(done)
	readers.Wait()
}

// TestBoundOnWaitedAnswers has a client wait on each of many queries, whose last answers were large.
func TestBoundOnWaitedAnswers(t *testing.T) {
	b := newTestTable(querycache.Config{MaxBytes: 1 << 20})
	encoded := 0
	for i := range 100 {
		q := b.key(fmt.Sprint(i))
		defer q.Subscribe(func() {}).Cancel()
		for range 2 {
			q.Answer(t.Context(), 0).Encoding("large", func() (any, int) { encoded++; return nil, 100 << 10 })
		}
	}
	if s := b.Stats(); s.Bytes > 1<<20 || s.Queries != 100 || encoded > 120 {
		t.Errorf("%+v, encoded %d times", s, encoded)
	}
}

// TestRefusedEncoding checks that an encoding without a size is tried again.
func TestRefusedEncoding(t *testing.T) {
	a := newTestTable(querycache.Config{}).key("a").Answer(t.Context(), 0)
	for i, size := range []int{-1, 1, 1} {
		if got, want := a.Encoding("e", func() (any, int) { return i, size }), min(i, 1); got != want {
			t.Errorf("encoding %d is that of call %d, want %d", i, got, want)
		}
	}
}
