package http

import (
	"context"
	"net/http"
	"testing"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/actor-consul/consul/actors/lib/acl"
	"github.com/actor-consul/consul/actors/lib/actortest"
	"github.com/actor-consul/consul/actors/lib/dispatch"
	"github.com/actor-consul/consul/actors/lib/endpoint"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// TestFollowerAsksLeaderAboutNewToken requests a leaf certificate from a follower that lacks the token.
func TestFollowerAsksLeaderAboutNewToken(t *testing.T) {
	s := newTestAgent(t)
	s.cfg.Facts.Connect = true
	var status messages.Published[messages.RaftStatus]
	status.Publish(&messages.RaftStatus{LeaderAddr: "127.0.0.2:8300"})
	questions := 0
	s.cfg.Invoker = dispatch.New(dispatch.Config{
		Datacenter: "dc1", View: s.fsm.View, Status: &status,
		Rights: func(c acl.Caller) acl.Rights {
			if c == acl.Token("old") {
				return &acl.Grant{Rights: acl.OnlyOpen}
			}
			return &acl.Unresolved{Err: wire.ErrACLNotFound}
		},
		Call: func(_ context.Context, _, method string, args wire.Request, reply any) error {
			if method != endpoint.ACLAuthorize.Name() {
				return nil
			}
			questions++
			*reply.(*[]wire.ACLAuthorizationResponse) = []wire.ACLAuthorizationResponse{{Allow: args.TokenSecret() != "weak"}}
			return map[string]error{"invented": wire.ErrACLNotFound, "unchecked": wire.ErrACLDisabled}[args.TokenSecret()]
		},
	})
	s.cfg.Certs = actortest.NewProbeFunc(t, s.sys, "leaves", func(ctx actor.Context) bool {
		request, ok := ctx.Message().(*messages.GetLeaf)
		if ok {
			request.Answer(messages.Leaf{Cert: new(wire.IssuedCert)})
		}
		return ok
	}).Address(s.sys)
	a := s.api(t)
	for token, want := range map[string]struct{ status, questions int }{
		"new": {http.StatusOK, 1}, "old": {http.StatusForbidden, 0},
		"weak": {http.StatusForbidden, 1}, "invented": {http.StatusForbidden, 1}, "unchecked": {http.StatusForbidden, 1},
	} {
		questions = 0
		if got := call(a, "GET", "/v1/agent/connect/ca/leaf/web", "", "X-Consul-Token", token); got.Code != want.status || questions != want.questions {
			t.Errorf("token %q: %d %s after %d requests to the leader, want %+v", token, got.Code, got.Body, questions, want)
		}
	}
}
