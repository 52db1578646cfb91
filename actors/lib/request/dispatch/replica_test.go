package dispatch_test

import (
	"context"
	"errors"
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

// TestReplicaAnswers checks when a client agent answers from its replica of the catalog: no server
// answers, and the client accepts an old answer.
func TestReplicaAnswers(t *testing.T) {
	const age = 10 * time.Second
	tests := []struct {
		name   string
		opts   wire.QueryOptions
		answer error // the error of the only server; nil: there is no server
		empty  bool  // the replica is empty
		want   error // nil: the replica answers at once
	}{
		{name: "default", want: dispatch.ErrNoServers},
		{name: "consistent", opts: wire.QueryOptions{RequireConsistent: true}, want: dispatch.ErrNoServers},
		{name: "stale", opts: wire.QueryOptions{AllowStale: true}},
		{name: "too_old", opts: wire.QueryOptions{AllowStale: true, MaxStaleDuration: age - 1}, want: dispatch.ErrNoServers},
		{name: "not_too_old", opts: wire.QueryOptions{AllowStale: true, MaxStaleDuration: age}},
		{name: "empty_replica", opts: wire.QueryOptions{AllowStale: true}, empty: true, want: dispatch.ErrNoServers},
		{name: "cached", opts: wire.QueryOptions{UseCache: true}},
		{name: "cached_without_a_leader", opts: wire.QueryOptions{UseCache: true}, answer: wire.RemoteError("No cluster leader: 2 of 3 are gone")},
		{name: "cached_and_unreachable", opts: wire.QueryOptions{UseCache: true}, answer: &dispatch.Unsent{Err: errors.New("connection refused")}},
		{name: "cached_too_long_ago", opts: wire.QueryOptions{UseCache: true, MaxAge: time.Second}, want: dispatch.ErrNoServers},
		{name: "cached_with_stale_if_error", opts: wire.QueryOptions{UseCache: true, MaxAge: time.Second, StaleIfError: age}},
		{name: "revalidated_with_stale_if_error", opts: wire.QueryOptions{UseCache: true, MustRevalidate: true, StaleIfError: time.Minute}},
		{name: "cached_to_be_revalidated", opts: wire.QueryOptions{UseCache: true, MustRevalidate: true}, want: dispatch.ErrNoServers},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				inv := agentWithReplica(t, age, tt.empty, tt.answer)
				began := time.Now()
				var got wire.IndexedNodes
				err := dispatch.Read(t.Context(), inv.As(anonymous), endpoint.ListNodes, &wire.DCSpecificRequest{QueryOptions: tt.opts}, &got)
				if tt.want != nil {
					if !errors.Is(err, tt.want) || time.Since(began) != 7*time.Second {
						t.Errorf("%v after %v, want %v after 7s", err, time.Since(began), tt.want)
					}
					return
				}
				if err != nil || len(got.Nodes) != 1 || !got.Copied || got.LastContact != age || got.KnownLeader || time.Since(began) != 0 {
					t.Errorf("%+v, %v after %v; want the node, with the age of the replica, at once", got, err, time.Since(began))
				}
			})
		})
	}
}

// TestCurrentReplica checks which reads of a client agent go to no server while its replica gets changes.
func TestCurrentReplica(t *testing.T) {
	asked := errors.New("the server was asked")
	inv := agentWithReplica(t, 0, false, asked)
	for _, tt := range []struct {
		name   string
		opts   wire.QueryOptions
		source string // sort by the distance from this node
		dc     string
		local  bool
	}{
		{name: "default"},
		{name: "consistent", opts: wire.QueryOptions{RequireConsistent: true}},
		{name: "stale", opts: wire.QueryOptions{AllowStale: true}, local: true},
		{name: "stale_for_a_minute", opts: wire.QueryOptions{AllowStale: true, MaxStaleDuration: time.Minute}, local: true},
		{name: "stale_for_a_second", opts: wire.QueryOptions{AllowStale: true, MaxStaleDuration: time.Second}},
		{name: "blocking", opts: wire.QueryOptions{AllowStale: true, MinQueryIndex: 3}},
		{name: "stale_and_sorted", opts: wire.QueryOptions{AllowStale: true}, source: "n"},
		{name: "stale_of_another_datacenter", opts: wire.QueryOptions{AllowStale: true}, dc: "dc2"},
		{name: "cached", opts: wire.QueryOptions{UseCache: true}, local: true},
		{name: "cached_of_another_datacenter", opts: wire.QueryOptions{UseCache: true}, dc: "dc2"},
		{name: "revalidated", opts: wire.QueryOptions{UseCache: true, MustRevalidate: true, StaleIfError: time.Minute}},
		{name: "cached_a_second_ago", opts: wire.QueryOptions{UseCache: true, MaxAge: time.Second}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var got wire.IndexedNodes
			args := &wire.DCSpecificRequest{Datacenter: tt.dc, QueryOptions: tt.opts, Source: wire.QuerySource{Node: tt.source}}
			err := dispatch.Read(t.Context(), inv.As(anonymous), endpoint.ListNodes, args, &got)
			if tt.local && (err != nil || len(got.Nodes) != 1 || !got.Copied || !got.KnownLeader || got.LastContact != 0) {
				t.Errorf("%+v, %v; want the node from the replica", got, err)
			}
			if !tt.local && !errors.Is(err, asked) {
				t.Errorf("%+v, %v; want the error of the server", got, err)
			}
		})
	}
}

// TestClientRateSparesTheReplica checks that limits.rpc_rate counts only the reads that are forwarded.
func TestClientRateSparesTheReplica(t *testing.T) {
	asked := errors.New("the server was asked")
	for name, inv := range map[string]*dispatch.Invoker{
		"current replica": agentWithReplica(t, 0, false, asked),
		"no servers":      agentWithReplica(t, time.Minute, false, nil),
	} {
		inv.Limit(messages.RequestLimits{ClientRate: 1e-9, ClientBurst: 1})
		for range 3 {
			args := &wire.DCSpecificRequest{QueryOptions: wire.QueryOptions{UseCache: true}}
			if err := dispatch.Read(t.Context(), inv.As(anonymous), endpoint.ListNodes, args, new(wire.IndexedNodes)); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
		for _, want := range []bool{false, true} {
			err := dispatch.Do(t.Context(), inv.As(anonymous), dispatch.StatusLeader, &wire.DCSpecificRequest{}, new(string))
			if errors.Is(err, wire.ErrRPCRateExceeded) != want {
				t.Errorf("%s: a forwarded request got %v, want a rejection: %t", name, err, want)
			}
		}
	}
}

// TestReplicaHasNoKeys checks that a client agent does not answer reads of what its replica does
// not have: keys, and config entries.
func TestReplicaHasNoKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		inv := agentWithReplica(t, 0, false, nil)
		stale := wire.QueryOptions{AllowStale: true}
		if err := dispatch.Read(t.Context(), inv.As(anonymous), endpoint.KVGet, &wire.KeyRequest{Key: "a", QueryOptions: stale}, new(wire.IndexedDirEntries)); !errors.Is(err, dispatch.ErrNoServers) {
			t.Errorf("a key: %v", err)
		}
		mesh := &wire.ServiceSpecificRequest{ServiceName: "web", Connect: true, QueryOptions: stale}
		if err := dispatch.Read(t.Context(), inv.As(anonymous), endpoint.HealthServiceNodes, mesh, new(wire.IndexedCheckServiceNodes)); !errors.Is(err, dispatch.ErrNoServers) {
			t.Errorf("proxies: %v", err)
		}
	})
}

// agentWithReplica returns a client agent with a node in its replica, unless it is empty. If answer
// is an error, the agent knows one server, which returns that error.
func agentWithReplica(t *testing.T, age time.Duration, empty bool, answer error) *dispatch.Invoker {
	t.Helper()
	store := state.NewStore()
	if !empty {
		if err := store.Update(3, time.Now(), func(tx *state.Tx) error { return tx.EnsureNode(&wire.Node{Node: "n", Address: "10.0.0.1"}) }); err != nil {
			t.Fatal(err)
		}
	}
	var routes messages.Published[messages.Routes]
	if answer != nil {
		routes.Publish(&messages.Routes{Servers: map[string][]messages.Server{"dc1": {serverAt("dc1", "10.0.0.1:8300")}}})
	}
	return dispatch.New(dispatch.Config{
		Datacenter: "dc1", Client: true, View: store.View, ReplicaAge: func() time.Duration { return age },
		Status: &messages.Published[messages.RaftStatus]{}, Routes: &routes,
		Call: func(context.Context, string, string, wire.Request, any) error { return answer },
	})
}

// TestReplicaMethods checks that only servers that have the methods for replicas are asked for
// them. Consul's servers do not have them.
func TestReplicaMethods(t *testing.T) {
	consul, ours := serverAt("dc1", "10.0.0.1:8300"), serverAt("dc1", "10.0.0.2:8300")
	consul.Consul = true
	for _, tt := range []struct {
		name    string
		servers []messages.Server
		called  []string
		want    error
	}{
		{name: "only_consul", servers: []messages.Server{consul}, want: wire.ErrNoReplicas},
		{name: "both", servers: []messages.Server{consul, ours}, called: []string{"10.0.0.2:8300", "10.0.0.2:8300"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := newCallingAgent(true)
			c.routes.Publish(&messages.Routes{Servers: map[string][]messages.Server{"dc1": tt.servers}})
			stale := wire.QueryOptions{AllowStale: true}
			err := dispatch.Read(t.Context(), c.inv.As(anonymous), endpoint.ReplicaSnapshot, &wire.ReplicaSnapshotRequest{QueryOptions: stale}, new(wire.ReplicaSnapshot))
			if !errors.Is(err, tt.want) {
				t.Errorf("a snapshot: %v, want %v", err, tt.want)
			}
			err = dispatch.Read(t.Context(), c.inv.As(anonymous), endpoint.ReplicaChanges, &wire.ReplicaChangesRequest{QueryOptions: stale}, new(wire.ReplicaChanges))
			if !errors.Is(err, tt.want) || !slices.Equal(c.called, tt.called) {
				t.Errorf("changes: %v, want %v; called %v, want %v", err, tt.want, c.called, tt.called)
			}
		})
	}
}

// TestReplicaAheadOfServer checks that only the leader tells a replica that its index does not exist.
func TestReplicaAheadOfServer(t *testing.T) {
	store := state.NewStore()
	store.Advance(5)
	var status messages.Published[messages.RaftStatus]
	status.Publish(&messages.RaftStatus{LeaderID: "leader", LeaderAddr: "10.0.0.1:8300"})
	forwarded := errors.New("the leader was asked")
	follower := dispatch.New(dispatch.Config{
		Datacenter: "dc1", View: store.View, Status: &status,
		Call: func(_ context.Context, _, _ string, args wire.Request, _ any) error {
			if args.AllowStaleRead() {
				t.Error("the leader may answer without confirming that it leads")
			}
			return forwarded
		},
	})
	for index, want := range map[uint64]error{5: nil, 6: forwarded} {
		args := &wire.ReplicaChangesRequest{QueryOptions: wire.QueryOptions{AllowStale: true, MinQueryIndex: index, MaxQueryTime: 1}}
		var reply wire.ReplicaChanges
		if _, err := follower.As(anonymous).AnswerForAgent(t.Context(), &endpoint.ReplicaChanges, args, &reply); !errors.Is(err, want) || reply.TooOld {
			t.Errorf("index %d: error %v, TooOld %v; want the error %v", index, err, reply.TooOld, want)
		}
	}
}

// TestReplicaDroppedDuringRead drops the replica at each point of a read. The client must never get an empty catalog.
func TestReplicaDroppedDuringRead(t *testing.T) {
	full, empty := state.NewStore(), state.NewStore()
	if err := full.Update(3, time.Now(), func(tx *state.Tx) error { return tx.EnsureNode(&wire.Node{Node: "n"}) }); err != nil {
		t.Fatal(err)
	}
	var routes messages.Published[messages.Routes]
	routes.Publish(&messages.Routes{Servers: map[string][]messages.Server{"dc1": {serverAt("dc1", "10.0.0.1:8300")}}})
	asked := errors.New("the server was asked")
	for views := range 8 {
		left := views
		inv := dispatch.New(dispatch.Config{
			Datacenter: "dc1", Client: true, Status: &messages.Published[messages.RaftStatus]{}, Routes: &routes,
			Call: func(context.Context, string, string, wire.Request, any) error { return asked },
			View: func() *state.View {
				if left--; left < 0 {
					return empty.View()
				}
				return full.View()
			},
		})
		var got wire.IndexedNodes
		err := dispatch.Read(t.Context(), inv.As(anonymous), endpoint.ListNodes, &wire.DCSpecificRequest{QueryOptions: wire.QueryOptions{AllowStale: true}}, &got)
		if !errors.Is(err, asked) && (err != nil || len(got.Nodes) != 1) {
			t.Errorf("dropped after %d views: %d nodes, error %v", views, len(got.Nodes), err)
		}
	}
}

// TestReplicaDoesNotMergeConfig checks that the replica, which has no config entries, serves a stale read only without the merge.
func TestReplicaDoesNotMergeConfig(t *testing.T) {
	asked := errors.New("the server was asked")
	a, stale := agentWithReplica(t, 0, false, asked).As(anonymous), wire.QueryOptions{AllowStale: true}
	for merge, want := range map[bool]error{false: nil, true: asked} {
		node := &wire.NodeSpecificRequest{Node: "n", MergeCentralConfig: merge, QueryOptions: stale}
		service := &wire.ServiceSpecificRequest{ServiceName: "web", MergeCentralConfig: merge, QueryOptions: stale}
		for name, err := range map[string]error{
			"node-services": dispatch.Read(t.Context(), a, endpoint.NodeServiceList, node, new(wire.IndexedNodeServiceList)),
			"catalog":       dispatch.Read(t.Context(), a, endpoint.ServiceNodes, service, new(wire.IndexedServiceNodes)),
			"health":        dispatch.Read(t.Context(), a, endpoint.HealthServiceNodes, service, new(wire.IndexedCheckServiceNodes)),
		} {
			if !errors.Is(err, want) {
				t.Errorf("%s, merged %t: %v, want %v", name, merge, err, want)
			}
		}
	}
}
