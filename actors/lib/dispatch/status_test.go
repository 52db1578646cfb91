package dispatch_test

import (
	"context"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/actor-consul/consul/actors/lib/acl"
	"github.com/actor-consul/consul/actors/lib/actortest"
	"github.com/actor-consul/consul/actors/lib/condition"
	"github.com/actor-consul/consul/actors/lib/dispatch"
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
			msg.Answer(&statusrpc.Snapshot{Status: statusrpc.Status{Source: "client"}, Conditions: []statusrpc.NodeCondition{
				{Node: "other", Condition: statusrpc.Condition{Cause: condition.AgentFailed}},
			}})
		}
		return true
	})
	cfg := dispatch.Config{
		Datacenter: "dc1", Client: true, View: state.NewStore().View, StatusActor: local.Address(sys),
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
			*reply.(*statusrpc.Status) = statusrpc.Status{Source: name, Leader: "leader"}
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
			s, err := statusClient(t, strings.Fields(servers)).Status(t.Context(), "")
			if got := fmt.Sprintf("%s %d %v %v", s.Source, s.Hidden, time.Since(began), err); got != want {
				t.Errorf("with %q: got %q, want %q", servers, got, want)
			}
		})
	}
}

func TestReportStatusToOlderServers(t *testing.T) {
	for servers, want := range map[string]statusrpc.Outcome{"consul": statusrpc.Unsupported, "consul older": statusrpc.Unsupported, "": statusrpc.Deferred} {
		receipt, err := statusClient(t, strings.Fields(servers)).ReportStatus(t.Context(), &statusrpc.Report{Datacenter: "dc1"})
		if err != nil || receipt.Outcome != want {
			t.Errorf("with %q: got %+v and %v, want %v", servers, receipt, err, want)
		}
	}
}

func TestStatusOfServerWithoutTokens(t *testing.T) {
	for _, leader := range []string{"", "[::1]:0"} {
		s, err := statusClient(t, []string{"older"}, func(cfg *dispatch.Config) {
			cfg.Client = false
			cfg.Status.Publish(&messages.RaftStatus{LeaderAddr: leader, Replaying: func() bool { return true }})
		}).Status(t.Context(), "")
		if outage := leader == ""; (err == nil) != outage || s.TokenUnchecked != outage || len(s.Problems) > 0 {
			t.Errorf("with the leader %q: got %+v and %v", leader, s, err)
		}
	}
}
