package catalog

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/hashicorp/serf/coordinate"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/messages/wire"
)

// blockingReads are queries on what randomEntry writes, and on things that never exist.
func blockingReads() (all []blockingRead) {
	add := func(m endpoint.ReadMethod, args ...wire.Request) {
		for _, a := range args {
			all = append(all, blockingRead{method: m, args: a})
		}
	}
	for _, key := range []string{"a", "a/", "a/1", "b", "none", "none/", ""} {
		add(&endpoint.KVGet, &wire.KeyRequest{Key: key})
		add(&endpoint.KVList, &wire.KeyRequest{Key: key})
		add(&endpoint.KVListKeys, &wire.KeyListRequest{Prefix: key})
	}
	for _, node := range []string{"n1", "n2", "n3", "none"} {
		args := &wire.NodeSpecificRequest{Node: node}
		add(&endpoint.NodeSessions, args)
		add(&endpoint.NodeChecks, args)
		add(&endpoint.NodeServices, args)
		add(&endpoint.NodeServiceList, args)
		add(&endpoint.NodeInfo, args)
	}
	for _, service := range []string{"web", "db", "none"} {
		for _, args := range []*wire.ServiceSpecificRequest{
			{ServiceName: service}, {ServiceName: service, TagFilter: true, ServiceTags: []string{"x"}}, {ServiceName: service, Connect: true},
		} {
			add(&endpoint.ServiceNodes, args)
			add(&endpoint.HealthServiceNodes, args)
		}
		add(&endpoint.ServiceChecks, &wire.ServiceSpecificRequest{ServiceName: service})
	}
	for _, status := range []string{"passing", "warning", "critical", "any"} {
		add(&endpoint.ChecksInState, &wire.ChecksInStateRequest{State: status})
	}
	for _, id := range []string{"s1", "s2", "none"} {
		add(&endpoint.SessionGet, &wire.SessionSpecificRequest{SessionID: id})
	}
	add(&endpoint.ListServices, &wire.DCSpecificRequest{}, &wire.DCSpecificRequest{NodeMetaFilters: map[string]string{"rack": "r1"}})
	add(&endpoint.ServiceList, &wire.DCSpecificRequest{})
	add(&endpoint.ListNodes, &wire.DCSpecificRequest{})
	add(&endpoint.SessionList, &wire.SessionSpecificRequest{})
	return all
}

// blockingRead is a client that repeats a blocking query.
type blockingRead struct {
	method endpoint.ReadMethod
	args   wire.Request
	index  uint64 // of the last answer
	seen   string // the last answer
}

// poll evaluates the query on a server, as the next request of the client. It reports whether
// the client gets an answer.
func (b *blockingRead) poll(t *testing.T, server *FSM) (answered, changed bool) {
	t.Helper()
	reply := b.method.NewReply()
	env := &endpoint.Env{View: server.View(), Rights: acl.Everything}
	err := b.method.EvalAny(env, b.args, reply)
	if err != nil && !errors.Is(err, endpoint.ErrNotFound) {
		t.Fatalf("%s: %v", b, err)
	}
	meta := reply.(wire.Reply).Meta()
	index := meta.Index
	*meta = wire.QueryMeta{}
	text, jsonErr := json.Marshal(reply)
	if jsonErr != nil {
		t.Fatal(jsonErr)
	}
	changed = string(text) != b.seen
	blocking := endpoint.Blocking{Min: b.index}
	if answered, err = blocking.Done(env.ChangedAt(index), err); err != nil {
		t.Fatalf("%s: %v", b, err)
	}
	if answered {
		if max(index, 1) < b.index {
			t.Errorf("%s: the index goes back from %d to %d", b, b.index, index)
		}
		b.index, b.seen = max(index, 1), string(text)
	}
	return answered, changed
}

func (b *blockingRead) String() string {
	text, _ := json.Marshal(b.args)
	return fmt.Sprintf("%s %s", b.method.Name(), text)
}

// TestBlockingReadsMissNothing repeats blocking queries after each of many random writes, now
// on one server and now on another, which has restored a snapshot. A client must get an answer
// whenever it differs from the one that it has.
func TestBlockingReadsMissNothing(t *testing.T) {
	tier.Long(t)
	for seed := range uint64(12) {
		t.Run(fmt.Sprintf("seed_%d", seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 2))
			one, other := newTestFSM(t), newTestFSM(t)
			clients := blockingReads()
			for i := range 300 {
				typ, req := randomEntry(r)
				one.apply(typ, req)
				other.apply(typ, req)
				if i%100 == 50 {
					if err := restoreBytes(other.FSM, persist(t, one.FSM)); err != nil {
						t.Fatal(err)
					}
				}
				for j := range clients {
					server := one
					if r.IntN(2) == 0 {
						server = other
					}
					c := &clients[j]
					index := c.index
					if answered, changed := c.poll(t, server.FSM); changed && !answered {
						t.Fatalf("entry %d (%s %+v): %s has changed since %d, and the client is not told", one.idx, typ, req, c, index)
					}
				}
			}
		})
	}
}

// TestUnrelatedWritesAnswerNothing repeats blocking queries while other things are written. A
// client must get no answer, whether or not what it waits for exists.
func TestUnrelatedWritesAnswerNothing(t *testing.T) {
	a := populated(t)
	register := func(r *wire.RegisterRequest) func() {
		r.Address = "10.0.0.9"
		return func() { a.apply(wire.RegisterRequestType, r) }
	}
	key := func(op wire.KVOp, key string) func() {
		return func() {
			a.apply(wire.KVSRequestType, &wire.KVSRequest{Op: op, DirEnt: wire.DirEntry{Key: key, Value: fmt.Append(nil, a.idx)}})
		}
	}
	session := func(op wire.SessionOp) func() {
		return func() {
			a.apply(wire.SessionRequestType, &wire.SessionRequest{Op: op, Session: wire.Session{ID: "other", Node: "other"}})
		}
	}
	entry := func(kind string, op wire.ConfigEntryOp) func() {
		return func() {
			e, err := wire.NewConfigEntry(kind, "other")
			if err != nil {
				t.Fatal(err)
			}
			a.apply(wire.ConfigEntryRequestType, &wire.ConfigEntryRequest{Op: op, Entry: e})
		}
	}
	check := func(output string) func() {
		return register(&wire.RegisterRequest{Node: "other", Check: &wire.HealthCheck{Node: "other", CheckID: "c", Status: "passing", Output: output}})
	}
	unrelated := []func(){
		check("1"), check("2"),
		register(&wire.RegisterRequest{Node: "other", Service: &wire.NodeService{ID: "1", Service: "gone"}}),
		register(&wire.RegisterRequest{Node: "other", Service: &wire.NodeService{ID: "1", Service: "gone", Port: 1}}),
		func() {
			a.apply(wire.DeregisterRequestType, &wire.DeregisterRequest{Node: "other", ServiceID: "1"})
		},
		key(wire.KVSet, "other/1"), key(wire.KVSet, "other/2"), key(wire.KVDelete, "other/1"), key(wire.KVDeleteTree, "other/"),
		session(wire.SessionCreate), session(wire.SessionDestroy),
		entry("service-defaults", wire.ConfigEntryUpsert), entry("service-defaults", wire.ConfigEntryDelete),
		entry(wire.IntentionKind, wire.ConfigEntryUpsert), entry(wire.IntentionKind, wire.ConfigEntryDelete),
		func() {
			a.apply(wire.CoordinateBatchUpdateType, &wire.Coordinates{{Node: "other", Coord: coordinate.NewCoordinate(coordinate.DefaultConfig())}})
		},
		func() { a.apply(wire.DeregisterRequestType, &wire.DeregisterRequest{Node: "other"}) },
	}
	missing := &wire.NodeSpecificRequest{Node: "missing"}
	clients := []blockingRead{
		{method: &endpoint.KVGet, args: &wire.KeyRequest{Key: "missing"}},
		{method: &endpoint.KVList, args: &wire.KeyRequest{Key: "missing/"}},
		{method: &endpoint.KVListKeys, args: &wire.KeyListRequest{Prefix: "missing/"}},
		{method: &endpoint.KVList, args: &wire.KeyRequest{Key: "a/"}},
		{method: &endpoint.ChecksInState, args: &wire.ChecksInStateRequest{State: "critical"}},
		{method: &endpoint.SessionGet, args: &wire.SessionSpecificRequest{SessionID: "missing"}},
		{method: &endpoint.NodeSessions, args: missing},
		{method: &endpoint.NodeSessions, args: &wire.NodeSpecificRequest{Node: "n1"}},
		{method: &endpoint.NodeChecks, args: missing},
		{method: &endpoint.NodeServices, args: missing},
		{method: &endpoint.NodeServiceList, args: missing},
		{method: &endpoint.NodeInfo, args: missing},
		{method: &endpoint.CoordinateNode, args: missing},
		{method: &endpoint.CoordinateNode, args: &wire.NodeSpecificRequest{Node: "n1"}},
		{method: &endpoint.ServiceNodes, args: &wire.ServiceSpecificRequest{ServiceName: "missing"}},
		{method: &endpoint.ServiceNodes, args: &wire.ServiceSpecificRequest{ServiceName: "missing", Connect: true}},
		{method: &endpoint.HealthServiceNodes, args: &wire.ServiceSpecificRequest{ServiceName: "missing"}},
		{method: &endpoint.HealthServiceNodes, args: &wire.ServiceSpecificRequest{ServiceName: "web", TagFilter: true, ServiceTags: []string{"missing"}}},
		{method: &endpoint.HealthServiceNodes, args: &wire.ServiceSpecificRequest{ServiceName: "missing", Connect: true}},
		{method: &endpoint.ServiceChecks, args: &wire.ServiceSpecificRequest{ServiceName: "missing"}},
		{method: &endpoint.ConfigEntryGet, args: &wire.ConfigEntryQuery{Kind: "service-defaults", Name: "missing"}},
		{method: &endpoint.ConfigEntryList, args: &wire.ConfigEntryQuery{Kind: "service-resolver"}},
		{method: &endpoint.IntentionMatch, args: &wire.IntentionQueryRequest{Match: &wire.IntentionMatch{Type: "destination", Entries: []wire.IntentionMatchEntry{{Name: "web"}}}}},
	}
	for i := range clients {
		clients[i].poll(t, a.FSM)
	}
	for range 2 {
		for n, write := range unrelated {
			before := a.idx
			write()
			if a.View().LastIndex() == before {
				t.Fatalf("write %d has written nothing", n)
			}
			for i := range clients {
				if answered, _ := clients[i].poll(t, a.FSM); answered {
					t.Errorf("write %d ends the wait of %s", n, &clients[i])
				}
			}
		}
	}
}

// TestServiceListWaits repeats a query for the list of services. Only a change of the names or
// tags gives an answer.
func TestServiceListWaits(t *testing.T) {
	a := newTestFSM(t)
	register := func(node, id, name string, port int, tags ...string) func() {
		return func() {
			a.apply(wire.RegisterRequestType, &wire.RegisterRequest{
				Node: node, Address: "10.0.0.1", Service: &wire.NodeService{ID: id, Service: name, Port: port, Tags: tags},
			})
		}
	}
	deregister := func(node, id string) func() {
		return func() { a.apply(wire.DeregisterRequestType, &wire.DeregisterRequest{Node: node, ServiceID: id}) }
	}
	services := blockingRead{method: &endpoint.ListServices, args: &wire.DCSpecificRequest{}}
	for _, step := range []struct {
		name     string
		write    func()
		answered bool
	}{
		{"first service", register("n1", "w1", "web", 80, "a", "b"), true},
		{"another port", register("n1", "w1", "web", 81, "a", "b"), false},
		{"another instance", register("n2", "w2", "web", 80, "a"), false},
		{"the instance gets a tag that another one has", register("n2", "w2", "web", 80, "b"), false},
		{"the instance gets a new tag", register("n2", "w2", "web", 80, "b", "c"), true},
		{"an instance loses a tag that another one has", register("n1", "w1", "web", 80, "a"), false},
		{"a tag goes with its last instance", deregister("n2", "w2"), true},
		{"another service", register("n2", "w2", "db", 80), true},
		{"the service goes", deregister("n2", "w2"), true},
		{"the name changes in case only", register("n1", "w1", "WEB", 80, "a"), true},
	} {
		step.write()
		if answered, changed := services.poll(t, a.FSM); answered != step.answered || changed != step.answered {
			t.Errorf("%s: answered %v, changed %v, want %v", step.name, answered, changed, step.answered)
		}
	}
}
