package watch_test

import (
	"context"
	"fmt"
	"io"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/querycache"
	"github.com/actor-consul/consul/actors/lib/request/watch"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// server is a single server that is the leader.
type server struct {
	t     *testing.T
	store atomic.Pointer[state.Store]
	inv   *dispatch.Invoker
	index uint64
}

func newServer(t *testing.T, rights func(acl.Caller) acl.Rights) *server {
	s := &server{t: t, index: 1}
	s.store.Store(state.NewStore())
	status := &messages.Published[messages.RaftStatus]{}
	status.Publish(&messages.RaftStatus{State: messages.Leader, Ready: true, LeaderID: "a", LocalReadIndex: func() (messages.ReadIndex, bool) { return messages.ReadIndex{}, true }})
	s.inv = dispatch.New(dispatch.Config{
		Datacenter: "dc1", View: func() *state.View { return s.store.Load().View() }, Status: status, Rights: rights,
		Follow: func(q *querycache.Query) { go q.Follow(t.Context()) },
	})
	return s
}

func (s *server) put(key, value string) {
	s.t.Helper()
	s.index++
	put(s.t, s.store.Load(), s.index, key, value)
}

// restore replaces the state by one with smaller indexes.
func (s *server) restore(key, value string) {
	s.t.Helper()
	archive := state.NewStore()
	put(s.t, archive, 1, key, value)
	s.index++
	archive.TakeOverAt(s.index)
	s.store.Swap(archive).Abandon()
}

func put(t *testing.T, store *state.Store, index uint64, key, value string) {
	t.Helper()
	err := store.Update(index, time.Time{}, func(tx *state.Tx) error {
		tx.KVSSet(&wire.DirEntry{Key: key, Value: []byte(value)})
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// client is a client agent without a replica. Its requests go to the given server.
type client struct {
	*watch.Manager
	server atomic.Pointer[server]
	down   atomic.Bool
	calls  atomic.Int64
}

func newClient(s *server) *client { return newClientWithACLs(s, nil) }

func newClientWithACLs(s *server, rights func(acl.Caller) acl.Rights) *client {
	c := &client{}
	c.server.Store(s)
	routes := &messages.Published[messages.Routes]{}
	routes.Publish(&messages.Routes{Servers: map[string][]messages.Server{"dc1": {{Name: "a", Datacenter: "dc1", Addr: netip.MustParseAddrPort("127.0.0.1:8300")}}}})
	empty := state.NewStore()
	c.Manager = watch.New(dispatch.New(dispatch.Config{
		Datacenter: "dc1", Client: true, View: empty.View, Status: &messages.Published[messages.RaftStatus]{}, Routes: routes, QueryConfig: messages.QueryConfig{Hold: time.Millisecond},
		Rights: rights,
		Call: func(ctx context.Context, _, method string, args wire.Request, reply any) error {
			if c.calls.Add(1); c.down.Load() {
				return &dispatch.Unsent{Err: io.ErrClosedPipe}
			}
			m, _ := endpoint.Lookup(method)
			return c.server.Load().inv.As(acl.Token("")).Invoke(ctx, m, args, reply)
		},
	}))
	return c
}

// watched collects the updates delivered to the watchers of the key k.
type watched struct{ updates chan string }

func startWatch(ctx context.Context, m *watch.Manager, n int, callers ...acl.Caller) *watched {
	w := &watched{make(chan string, 10000)}
	for i := range n {
		watch.Read(ctx, m, callers[i%len(callers)], endpoint.KVGet, &wire.KeyRequest{Datacenter: "dc1", Key: "k"}, func(u watch.Update[wire.IndexedDirEntries]) {
			switch {
			case u.Err != nil:
				w.updates <- "error"
			case len(u.Reply.Entries) == 0:
				w.updates <- fmt.Sprint("nothing at ", u.Index)
			default:
				w.updates <- fmt.Sprintf("%s at %d", u.Reply.Entries[0].Value, u.Index)
			}
		})
	}
	return w
}

// want checks the updates since the last call.
func (w *watched) want(t *testing.T, what string, want map[string]int) {
	t.Helper()
	synctest.Wait()
	got := map[string]int{}
	for len(w.updates) > 0 {
		got[<-w.updates]++
	}
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("%s: the watchers were told %v, want %v", what, got, want)
	}
}

func TestState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t, nil)
		s.put("k", "0")
		ctx, stop := context.WithCancel(t.Context())
		w := startWatch(ctx, watch.New(s.inv), 1000, acl.Token("a"), acl.Token("b"))
		w.want(t, "at first", map[string]int{"0 at 2": 1000})
		for i := range 100 {
			s.put(fmt.Sprint("other/", i), "x")
		}
		time.Sleep(time.Hour)
		w.want(t, "unrelated writes", map[string]int{})
		was := s.inv.Answers().Stats().Evaluated
		s.put("k", "1")
		w.want(t, "a change", map[string]int{"1 at 103": 1000})
		if n := s.inv.Answers().Stats().Evaluated - was; n > 2 {
			t.Errorf("a change for 1000 watchers was evaluated %d times", n)
		}
		s.restore("k", "old")
		w.want(t, "after a restore", map[string]int{"old at 1": 1000})
		stop()
		s.put("k", "2")
		w.want(t, "after the end", map[string]int{})
		if len(s.inv.Answers().Waited()) > 0 {
			t.Error("a query is still watched")
		}
	})
}

// TestRevoked revokes the permissions of one of two tokens, and restores them.
func TestRevoked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var revoked atomic.Bool
		s := newServer(t, func(c acl.Caller) acl.Rights {
			if secret, _ := c.Secret(); secret == "b" && revoked.Load() {
				return &acl.Unresolved{Err: wire.RemoteError("ACL not found")}
			}
			return acl.Everything
		})
		s.put("k", "0")
		w := startWatch(t.Context(), watch.New(s.inv), 2, acl.Token("a"), acl.Token("b"))
		w.want(t, "at first", map[string]int{"0 at 2": 2})
		revoked.Store(true)
		s.put("k", "1")
		w.want(t, "with a revoked token", map[string]int{"1 at 3": 1, "error": 1})
		revoked.Store(false)
		time.Sleep(time.Minute)
		w.want(t, "with the token again", map[string]int{"1 at 3": 1})
	})
}

// TestHiddenKey has two watchers of the same keys, whose policies agree until there is a key that one of them may not see.
func TestHiddenKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		grants := map[string]*acl.Grant{}
		for secret, rules := range map[string]string{"all": `key_prefix "" { policy = "read" }`, "some": `key_prefix "" { policy = "read" } key "a/hidden" { policy = "deny" }`} {
			grants[secret] = &acl.Grant{Rights: acl.Compile([]acl.NamedPolicy{{Name: secret, Policy: acl.ParseStored(rules)}}, acl.Options{}).Rights()}
		}
		s := newServer(t, func(c acl.Caller) acl.Rights {
			secret, _ := c.Secret()
			return grants[secret]
		})
		s.put("a/1", "x")
		m, sees := watch.New(s.inv), map[string]*atomic.Int64{"all": {}, "some": {}}
		for secret, keys := range sees {
			watch.Read(t.Context(), m, acl.Token(secret), endpoint.KVList, &wire.KeyRequest{Datacenter: "dc1", Key: "a/"}, func(u watch.Update[wire.IndexedDirEntries]) {
				if u.Err != nil {
					t.Error(u.Err)
					return
				}
				keys.Store(int64(len(u.Reply.Entries)))
			})
		}
		for _, step := range []struct {
			key       string
			all, some int64
		}{{"a/2", 2, 2}, {"a/hidden", 3, 2}, {"a/3", 4, 3}, {"a/4", 5, 4}} {
			synctest.Wait()
			s.put(step.key, "x")
			synctest.Wait()
			if all, some := sees["all"].Load(), sees["some"].Load(); all != step.all || some != step.some {
				t.Errorf("after a write of %s the watchers see %d and %d keys, want %d and %d", step.key, all, some, step.all, step.some)
			}
		}
	})
}

func TestServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t, nil)
		s.put("k", "0")
		c := newClient(s)
		w := startWatch(t.Context(), c.Manager, 100, acl.Token("a"))
		w.want(t, "at first", map[string]int{"0 at 2": 100})
		s.put("k", "1")
		time.Sleep(time.Second)
		w.want(t, "a change", map[string]int{"1 at 3": 100})
		if n := c.calls.Load(); n > 3 {
			t.Errorf("100 watchers made %d requests", n)
		}

		behind := newServer(t, nil)
		behind.put("k", "0")
		c.down.Store(true)
		s.put("k", "2") // the lost server's last response
		time.Sleep(time.Minute)
		w.want(t, "without a server", map[string]int{"2 at 4": 100, "error": 100})
		calls := c.calls.Load()
		c.server.Store(behind)
		c.down.Store(false)
		time.Sleep(3 * time.Minute)
		w.want(t, "the leader has an older state, as after a restore", map[string]int{"0 at 2": 100})
		if n := c.calls.Load() - calls; n > 5 {
			t.Errorf("100 watchers made %d requests to find out that the state is older", n)
		}
	})
}

// The agent's own token may read less than a management token, although both callers are unrestricted at the agent.
func TestAgentSharesNoQueryWithTokens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t, nil)
		s.put("k", "0")
		var calls []int64
		for _, second := range []acl.Caller{acl.Agent("dns"), acl.Token("management")} {
			c := newClient(s)
			startWatch(t.Context(), c.Manager, 2, acl.Agent("mesh"), second).want(t, "at first", map[string]int{"0 at 2": 2})
			calls = append(calls, c.calls.Load())
		}
		if calls[1] != 2*calls[0] {
			t.Errorf("two parts of the agent sent %d requests, and the agent and a token %d; want twice as many", calls[0], calls[1])
		}
	})
}

// TestLocalTokenSharesNoQueryWithGlobalTokens uses tokens with equal rules, to which another datacenter responds differently.
func TestLocalTokenSharesNoQueryWithGlobalTokens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t, nil)
		s.put("k", "0")
		rules := acl.Compile([]acl.NamedPolicy{{Name: "p", Policy: acl.ParseStored(`key "k" { policy = "read" }`)}}, acl.Options{}).Rights()
		var calls []int64
		for _, second := range []string{"also global", "local"} {
			c := newClientWithACLs(s, func(caller acl.Caller) acl.Rights {
				return &acl.Grant{Rights: rules, Local: caller == acl.Token("local")}
			})
			startWatch(t.Context(), c.Manager, 2, acl.Token("global"), acl.Token(second)).want(t, "at first", map[string]int{"0 at 2": 2})
			calls = append(calls, c.calls.Load())
		}
		if calls[1] != 2*calls[0] {
			t.Errorf("two global tokens sent %d requests, and a global and a local one %d; want twice as many", calls[0], calls[1])
		}
	})
}
