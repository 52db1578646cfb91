package dispatch_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/statusrpc"
)

func TestRequestsNameTheirBlocker(t *testing.T) {
	type own = []statusrpc.Condition
	refused, dropped := &dispatch.Unsent{Err: errors.New("refused")}, errors.New("dropped")
	blocked := own{{Cause: condition.ServersUnreachable, Detail: "no response"}}
	for name, tt := range map[string]struct {
		own          own
		response     error
		server, held bool
		noRouter     bool
		want         string
	}{
		"dropped":              {own: blocked, response: dropped, want: "no response); run `consul status`"},
		"fault_is_gone":        {own: blocked, want: "<nil>"},
		"router_is_restarting": {own: blocked, noRouter: true, want: "<nil>"},
		"root_cause": {
			own:      own{{Cause: condition.AgentTokenDenied, Detail: "ACL not found"}, {Cause: condition.NoCertificate}},
			response: refused, want: "Cannot reach the servers: this agent reports agent-token-denied",
		},
		"other_agent":        {own: own{{Cause: condition.GossipKeyMismatch, Peer: "p"}}, response: refused, held: true, want: "refused"},
		"starting_server":    {own: blocked, response: messages.ErrNotLeader, held: true, want: "No cluster leader"},
		"blocked_server":     {own: blocked, response: refused, server: true, want: "servers-unreachable"},
		"unreachable_leader": {response: refused, server: true, held: true, want: "Cannot reach the leader: refused"},
	} {
		synctest.Test(t, func(t *testing.T) {
			responds := "10.0.0.1:8300"
			if errors.Is(tt.response, dropped) || errors.Is(tt.response, refused) {
				responds = ""
			}
			c := newCallingAgent(!tt.server, func(cfg *dispatch.Config) {
				if !tt.noRouter {
					withRouter(t, responds, false, 0)(cfg)
				}
				cfg.Conditions = new(messages.Published[own])
				cfg.Conditions.Publish(&tt.own)
			})
			c.status.Publish(&messages.RaftStatus{LeaderAddr: "10.0.0.1:8300"})
			c.routes.Publish(&messages.Routes{Servers: map[string][]messages.Server{"dc1": {serverAt("dc1", "10.0.0.1:8300")}}})
			c.answer = func(context.Context, string, any) error { return tt.response }
			began := time.Now()
			got := fmt.Sprint(c.put(t.Context(), "dc1"))
			if took := time.Since(began); !strings.Contains(got, tt.want) || strings.Contains(got, "ACL not found") || (took > time.Second) != tt.held {
				t.Errorf("%s: %s after %v, want %s", name, got, took, tt.want)
			}
		})
	}
}

// TestOutdatedBlockerDoesNotFailRequests loses the leader just after a partition has healed, while the server still reports the partition.
func TestOutdatedBlockerDoesNotFailRequests(t *testing.T) {
	for outage, want := range map[time.Duration]string{time.Second: "<nil>", time.Hour: "servers-unreachable"} {
		synctest.Test(t, func(t *testing.T) {
			c := newCallingAgent(false, func(cfg *dispatch.Config) {
				cfg.Conditions = new(messages.Published[[]statusrpc.Condition])
				cfg.Conditions.Publish(&[]statusrpc.Condition{{Cause: condition.ServersUnreachable}})
			})
			c.status.Publish(&messages.RaftStatus{LeaderAddr: "10.0.0.1:8300"})
			var until time.Time
			c.answer = func(context.Context, string, any) error {
				if time.Now().Before(until) {
					return &dispatch.Unsent{Err: errors.New("refused")}
				}
				return nil
			}
			if err := c.put(t.Context(), "dc1"); err != nil {
				t.Fatal(err)
			}
			until = time.Now().Add(outage)
			if got := fmt.Sprint(c.put(t.Context(), "dc1")); !strings.Contains(got, want) {
				t.Errorf("without a leader for %v: %s, want %s", outage, got, want)
			}
		})
	}
}
