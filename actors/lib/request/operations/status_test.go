package operations_test

import (
	"context"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/operations"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/statusrpc"
	"github.com/actor-consul/consul/messages/wire"
)

// statusClient returns a client agent that cannot resolve tokens, with servers that behave as their names say.
func statusClient(t *testing.T, names []string, changes ...func(*dispatch.Config)) dispatch.Access {
	sys := actortest.System(t)
	local := actortest.NewProbeFunc(t, sys, "status", func(ctx actor.Context) bool {
		if msg, ok := ctx.Message().(*statusrpc.TakeSnapshot); ok {
			msg.Answer(&statusrpc.Snapshot{Status: statusrpc.Status{Source: map[bool]string{false: "client", true: "excluded"}[msg.Excluded]}, Conditions: []statusrpc.NodeCondition{
				{Node: "other", Condition: statusrpc.Condition{Cause: condition.AgentFailed}},
			}})
		}
		return true
	})
	cfg := dispatch.Config{
		Datacenter: "dc1", Client: true, View: state.NewStore().View, Features: []any{&operations.Conditions{Actor: local.Address[messages.Status](sys)}},
		Routes: new(messages.Published[messages.Routes]), Status: new(messages.Published[messages.RaftStatus]),
		Rights: func(acl.Caller) acl.Rights { return &acl.Unresolved{Err: wire.ErrACLNotFound} },
	}
	var servers []messages.Server
	for i, name := range names {
		servers = append(servers, messages.Server{Name: name, Datacenter: "dc1", Addr: netip.AddrPortFrom(netip.IPv6Loopback(), uint16(i)), Consul: name == "consul"})
	}
	cfg.Routes.Publish(&messages.Routes{Servers: map[string][]messages.Server{"dc1": servers}})
	cfg.Call = func(ctx context.Context, address, method string, _ wire.Request, reply any) error {
		switch name := names[netip.MustParseAddrPort(address).Port()]; name {
		case "hung":
			<-ctx.Done()
			return ctx.Err()
		case "older":
			return wire.RemoteError("rpc: can't find method " + method)
		case "denies":
			return wire.ErrPermissionDenied
		case "consul":
			t.Errorf("%s was sent to Consul", method)
		case "leaderless":
			*reply.(*statusrpc.Status) = statusrpc.Status{Source: name, Servers: []statusrpc.Server{{Name: name}}}
		case "empty":
			time.Sleep(time.Millisecond)
			*reply.(*statusrpc.Status) = statusrpc.Status{Source: name}
		default:
			*reply.(*statusrpc.Status) = statusrpc.Status{Source: name, Leader: "leader", Servers: []statusrpc.Server{{Name: "voter"}}}
		}
		return nil
	}
	for _, change := range changes {
		change(&cfg)
	}
	return dispatch.New(cfg).As(acl.Token(""))
}

func TestStatusThroughClient(t *testing.T) {
	for servers, want := range map[string]string{ // the source, the hidden entries, the virtual time and the error
		"hung denies follower older consul leader": "leader 0 0s <nil>",
		"hung follower":        "follower 0 2s <nil>",
		"hung hung leaderless": "leaderless 0 300ms <nil>",
		"empty leaderless":     "leaderless 0 1ms <nil>",
		"denies empty":         "empty 0 1ms <nil>",
		"older denies":         " 0 0s Permission denied",
		"older consul":         " 0 0s ACL not found",
		"hung":                 "client 1 2s <nil>",
		"":                     "client 1 0s <nil>",
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			s, err := operations.Status(t.Context(), statusClient(t, strings.Fields(servers)), "")
			if got := fmt.Sprintf("%s %d %v %v", s.Source, s.Hidden, time.Since(began), err); got != want {
				t.Errorf("with %q: got %q, want %q", servers, got, want)
			}
		})
	}
}

// The agent has met Consul's servers in gossip, but cannot reach them to check a token.
func TestStatusWithUncheckedToken(t *testing.T) {
	s, err := operations.Status(t.Context(), statusClient(t, []string{"consul"}, func(cfg *dispatch.Config) {
		cfg.Rights = func(acl.Caller) acl.Rights { return &acl.Unresolved{Err: endpoint.ErrTokenUnchecked} }
	}), "")
	if err != nil || s.Source != "client" || s.Hidden != 1 {
		t.Errorf("got %+v and %v, want the agent's own status without the other node", s, err)
	}
}

func TestReportStatusToOlderServers(t *testing.T) {
	for servers, want := range map[string]statusrpc.Outcome{"consul": statusrpc.Unsupported, "consul older": statusrpc.Unsupported, "": statusrpc.Deferred} {
		receipt, err := operations.ReportStatus(t.Context(), statusClient(t, strings.Fields(servers)), &statusrpc.Report{Datacenter: "dc1"})
		if err != nil || receipt.Outcome != want {
			t.Errorf("with %q: got %+v and %v, want %v", servers, receipt, err, want)
		}
	}
}

func TestStatusOfServerWithoutTokens(t *testing.T) {
	for _, leader := range []string{"", "[::1]:0"} {
		s, err := operations.Status(t.Context(), statusClient(t, []string{"older"}, func(cfg *dispatch.Config) {
			cfg.Client = false
			cfg.Status.Publish(&messages.RaftStatus{LeaderAddr: leader, Replaying: func() bool { return true }})
		}), "")
		if outage := leader == ""; (err == nil) != outage || s.TokenUnchecked != outage || len(s.Problems) > 0 {
			t.Errorf("with the leader %q: got %+v and %v", leader, s, err)
		}
	}
}

// without denies one permission.
type without struct {
	denied acl.Right
}

func (w without) Allows(r acl.Right) bool { return r != w.denied }

func TestStatusHidesPeeringsAndRoutes(t *testing.T) {
	sys := actortest.System(t)
	local := actortest.NewProbeFunc(t, sys, "status", func(ctx actor.Context) bool {
		if msg, ok := ctx.Message().(*statusrpc.TakeSnapshot); ok {
			msg.Answer(&statusrpc.Snapshot{Conditions: []statusrpc.NodeCondition{
				{Condition: statusrpc.Condition{Cause: condition.PeeringFailing}}, {Condition: statusrpc.Condition{Cause: condition.RouteNotInEffect}},
			}})
		}
		return true
	})
	for want, rights := range map[statusrpc.Cause]acl.Rights{
		condition.RouteNotInEffect: without{denied: acl.PeeringRead}, condition.PeeringFailing: without{denied: acl.MeshRead},
		"": &acl.Unresolved{Err: wire.ErrACLNotFound},
	} {
		s, err := operations.Status(t.Context(), statusClient(t, nil, func(cfg *dispatch.Config) {
			cfg.Client, cfg.Features = false, []any{&operations.Conditions{Actor: local.Address[messages.Status](sys)}}
			cfg.Status.Publish(&messages.RaftStatus{Replaying: func() bool { return true }})
			cfg.Rights = func(acl.Caller) acl.Rights { return rights }
		}), "")
		var got statusrpc.Cause
		for _, p := range s.Problems {
			got += p.Cause
		}
		if err != nil || got != want || s.Health != statusrpc.Critical {
			t.Errorf("got %+v and %v, want only %q", s, err, want)
		}
	}
}

// TestLeaderlessServerChecksThePeerSet checks that a server counts as excluded only if a leader says so.
func TestLeaderlessServerChecksThePeerSet(t *testing.T) {
	for _, tt := range []struct{ self, servers, want string }{
		{"removed", "leaderless leader", "excluded"},
		{"voter", "leaderless leader", "client"},
		{"removed", "leaderless follower denies hung consul", "client"},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, err := operations.Status(t.Context(), statusClient(t, strings.Fields(tt.servers), func(cfg *dispatch.Config) {
				cfg.Client, cfg.ACL.NodeName, cfg.Rights = false, tt.self, nil
				cfg.Status.Publish(&messages.RaftStatus{})
			}), "")
			if err != nil || s.Source != tt.want {
				t.Errorf("%+v: got %q and %v", tt, s.Source, err)
			}
		})
	}
}

// TestLeaderPollsForTheStatus also checks that the status does not wait for a poll that never finishes.
func TestLeaderPollsForTheStatus(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sys, polled := actortest.System(t), make(chan struct{}, 1)
		autopilot := actortest.NewProbeFunc(t, sys, "autopilot", func(ctx actor.Context) bool {
			if _, ok := ctx.Message().(*messages.CheckServers); ok {
				polled <- struct{}{}
			}
			return true
		})
		leader := statusClient(t, nil, func(cfg *dispatch.Config) {
			cfg.Client, cfg.Rights, cfg.AutopilotActor = false, nil, autopilot.Address[messages.Autopilot](sys)
			cfg.Status.Publish(&messages.RaftStatus{State: messages.Leader, LeaderAddr: "self"})
		})
		_, err := operations.Status(t.Context(), leader, "")
		if err != nil || len(polled) != 1 {
			t.Errorf("got %v after %d polls", err, len(polled))
		}
	})
}
