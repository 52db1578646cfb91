package dispatch_test

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// TestStartingServerAwaitsItsToken runs a follower that receives the servers' token after a second.
func TestStartingServerAwaitsItsToken(t *testing.T) {
	for name, tt := range map[string]struct {
		acls   bool
		caller acl.Caller
		want   string
	}{"own": {true, acl.Agent("local"), "servers"}, "anonymous": {true, acl.Token(""), ""}, "without ACLs": {false, acl.Agent("local"), ""}} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			var sent []string
			c := newCallingAgent(false, func(cfg *dispatch.Config) {
				cfg.ACL.Enabled = tt.acls
				cfg.AgentSecret = func() string { return map[bool]string{true: "servers"}[time.Since(began) > time.Second] }
				cfg.Call = func(_ context.Context, _, _ string, args wire.Request, _ any) error {
					sent = append(sent, args.TokenSecret())
					return nil
				}
			})
			c.status.Publish(&messages.RaftStatus{State: messages.Follower, LeaderAddr: "10.0.0.1:8300"})
			err := dispatch.Write(t.Context(), c.inv.As(tt.caller), endpoint.Register, &wire.RegisterRequest{Node: "n"}, new(struct{}))
			if err != nil || !slices.Equal(sent, []string{tt.want}) {
				t.Errorf("%s: the leader got the tokens %q, want %q: %v", name, sent, tt.want, err)
			}
		})
	}
}
