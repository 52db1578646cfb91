package dispatch_test

import (
	"context"
	"errors"
	"net/netip"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/operations"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// scriptedServer is an Invoker of a server. A probe takes the place of its raft actor and records
// the requests, and the test publishes the state of its autopilot.
type scriptedServer struct {
	inv       *dispatch.Invoker
	cfg       dispatch.Config
	status    messages.Published[messages.RaftStatus]
	routes    messages.Published[messages.Routes]
	autopilot messages.Published[wire.AutopilotState]
	asked     []string // the requests to raft, and the calls to other servers
	refusal   error    // the error of raft
}

func newScriptedServer(t *testing.T) *scriptedServer {
	c := &scriptedServer{}
	sys := actortest.System(t)
	raft := actortest.NewProbeFunc(t, sys, "raft", func(ctx actor.Context) bool {
		switch msg := ctx.Message().(type) {
		case *messages.GetRaftConfiguration:
			msg.Answer(messages.RaftConfiguration{Index: 7, Servers: []messages.RaftServer{
				{ID: "a", Address: "10.0.0.1:8300", Voter: true},
				{ID: "b", Address: "10.0.0.2:8300", Voter: true},
				{ID: "c", Address: "10.0.0.3:8300", Voter: true},
				{ID: "d", Address: "10.0.0.4:8300"},
			}})
		case *messages.RemovePeer:
			c.asked = append(c.asked, "remove "+msg.ID)
			msg.Settle(messages.Unit{}, c.refusal)
		case *messages.TransferLeadership:
			c.asked = append(c.asked, "transfer to "+msg.ID+" "+msg.Address)
			msg.Settle(messages.Unit{}, c.refusal)
		}
		return true
	})
	c.cfg = dispatch.Config{
		Features:   operations.WithoutActors(),
		Datacenter: "dc1", View: state.NewStore().View, Status: &c.status, Routes: &c.routes, Raft: raft.Address[messages.Raft](sys), Autopilot: &c.autopilot,
	}
	c.inv = dispatch.New(c.cfg)
	return c
}

// lead makes this server, "a", the leader of the servers a to d. healthy has the letters of the
// healthy ones.
func (c *scriptedServer) lead(healthy string) {
	c.status.Publish(&messages.RaftStatus{State: messages.Leader, LeaderID: "a", LeaderAddr: "10.0.0.1:8300"})
	s := &wire.AutopilotState{Healthy: healthy == "abcd", FailureTolerance: 1, Leader: "a", Voters: []string{"a", "b", "c"}, Servers: map[string]*wire.AutopilotServerState{}}
	for i, id := range []string{"a", "b", "c", "d"} {
		one := &wire.AutopilotServerState{
			Server: wire.AutopilotServer{ID: id, Name: "s" + id, Address: "10.0.0." + string(rune('1'+i)) + ":8300", NodeStatus: "alive", Version: "1.19.2", RaftVersion: 3},
			State:  wire.RaftVoter,
			Stats:  wire.AutopilotServerStats{LastIndex: uint64(100 + i)},
			Health: wire.AutopilotServerHealth{Healthy: strings.Contains(healthy, id)},
		}
		s.Servers[id] = one
	}
	s.Servers["a"].State, s.Servers["d"].State = wire.RaftLeader, wire.RaftNonVoter
	c.autopilot.Publish(s)
}

// follow makes this server a follower of the server b, which call stands for.
func (c *scriptedServer) follow(call func(method string, args wire.Request, reply any) error) {
	c.status.Publish(&messages.RaftStatus{State: messages.Follower, LeaderID: "b", LeaderAddr: "10.0.0.2:8300"})
	c.autopilot.Publish(nil)
	c.cfg.Call = func(_ context.Context, address, method string, args wire.Request, reply any) error {
		c.asked = append(c.asked, method+" of "+address)
		return call(method, args, reply)
	}
	c.inv = dispatch.New(c.cfg)
}

func TestRemovePeer(t *testing.T) {
	tests := []struct {
		name    string
		byID    string
		byAddr  string
		refusal error
		asked   string
		err     string
	}{
		{name: "by_id", byID: "b", asked: "remove b"},
		{name: "by_address", byAddr: "10.0.0.3:8300", asked: "remove c"},
		{name: "without_a_vote", byID: "d", asked: "remove d"},
		{name: "unknown_id", byID: "x", err: `id "x" was not found in the Raft configuration`},
		{name: "unknown_address", byAddr: "10.0.0.9:8300", err: `address "10.0.0.9:8300" was not found in the Raft configuration`},
		{name: "no_id", err: `id "" was not found in the Raft configuration`},
		{name: "raft_refuses", byID: "b", refusal: errors.New("no"), asked: "remove b", err: "no"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newScriptedServer(t)
				c.lead("abcd")
				c.refusal = tt.refusal
				method := dispatch.RaftRemovePeerByID
				if tt.byAddr != "" {
					method = dispatch.RaftRemovePeerByAddress
				}
				err := dispatch.Do(t.Context(), c.inv.As(anonymous), method, &wire.RaftRemovePeerRequest{ID: tt.byID, Address: tt.byAddr}, new(struct{}))
				if text(err) != tt.err || strings.Join(c.asked, ", ") != tt.asked {
					t.Errorf("err = %v, raft was asked to %q; want %q, %q", err, c.asked, tt.err, tt.asked)
				}
			})
		})
	}
}

func text(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

func TestTransferLeader(t *testing.T) {
	tests := []struct {
		name, id, asked, err string
	}{
		{name: "to_any_server", asked: "transfer to  "},
		{name: "to_one_server", id: "c", asked: "transfer to c 10.0.0.3:8300"},
		{name: "to_an_unknown_server", id: "x", err: "Could not find address for server id x"},
		{name: "to_a_server_without_a_vote", id: "d", err: "server d (10.0.0.4:8300) is a non-voter and cannot become leader"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newScriptedServer(t)
				c.lead("abcd")
				err := dispatch.Do(t.Context(), c.inv.As(anonymous), dispatch.TransferLeader, &wire.TransferLeaderRequest{ID: tt.id}, new(struct{}))
				if text(err) != tt.err || strings.Join(c.asked, ", ") != tt.asked {
					t.Errorf("err = %v, raft was asked to %q; want %q, %q", err, c.asked, tt.err, tt.asked)
				}
			})
		})
	}
}

func TestAutopilotState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newScriptedServer(t)
		c.lead("abd")
		var got wire.AutopilotState
		if err := dispatch.Do(t.Context(), c.inv.As(anonymous), dispatch.AutopilotState, &wire.DCSpecificRequest{}, &got); err != nil || !reflect.DeepEqual(&got, c.autopilot.Load()) {
			t.Errorf("the state is %+v, %v", got, err)
		}
		var health wire.AutopilotHealthReply
		if err := dispatch.Do(t.Context(), c.inv.As(anonymous), dispatch.ServerHealth, &wire.DCSpecificRequest{}, &health); err != nil {
			t.Fatal(err)
		}
		if health.Healthy || health.FailureTolerance != 1 || len(health.Servers) != 4 {
			t.Errorf("the health is %+v", health)
		}
		want := wire.AutopilotHealth{ID: "a", Name: "sa", Address: "10.0.0.1:8300", SerfStatus: 1, Version: "1.19.2", Leader: true, LastIndex: 100, Healthy: true, Voter: true}
		if health.Servers[0] != want || health.Servers[2].Healthy || health.Servers[3].Voter {
			t.Errorf("the servers are %+v", health.Servers)
		}
	})
}

// TestAutopilotStateIsHeld checks that a request waits until a new leader has published the
// state.
func TestAutopilotStateIsHeld(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newScriptedServer(t)
		c.status.Publish(&messages.RaftStatus{State: messages.Leader, LeaderID: "a"})
		time.AfterFunc(time.Second, func() { c.lead("abcd") })
		var got wire.AutopilotState
		if err := dispatch.Do(t.Context(), c.inv.As(anonymous), dispatch.AutopilotState, &wire.DCSpecificRequest{}, &got); err != nil || got.Leader != "a" {
			t.Errorf("the state is %+v, %v", got, err)
		}
	})
}

func TestAutopilotDoesNotRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newScriptedServer(t)
		c.lead("abcd")
		c.cfg.Autopilot = nil
		err := dispatch.Do(t.Context(), dispatch.New(c.cfg).As(anonymous), dispatch.AutopilotState, &wire.DCSpecificRequest{}, new(wire.AutopilotState))
		if text(err) != "autopilot is not running on this server" {
			t.Errorf("err = %v", err)
		}
	})
}

func TestRaftConfiguration(t *testing.T) {
	tests := []struct {
		name  string
		state func(*scriptedServer)
		want  []string // a line for each server
	}{
		{name: "of_the_leader", state: func(c *scriptedServer) { c.lead("abcd") }, want: []string{
			"a sa 3 leader 100", "b sb 3 101", "c sc 3 102", "d sd 3 103",
		}},
		{name: "without_a_leader", state: func(c *scriptedServer) {
			c.status.Publish(&messages.RaftStatus{State: messages.Follower})
			c.routes.Publish(&messages.Routes{Servers: map[string][]messages.Server{"dc1": {
				{ID: "b", Name: "sb", RaftVsn: 3, Addr: netip.MustParseAddrPort("10.0.0.2:8300")},
			}}})
		}, want: []string{
			"a (unknown) unknown 0", "b sb 3 0", "c (unknown) unknown 0", "d (unknown) unknown 0",
		}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newScriptedServer(t)
				tt.state(c)
				var got wire.RaftConfigurationResponse
				if err := dispatch.Do(t.Context(), c.inv.As(anonymous), dispatch.RaftGetConfiguration, &wire.DCSpecificRequest{}, &got); err != nil {
					t.Fatal(err)
				}
				var lines []string
				for _, s := range got.Servers {
					line := s.ID + " " + s.Node + " " + s.ProtocolVersion
					if s.Leader {
						line += " leader"
					}
					lines = append(lines, line+" "+strconv.FormatUint(s.LastIndex, 10))
				}
				if !reflect.DeepEqual(lines, tt.want) || got.Index != 7 {
					t.Errorf("the peer set %d is %q, want %q", got.Index, lines, tt.want)
				}
			})
		})
	}
}

func TestRaftConfigurationDuringElection(t *testing.T) {
	for name, tt := range map[string]struct {
		election    time.Duration
		stale, want bool
	}{
		"transfer": {election: 100 * time.Millisecond, want: true},
		"stale":    {election: 100 * time.Millisecond, stale: true},
		"outage":   {election: 5 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newScriptedServer(t)
				replaced := make(chan struct{})
				c.status.Publish(&messages.RaftStatus{State: messages.Candidate, Replaced: replaced})
				defer time.AfterFunc(tt.election, func() { c.lead("abcd"); close(replaced) }).Stop()
				args := &wire.DCSpecificRequest{QueryOptions: wire.QueryOptions{AllowStale: tt.stale}}
				var got wire.RaftConfigurationResponse
				if err := dispatch.Do(t.Context(), c.inv.As(anonymous), dispatch.RaftGetConfiguration, args, &got); err != nil {
					t.Fatal(err)
				}
				if leads := got.Servers[0].Leader; leads != tt.want {
					t.Errorf("the response names the new leader: %t, want %t", leads, tt.want)
				}
			})
		})
	}
}

var leaderOperations = slices.DeleteFunc(slices.Clone(operations.All), func(m endpoint.Method) bool { return m.Declared().Has(endpoint.AnyServer) })

// TestOperationsAreForwarded checks that a follower forwards every operation to the leader.
func TestOperationsAreForwarded(t *testing.T) {
	for _, op := range leaderOperations {
		t.Run(op.Name(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newScriptedServer(t)
				c.follow(func(string, wire.Request, any) error { return nil })
				if err := c.inv.As(anonymous).Invoke(t.Context(), op, op.NewArgs(), op.NewReply()); err != nil {
					t.Fatal(err)
				}
				if want := op.Name() + " of 10.0.0.2:8300"; strings.Join(c.asked, ", ") != want {
					t.Errorf("asked: %q, want %q", c.asked, want)
				}
			})
		})
	}
}

// TestOperationsCheckTypes checks that an operation refuses arguments and replies of other types
// than those that it makes.
func TestOperationsCheckTypes(t *testing.T) {
	for _, op := range leaderOperations {
		t.Run(op.Name(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newScriptedServer(t)
				c.lead("abcd")
				if err := c.inv.As(anonymous).Invoke(t.Context(), op, &wire.EmptyReadRequest{}, op.NewReply()); err == nil || !strings.Contains(err.Error(), "arguments are a *wire.EmptyReadRequest") {
					t.Errorf("with other arguments: %v", err)
				}
				if err := c.inv.As(anonymous).Invoke(t.Context(), op, op.NewArgs(), new(int)); err == nil || !strings.Contains(err.Error(), "reply is a *int") {
					t.Errorf("with another reply: %v", err)
				}
			})
		})
	}
}
