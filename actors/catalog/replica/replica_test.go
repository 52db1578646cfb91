package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/actor-consul/consul/actors/catalog"
	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// server is a fake datacenter, and the state of the client agent that follows it.
type server struct {
	mu       sync.Mutex
	store    *state.Store // of the leader
	index    uint64
	changed  chan struct{}
	down     error         // why requests fail
	follower *state.View   // answers stale requests; nil: the leader does
	slower   *state.View   // of another server, which returns all pages but the first; nil: there is none
	silence  time.Duration // for which the server that answers stale requests has not heard from the leader
	tamper   func(*wire.ReplicaChanges)

	replica *catalog.FSM
	loads   atomic.Int32
	local   *actortest.Probe
	logs    *observer.ObservedLogs // from WARN on
	contact Contact
	ages    []time.Duration // of the replica before each load and each change
}

func newServer(t *testing.T) *server {
	t.Helper()
	s := &server{store: state.NewStore(), index: 10, changed: make(chan struct{}), replica: catalog.NewFSM()}
	s.store.Advance(s.index)
	sys := actortest.System(t)
	core, logs := observer.New(zap.WarnLevel)
	s.logs = logs
	s.local = actortest.NewProbe(t, sys, "local")
	actortest.Spawn[any](t, sys, New(Config{
		Logger: zap.New(core), Snapshot: s.snapshot, Changes: s.changes, Copy: observedCopy{catalog.NewReplica(s.replica), s},
		Local: s.local.Address[messages.Local](sys), Contact: &s.contact, Hold: hold,
	}), catalog.Name)
	return s
}

const hold = 7 * time.Second

// change runs fn, and wakes the pending request.
func (s *server) change(fn func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	fn()
	close(s.changed)
	s.changed = make(chan struct{})
}

// register registers a node on the server.
func (s *server) register(name string) { s.registerWith(name, "") }

func (s *server) registerWith(name, rack string) {
	s.change(func() {
		s.index++
		register(s.store, s.index, name, rack)
	})
}

func register(store *state.Store, index uint64, name, rack string) {
	req := &wire.RegisterRequest{Node: name, Address: "127.0.0.1", NodeMeta: map[string]string{"rack": rack}, Service: &wire.NodeService{ID: "web", Service: "web"}}
	if err := store.Update(index, time.Now(), func(tx *state.Tx) error { return tx.EnsureRegistration(req) }); err != nil {
		panic(err)
	}
}

func (s *server) setDown(why error) { s.change(func() { s.down = why }) }

var errDown = errors.New("server unreachable")

// answering returns the state and the metadata of the server that answers a request.
func (s *server) answering(stale bool) (*state.View, wire.QueryMeta) {
	if !stale {
		return s.store.View(), wire.QueryMeta{KnownLeader: true}
	}
	return cmp.Or(s.follower, s.store.View()), wire.QueryMeta{KnownLeader: s.silence == 0, LastContact: s.silence}
}

func (s *server) snapshot(_ context.Context, args *wire.ReplicaSnapshotRequest) (*wire.ReplicaSnapshot, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.down != nil {
		return nil, s.down
	}
	view, meta := s.answering(args.AllowStale)
	if s.slower != nil && args.After != "" && args.AllowStale {
		view = s.slower
	}
	page := &wire.ReplicaSnapshot{QueryMeta: meta}
	page.Index, page.Records, page.Next = view.Registrations(args.After, 3, nil) // small pages
	return page, nil
}

func (s *server) changes(ctx context.Context, args *wire.ReplicaChangesRequest) (*wire.ReplicaChanges, error) {
	over := time.After(args.MaxQueryTime)
	for done := args.MaxQueryTime == 1; ; {
		reply, changed, err := s.evaluate(args)
		if err != nil || done || reply.Index > args.MinQueryIndex {
			return reply, err
		}
		select {
		case <-changed:
		case <-over:
			done = true
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

func (s *server) evaluate(args *wire.ReplicaChangesRequest) (*wire.ReplicaChanges, <-chan struct{}, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.down != nil {
		return nil, nil, s.down
	}
	view, _ := s.answering(args.AllowStale)
	endpoint.RouteReplicaChanges(view, args)
	view, meta := s.answering(args.AllowStale)
	reply := &wire.ReplicaChanges{QueryMeta: meta}
	err := endpoint.ReplicaChanges.Eval(&endpoint.Env{View: view, Rights: acl.Everything}, args, reply)
	if s.tamper != nil {
		s.tamper(reply)
	}
	return reply, s.changed, err
}

// observedCopy records the writes to a copy.
type observedCopy struct {
	Copy
	*server
}

func (c observedCopy) Load(index uint64, pages []*wire.ReplicaSnapshot) error {
	c.loads.Add(1)
	c.recordAge()
	return c.Copy.Load(index, pages)
}

func (c observedCopy) Apply(index uint64, change []byte) error {
	c.recordAge()
	return c.Copy.Apply(index, change)
}

func (s *server) recordAge() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ages = append(s.ages, s.contact.Age())
}

// nodes returns the nodes of the replica, each with the number of its services.
func (s *server) nodes() (all []string) {
	_, nodes := s.replica.View().Nodes(nil, nil)
	for _, n := range nodes {
		_, services := s.replica.View().NodeServices(nil, n.Node)
		all = append(all, fmt.Sprintf("%s:%d", n.Node, len(services.Services)))
	}
	return all
}

func (s *server) want(t *testing.T, when string, want ...string) {
	t.Helper()
	synctest.Wait()
	if got := s.nodes(); !slices.Equal(got, want) {
		t.Errorf("%s: %v, want %v", when, got, want)
	}
}

func TestFollow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t)
		s.want(t, "empty catalog")
		s.register("a")
		s.want(t, "after a change", "a:1")
		s.register("b")
		s.register("c")
		s.want(t, "after two more changes", "a:1", "b:1", "c:1")

		s.setDown(errDown)
		s.register("d")
		s.want(t, "the last state stays while the server is down", "a:1", "b:1", "c:1")
		s.setDown(nil)
		time.Sleep(retryMax)
		s.want(t, "after the server is up again", "a:1", "b:1", "c:1", "d:1")
		if s.loads.Load() != 1 {
			t.Errorf("loaded the catalog %d times, want once", s.loads.Load())
		}
	})
}

// TestReplacedToken deletes the token of a pending request, as an operator does who has replaced it. The next request has
// the new one. The log has a warning only if that is refused, too.
func TestReplacedToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t)
		s.register("a")
		s.want(t, "with the old token", "a:1")
		s.setDown(wire.ErrACLNotFound)
		synctest.Wait()
		s.setDown(nil)
		time.Sleep(retryMin)
		s.register("b")
		s.want(t, "with the new token", "a:1", "b:1")
		if s.logs.Len() != 0 {
			t.Errorf("logged %v", s.logs.All())
		}
		s.setDown(wire.ErrACLNotFound)
		time.Sleep(retryMax)
		synctest.Wait()
		if got := s.logs.FilterMessageSnippet("acl.tokens.dns").Len(); got != 1 || s.logs.Len() != 1 {
			t.Errorf("logged %v, want one line about acl.tokens.dns", s.logs.All())
		}
	})
}

// TestNarrowedToken checks that a copy which gets no more changes is dropped, and is loaded again soon after the permission is back.
func TestNarrowedToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t)
		s.register("a")
		s.want(t, "with permission", "a:1")
		s.setDown(wire.RemoteError("Permission denied"))
		time.Sleep(retryMin)
		s.want(t, "without permission")
		s.register("b")
		s.setDown(nil)
		time.Sleep(retryMax)
		s.want(t, "with permission again", "a:1", "b:1")
	})
}

func TestReloadInPages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t)
		s.want(t, "empty catalog")
		s.setDown(errDown)
		synctest.Wait()
		var want []string
		for i := range 20 { // more than the 8 MiB of changes that a server keeps
			s.registerWith(fmt.Sprintf("n%02d", i), strings.Repeat("x", 1<<19))
			want = append(want, fmt.Sprintf("n%02d:1", i))
		}
		s.setDown(nil)
		time.Sleep(retryMax)
		s.want(t, "loaded again, in pages", want...)
		if s.loads.Load() != 2 {
			t.Errorf("loaded the catalog %d times, want twice", s.loads.Load())
		}
	})
}

// TestPagesOfTwoServers loads the last page from a server that is behind the one with the first page.
func TestPagesOfTwoServers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t)
		s.setDown(wire.ErrNoReplicas) // so that the replica is dropped
		synctest.Wait()
		for _, name := range []string{"a", "b", "c", "d"} {
			s.register(name)
		}
		s.slower = s.store.View()
		s.register("e")
		s.setDown(nil)
		time.Sleep(retryMax)
		s.want(t, "loaded from two servers", "a:1", "b:1", "c:1", "d:1", "e:1")
	})
}

// TestRestoredSnapshot: an operator restores a snapshot that is older than the state of
// the replica. The log continues at a greater index.
func TestRestoredSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t)
		s.register("a")
		s.register("gone")
		s.want(t, "before the restore", "a:1", "gone:1")
		if received := s.local.Messages(); len(received) != 0 {
			t.Errorf("the local actor received %v", received)
		}

		s.mu.Lock()
		r := state.NewRestorer(11)
		_, err := r.Add(wire.RegisterRequestType, func(into any) error {
			*into.(*wire.RegisterRequest) = wire.RegisterRequest{Node: "old", Address: "127.0.0.2"}
			return nil
		})
		if err != nil {
			t.Error(err)
		}
		s.index++
		s.store = r.Commit()
		s.store.TakeOverAt(s.index)
		close(s.changed)
		s.changed = make(chan struct{})
		s.mu.Unlock()
		s.want(t, "after the restore", "old:0")
		actortest.Next[*messages.StateRestored](t, s.local)

		s.register("b")
		s.want(t, "after another change", "b:1", "old:0")
		if s.loads.Load() != 2 {
			t.Errorf("loaded the catalog %d times, want twice", s.loads.Load())
		}
	})
}

// TestServersWithoutReplicas: all servers are replaced by Consul's, which have no methods for
// replicas, and then by others that have them.
func TestServersWithoutReplicas(t *testing.T) {
	for name, refusal := range map[string]error{
		"known":   fmt.Errorf("not asked: %w", wire.ErrNoReplicas),
		"refused": wire.RemoteError("rpc: can't find method Replica.Changes"),
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newServer(t)
				s.register("a")
				s.want(t, "with servers that have the methods", "a:1")
				s.setDown(refusal)
				s.want(t, "with Consul's servers")
				if index := s.replica.View().LastIndex(); index != 0 {
					t.Errorf("the replica has the index %d, want 0, which means that there is none", index)
				}
				s.register("b")
				s.setDown(nil)
				time.Sleep(retryRefused)
				s.want(t, "with the methods again", "a:1", "b:1")
			})
		})
	}
}

// TestAge checks that a replica counts as old until it has all changes again.
func TestAge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t)
		want := func(when string, age time.Duration) {
			t.Helper()
			synctest.Wait()
			if got := s.contact.Age(); got != age {
				t.Errorf("%s: %s, want %s", when, got, age)
			}
		}
		next := func() { time.Sleep(maxWait); synctest.Wait() }
		next()
		want("with the catalog", 0)
		s.register("a")
		want("after a change", 0)

		for name, changes := range map[string]int{"more changes than one answer has": 6, "more changes than the server keeps": 20} {
			s.setDown(errDown)
			want("without a server", hold)
			for i := range changes {
				s.registerWith("a", fmt.Sprint(name, i, strings.Repeat("x", 1<<19)))
			}
			time.Sleep(time.Minute)
			want("a minute later", hold+time.Minute)
			s.ages = nil
			s.setDown(nil)
			next()
			want("with a server again", 0)
			for i, age := range s.ages {
				if age < time.Minute {
					t.Errorf("%s: %s before step %d of %d", name, age, i, len(s.ages))
				}
			}
		}

		s.mu.Lock()
		s.silence = time.Hour
		s.mu.Unlock()
		next()
		if age := s.contact.Age(); age < time.Hour {
			t.Errorf("the server has lost the leader an hour ago, the replica is %s old", age)
		}
		s.mu.Lock()
		s.silence = 0
		s.mu.Unlock()
		next()
		want("the server has found the leader", 0)
	})
}
