package dispatch_test

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/hashicorp/serf/coordinate"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/querycache"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// callingAgent is an agent that records its calls to other servers.
type callingAgent struct {
	inv    *dispatch.Invoker
	status messages.Published[messages.RaftStatus]
	routes messages.Published[messages.Routes]
	wan    messages.Published[messages.PoolView]
	called []string // addresses
	answer func(ctx context.Context, address string, reply any) error
}

func newCallingAgent(client bool, change ...func(*dispatch.Config)) *callingAgent {
	c := &callingAgent{answer: func(context.Context, string, any) error { return nil }}
	view := state.NewStore().View
	cfg := dispatch.Config{
		Datacenter: "dc1", Client: client, View: view, Status: &c.status, Routes: &c.routes, WAN: &c.wan,
		Follow: func(*querycache.Query) {},
		Call: func(ctx context.Context, address, _ string, _ wire.Request, reply any) error {
			c.called = append(c.called, address)
			return c.answer(ctx, address, reply)
		},
	}
	for _, fn := range change {
		fn(&cfg)
	}
	c.inv = dispatch.New(cfg)
	return c
}

// withRouter adds a router that responds to FindServer after a delay. It finds the server at address, if any.
func withRouter(t *testing.T, address string, needsLeader bool, delay time.Duration) func(*dispatch.Config) {
	sys := actortest.System(t)
	router := actortest.NewProbeFunc(t, sys, "router", func(ctx actor.Context) bool {
		if q, ok := ctx.Message().(*messages.FindServer); ok {
			if q.NeedsLeader != needsLeader {
				t.Errorf("NeedsLeader is %t", q.NeedsLeader)
			}
			time.AfterFunc(delay, func() {
				q.Answer(slices.IndexFunc(q.Among, func(s messages.Server) bool { return s.Addr.String() == address }))
			})
		}
		return true
	})
	return func(cfg *dispatch.Config) { cfg.Failed = router.Address[messages.Router](sys) }
}

func serverAt(dc, addr string) messages.Server {
	return messages.Server{Name: "s-" + addr, Datacenter: dc, Addr: netip.MustParseAddrPort(addr)}
}

func (c *callingAgent) put(ctx context.Context, dc string) error {
	return dispatch.Write(ctx, c.inv.As(anonymous), endpoint.KVApply, &wire.KVSRequest{Datacenter: dc, Op: wire.KVSet, DirEnt: wire.DirEntry{Key: "k"}}, new(bool))
}

func (c *callingAgent) nodes(ctx context.Context, dc string) error {
	return dispatch.Read(ctx, c.inv.As(anonymous), endpoint.ListNodes, &wire.DCSpecificRequest{Datacenter: dc}, new(wire.IndexedNodes))
}

// TestClientWaitsForServers checks that a client agent holds a request until it knows a server.
func TestClientWaitsForServers(t *testing.T) {
	tests := []struct {
		name  string
		after time.Duration // until a server is known; 0 is never
		err   error
		took  time.Duration
	}{
		{name: "until_a_server_is_known", after: 3 * time.Second, took: 3 * time.Second},
		{name: "until_the_time_is_up", err: dispatch.ErrNoServers, took: 7 * time.Second},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCallingAgent(true)
				if tt.after > 0 {
					time.AfterFunc(tt.after, func() {
						c.routes.Publish(&messages.Routes{Servers: map[string][]messages.Server{"dc1": {serverAt("dc1", "10.0.0.1:8300")}}})
					})
				}
				began := time.Now()
				err := c.put(t.Context(), "")
				if took := time.Since(began); !errors.Is(err, tt.err) || took.Round(100*time.Millisecond) != tt.took {
					t.Errorf("a write: %v after %v, want %v after %v", err, took, tt.err, tt.took)
				}
			})
		})
	}
}

// TestNoServersForLong checks that a client agent holds requests only for the first seconds without a server, each time that
// it has lost all of them.
func TestNoServersForLong(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCallingAgent(true)
		for range 2 {
			for _, want := range []time.Duration{7 * time.Second, 0, 0} {
				began := time.Now()
				err := c.put(t.Context(), "")
				if took := time.Since(began); !errors.Is(err, dispatch.ErrNoServers) || took.Round(100*time.Millisecond) != want {
					t.Errorf("a write: %v after %v, want %v after %v", err, took, dispatch.ErrNoServers, want)
				}
			}
			c.routes.Publish(&messages.Routes{Servers: map[string][]messages.Server{"dc1": {serverAt("dc1", "10.0.0.1:8300")}}})
			if err := c.put(t.Context(), ""); err != nil {
				t.Errorf("with a server: %v", err)
			}
			c.routes.Publish(&messages.Routes{})
		}
	})
}

// TestStatusIsNotHeld checks that a status request fails at once without a server: clients use it
// to find out whether there is one.
func TestStatusIsNotHeld(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCallingAgent(true)
		began := time.Now()
		err := dispatch.Do(t.Context(), c.inv.As(anonymous), dispatch.StatusLeader, &wire.DCSpecificRequest{}, new(string))
		if took := time.Since(began); !errors.Is(err, dispatch.ErrNoServers) || took != 0 {
			t.Errorf("%v after %v", err, took)
		}
		server := newCallingAgent(false)
		server.status.Publish(&messages.RaftStatus{LeaderAddr: "10.0.0.9:8300"})
		var leader string
		if err := dispatch.Do(t.Context(), server.inv.As(anonymous), dispatch.StatusLeader, &wire.DCSpecificRequest{}, &leader); err != nil || leader != "10.0.0.9:8300" || len(server.called) > 0 {
			t.Errorf("a server returns %q, %v after calls to %v", leader, err, server.called)
		}
	})
}

// TestUnreachableDatacenter checks that the error names the servers that were called, and why
// each call failed.
func TestUnreachableDatacenter(t *testing.T) {
	refused := func(context.Context, string, any) error {
		return &dispatch.Unsent{Err: errors.New("connection refused")}
	}
	two := []messages.Server{serverAt("dc2", "10.2.0.1:8300"), serverAt("dc2", "10.2.0.2:8300")}
	tests := []struct {
		name   string
		client bool
		routes messages.Routes
		answer func(context.Context, string, any) error
		is     error
		text   []string
		asked  int
	}{
		{name: "unknown", is: dispatch.ErrNoPath},
		{name: "all_refuse", routes: messages.Routes{Servers: map[string][]messages.Server{"dc2": two}}, answer: refused, is: dispatch.ErrUnavailable,
			text: []string{"s-10.2.0.1:8300 (10.2.0.1:8300): connection refused", "10.2.0.2"}, asked: 2},
		{name: "all_have_failed", routes: messages.Routes{Failed: map[string][]messages.Server{"dc2": two}}, is: dispatch.ErrUnavailable,
			text: []string{"(10.2.0.1:8300): the server is marked as failed in the WAN pool"}},
		{name: "one_is_leaving", routes: messages.Routes{Servers: map[string][]messages.Server{"dc2": two}}, asked: 2,
			answer: func(_ context.Context, address string, _ any) error {
				if address == "10.2.0.1:8300" {
					return messages.ErrLeaving
				}
				return nil
			}},
		{name: "a_server_reports_it_unreachable", client: true, asked: 1, is: dispatch.ErrUnavailable, text: []string{"far (x): gone"},
			routes: messages.Routes{Servers: map[string][]messages.Server{"dc1": {serverAt("dc1", "10.0.0.1:8300")}}},
			answer: func(context.Context, string, any) error {
				return wire.RemoteError("Remote DC has no server currently reachable: far (x): gone")
			}},
		{name: "a_server_reports_it_unknown", client: true, asked: 1, is: dispatch.ErrNoPath,
			routes: messages.Routes{Servers: map[string][]messages.Server{"dc1": {serverAt("dc1", "10.0.0.1:8300")}}},
			answer: func(context.Context, string, any) error { return wire.RemoteError("No path to datacenter") }},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCallingAgent(tt.client)
				c.routes.Publish(&tt.routes)
				if tt.answer != nil {
					c.answer = tt.answer
				}
				began := time.Now()
				err := c.put(t.Context(), "dc2")
				if !errors.Is(err, tt.is) || len(c.called) != tt.asked || time.Since(began) != 0 {
					t.Errorf("%v after %v and calls to %v; want %v", err, time.Since(began), c.called, tt.is)
				}
				for _, part := range tt.text {
					if !strings.Contains(err.Error(), part) {
						t.Errorf("the error %q lacks %q", err, part)
					}
				}
			})
		})
	}
}

// TestTimeShare checks that a silent server does not use up the time of the next one.
func TestTimeShare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCallingAgent(false)
		c.routes.Publish(&messages.Routes{Servers: map[string][]messages.Server{"dc2": {serverAt("dc2", "10.2.0.1:8300"), serverAt("dc2", "10.2.0.2:8300")}}})
		c.answer = func(ctx context.Context, address string, _ any) error {
			if address == "10.2.0.1:8300" {
				<-ctx.Done()
				return context.Cause(ctx)
			}
			return nil
		}
		ctx, cancel := context.WithTimeout(t.Context(), 4*time.Second)
		defer cancel()
		began := time.Now()
		if err := c.nodes(ctx, "dc2"); err != nil || time.Since(began) != 2*time.Second {
			t.Errorf("a read: %v after %v, want 2s", err, time.Since(began))
		}
	})
}

// TestSilentDatacenter has a datacenter whose link is down, so that each call takes long to fail. A
// request waits that long only once, and then lets the router probe the other servers.
func TestSilentDatacenter(t *testing.T) {
	const patience = 15 * time.Second // how long a connection waits for a server
	tests := []struct {
		name  string
		alive string // the server that answers
		err   string
		took  time.Duration
	}{
		{name: "all", err: "(10.2.0.1:8300): silent; s-10.2.0.2:8300 (10.2.0.2:8300): the server does not respond to pings; s-10.2.0.3:8300", took: patience + 3*time.Second},
		{name: "all_but_the_last", alive: "10.2.0.3:8300", took: patience + 3*time.Second},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCallingAgent(false, withRouter(t, tt.alive, false, 3*time.Second))
				var all []messages.Server
				for _, n := range []string{"1", "2", "3"} {
					all = append(all, serverAt("dc2", "10.2.0."+n+":8300"))
				}
				c.routes.Publish(&messages.Routes{Servers: map[string][]messages.Server{"dc2": all}})
				c.answer = func(ctx context.Context, address string, _ any) error {
					if address == tt.alive {
						return nil
					}
					select {
					case <-time.After(patience):
						return &dispatch.Unsent{Err: errors.New("silent")}
					case <-ctx.Done():
						return context.Cause(ctx)
					}
				}
				began := time.Now()
				err := c.put(t.Context(), "dc2")
				if took := time.Since(began); (err == nil) != (tt.err == "") || took != tt.took {
					t.Errorf("%v after %v, want %q after %v", err, took, tt.err, tt.took)
				}
				if err != nil && !strings.Contains(err.Error(), tt.err) {
					t.Errorf("the error %q lacks %q", err, tt.err)
				}
			})
		})
	}
}

// TestNoServers checks the error of a client agent without a server. It names the servers that
// have failed, or says how to join one.
func TestNoServers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCallingAgent(true)
		for want, routes := range map[string]*messages.Routes{
			"No known Consul servers: this agent has not found any; join one with `consul join ADDRESS` or -retry-join": {},
			"No known Consul servers: all have failed: s-10.0.0.1:8300 (10.0.0.1:8300)": {
				Failed: map[string][]messages.Server{"dc1": {serverAt("dc1", "10.0.0.1:8300")}},
			},
		} {
			c.routes.Publish(routes)
			if err := c.put(t.Context(), ""); !errors.Is(err, dispatch.ErrNoServers) || err.Error() != want {
				t.Errorf("%v\nwant %s", err, want)
			}
		}
	})
}

// TestStaleReadAfterAStart sends stale reads while there is no leader. A server that still replays
// its log cannot answer them, so it asks the other servers, and so does a client agent. If another
// agent has forwarded the read, the server only refuses it: that agent asks the others itself.
func TestStaleReadAfterAStart(t *testing.T) {
	starting := &messages.RaftStatus{State: messages.Follower, Replaying: func() bool { return true }}
	args := &wire.DCSpecificRequest{Datacenter: "dc1", QueryOptions: wire.QueryOptions{AllowStale: true}}
	for _, client := range []bool{false, true} {
		c := newCallingAgent(client)
		c.status.Publish(starting)
		c.routes.Publish(&messages.Routes{Servers: map[string][]messages.Server{"dc1": {
			serverAt("dc1", "10.0.0.1:8300"), serverAt("dc1", "10.0.0.2:8300"), serverAt("dc1", "10.0.0.3:8300"),
		}}})
		c.answer = func(_ context.Context, address string, _ any) error {
			if address == "10.0.0.3:8300" {
				return nil
			}
			return messages.ErrNoLeader
		}
		if err := dispatch.Read(t.Context(), c.inv.As(anonymous), endpoint.ListNodes, args, new(wire.IndexedNodes)); err != nil || len(c.called) != 3 {
			t.Errorf("client agent %v: %v, by %v, want the answer of the third", client, err, c.called)
		}
		c.called = nil
		if _, err := dispatch.ReadShared(t.Context(), c.inv.As(anonymous), endpoint.ListNodes, args, true); err != nil || len(c.called) != 3 {
			t.Errorf("client agent %v, shared: %v, by %v, want the answer of the third", client, err, c.called)
		}
	}
	c := newCallingAgent(false)
	c.status.Publish(starting)
	c.routes.Publish(&messages.Routes{Servers: map[string][]messages.Server{"dc1": {serverAt("dc1", "10.0.0.3:8300")}}})
	if err := c.inv.As(anonymous).InvokeForAgent(t.Context(), &endpoint.ListNodes, args, new(wire.IndexedNodes)); !errors.Is(err, messages.ErrNoLeader) || len(c.called) > 0 {
		t.Errorf("for another agent: %v, by %v, want %v", err, c.called, messages.ErrNoLeader)
	}
}

// TestUnreachableServers checks that the error of a client agent names the servers that it has
// called.
func TestUnreachableServers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCallingAgent(true)
		c.routes.Publish(&messages.Routes{Servers: map[string][]messages.Server{"dc1": {serverAt("dc1", "10.0.0.1:8300")}}})
		c.answer = func(context.Context, string, any) error {
			return &dispatch.Unsent{Err: errors.New("connection refused")}
		}
		err := c.put(t.Context(), "dc1")
		if !errors.Is(err, messages.ErrNoLeader) || err.Error() != "Cannot reach the servers: s-10.0.0.1:8300 (10.0.0.1:8300): connection refused" {
			t.Error(err)
		}
	})
}

// TestDatacenterInUpperCase sends requests for datacenters as people write them.
func TestDatacenterInUpperCase(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCallingAgent(false)
		c.status.Publish(&messages.RaftStatus{State: messages.Follower, LeaderAddr: "10.0.0.1:8300", LeaderID: "leader"})
		c.routes.Publish(&messages.Routes{Servers: map[string][]messages.Server{
			"dc1": {serverAt("dc1", "10.0.0.1:8300")}, "dc2": {serverAt("dc2", "10.2.0.1:8300")},
		}})
		for _, dc := range []string{"DC2", "DC1"} {
			if err := c.nodes(t.Context(), dc); err != nil {
				t.Errorf("%s: %v", dc, err)
			}
		}
		if want := []string{"10.2.0.1:8300", "10.0.0.1:8300"}; !slices.Equal(c.called, want) {
			t.Errorf("called %q, want %q", c.called, want)
		}
	})
}

// TestServerWithoutALeader calls a server that is partitioned from the others and knows no
// leader. The request then goes to the first server that knows one, if there is any.
func TestServerWithoutALeader(t *testing.T) {
	tests := []struct {
		name   string
		knows  string // the server that knows a leader
		err    error
		called []string
	}{
		{name: "the_last_knows_one", knows: "10.0.0.3:8300", called: []string{"10.0.0.1:8300", "10.0.0.3:8300"}},
		{name: "no_server_knows_one", err: messages.ErrNoLeader, called: []string{"10.0.0.1:8300"}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCallingAgent(true, withRouter(t, tt.knows, true, 0))
				var all []messages.Server
				for _, n := range []string{"1", "2", "3"} {
					all = append(all, serverAt("dc1", "10.0.0."+n+":8300"))
				}
				c.routes.Publish(&messages.Routes{Servers: map[string][]messages.Server{"dc1": all}})
				c.answer = func(_ context.Context, address string, _ any) error {
					if address != tt.knows {
						return messages.ErrNoLeader
					}
					return nil
				}
				if err := c.put(t.Context(), "dc1"); !errors.Is(err, tt.err) || !slices.Equal(c.called, tt.called) {
					t.Errorf("%v after %v, want %v after %v", err, c.called, tt.err, tt.called)
				}
			})
		})
	}
}

// TestOutnumberedServer checks that a server of the smaller of two peer sets executes no writes
// for other agents; see InvokeForAgent.
func TestOutnumberedServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t)
		s.lead()
		put := &wire.KVSRequest{Op: wire.KVSet, DirEnt: wire.DirEntry{Key: "k"}}
		s.autopilot.Publish(&wire.AutopilotState{})
		if err := s.inv.As(anonymous).InvokeForAgent(t.Context(), &endpoint.KVApply, put, new(bool)); err != nil {
			t.Errorf("in the only peer set: %v", err)
		}
		s.autopilot.Publish(&wire.AutopilotState{Outnumbered: true})
		if err := s.inv.As(anonymous).InvokeForAgent(t.Context(), &endpoint.KVApply, put, new(bool)); !errors.Is(err, messages.ErrNotLeader) {
			t.Errorf("in the smaller peer set: %v, want %v", err, messages.ErrNotLeader)
		}
		if err := s.inv.As(anonymous).InvokeForAgent(t.Context(), dispatch.StatusLeader, &wire.DCSpecificRequest{}, new(string)); err != nil {
			t.Errorf("a request for the leader: %v", err)
		}
		if err := s.put(t.Context(), "k", "v"); err != nil {
			t.Errorf("a write of its own client: %v", err)
		}
	})
}

// away returns a coordinate at this distance from the origin.
func away(seconds float64) *coordinate.Coordinate {
	c := coordinate.NewCoordinate(coordinate.DefaultConfig())
	c.Vec[0], c.Height = seconds, 0
	return c
}

func TestDatacenters(t *testing.T) {
	member := func(name, dc string, status messages.MemberStatus) messages.Member {
		return messages.Member{Name: name + "." + dc, Status: status, Tags: map[string]string{"dc": dc}}
	}
	c := newCallingAgent(false)
	coords := map[string]*coordinate.Coordinate{
		"me.dc1": away(0), "a.far": away(2), "a.near": away(0.1), "b.near": away(0.2), "c.near": away(9), "f.failed": away(1),
	}
	c.wan.Publish(&messages.PoolView{
		Local: "me.dc1", Coordinate: func(name string) *coordinate.Coordinate { return coords[name] },
		Members: []messages.Member{
			member("me", "dc1", messages.MemberAlive), member("a", "far", messages.MemberAlive), member("f", "failed", messages.MemberFailed),
			member("a", "near", messages.MemberAlive), member("b", "near", messages.MemberAlive), member("c", "near", messages.MemberAlive),
			member("z", "unknown", messages.MemberAlive), member("a", "another", messages.MemberAlive), member("g", "gone", messages.MemberLeft),
		},
	})
	var got []string
	err := dispatch.Do(t.Context(), c.inv.As(anonymous), dispatch.ListDatacenters, &wire.DatacentersRequest{}, &got)
	if want := []string{"dc1", "near", "failed", "far", "another", "unknown"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("datacenters %v, %v; want %v", got, err, want)
	}
	var maps []wire.DatacenterMap
	if err := dispatch.Do(t.Context(), c.inv.As(anonymous), dispatch.DatacenterMaps, &wire.EmptyReadRequest{}, &maps); err != nil || len(maps) != 6 {
		t.Fatalf("%v, %v", maps, err)
	}
	for _, m := range maps {
		want := map[string]int{"near": 3, "far": 1, "failed": 1, "dc1": 1}[m.Datacenter]
		if m.AreaID != "wan" || m.Coordinates == nil || len(m.Coordinates) != want || want == 1 && strings.Contains(m.Coordinates[0].Node, ".") {
			t.Errorf("%s has %v, want %d", m.Datacenter, m.Coordinates, want)
		}
	}
}

// TestNewTokenAtFollower has a follower that does not know a token yet. The leader answers the stale
// read, since it may know the token.
func TestNewTokenAtFollower(t *testing.T) {
	for _, known := range []bool{true, false} {
		store := state.NewStore()
		store.Advance(1)
		c := newCallingAgent(false, func(cfg *dispatch.Config) {
			cfg.View = store.View
			cfg.Rights = func(acl.Caller) acl.Rights {
				if known {
					return acl.Everything
				}
				return &acl.Unresolved{Err: wire.ErrACLNotFound}
			}
		})
		c.status.Publish(&messages.RaftStatus{State: messages.Follower, LeaderAddr: "10.0.0.1:8300", LeaderID: "leader"})
		args := &wire.DCSpecificRequest{QueryOptions: wire.QueryOptions{AllowStale: true}}
		err := dispatch.Read(t.Context(), c.inv.As(anonymous), endpoint.ListNodes, args, new(wire.IndexedNodes))
		if err != nil || (len(c.called) == 0) != known {
			t.Errorf("the token is known: %t; called %q, %v", known, c.called, err)
		}
	}
}

func TestRemovedServerIsDemoted(t *testing.T) {
	const removed, other = "10.0.0.1:8300", "10.0.0.2:8300"
	sys := actortest.System(t)
	router := actortest.NewProbe(t, sys, "router")
	c := newCallingAgent(true, func(cfg *dispatch.Config) { cfg.Failed = router.Address[messages.Router](sys) })
	c.routes.Publish(&messages.Routes{Servers: map[string][]messages.Server{"dc1": {serverAt("dc1", removed), serverAt("dc1", other)}}})
	c.answer = func(_ context.Context, address string, _ any) error {
		if address == removed {
			return wire.RemoteError("No cluster leader: node is not the leader and is not in the peer set")
		}
		return nil
	}
	if err := c.put(t.Context(), ""); err != nil || !slices.Equal(c.called, []string{removed, other}) {
		t.Errorf("the write went to %v: %v", c.called, err)
	}
	if got := actortest.Next[*messages.ServerFailed](t, router); got.Address != removed {
		t.Errorf("the router is told of %s, want %s", got.Address, removed)
	}
}
