package http

import (
	"context"
	"net/http"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// TestFollowerAsksLeaderAboutNewToken requests a leaf certificate from a follower that lacks the token.
func TestFollowerAsksLeaderAboutNewToken(t *testing.T) {
	s := newTestAgent(t)
	s.cfg.Facts.Connect = true
	var status messages.Published[messages.RaftStatus]
	status.Publish(&messages.RaftStatus{LeaderID: "leader", LeaderAddr: "127.0.0.2:8300"})
	questions := 0
	s.cfg.Invoker = dispatch.New(dispatch.Config{
		Datacenter: "dc1", View: s.fsm.View, Status: &status, ACL: endpoint.ACLSettings{Enabled: true},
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
	}).Address[messages.Certs](s.sys)
	a := s.api(t)
	for token, want := range map[string]struct{ status, questions int }{
		"new": {http.StatusOK, 2}, "old": {http.StatusForbidden, 0},
		"weak": {http.StatusForbidden, 2}, "invented": {http.StatusForbidden, 1}, "unchecked": {http.StatusForbidden, 1},
	} {
		questions = 0
		if got := call(a, "GET", "/v1/agent/connect/ca/leaf/web", "", "X-Consul-Token", token); got.Code != want.status || questions != want.questions {
			t.Errorf("token %q: %d %s after %d requests to the leader, want %+v", token, got.Code, got.Body, questions, want)
		}
	}
}

func TestLaggingFollowerConfirmsTokens(t *testing.T) {
	s := newTestAgent(t)
	s.cfg.Facts.Connect = true
	var raft messages.Published[messages.RaftStatus]
	raft.Publish(&messages.RaftStatus{LeaderID: "leader", LeaderAddr: "leader", Lagging: func() bool { return true }})
	store, calls := state.NewStore(), 0
	set := &wire.ACLTokenBatchSet{Tokens: []*wire.ACLToken{{AccessorID: "a", SecretID: "new"}}}
	if err := store.Update(1, time.Time{}, func(tx *state.Tx) error { return tx.ACLTokenSet(set) }); err != nil {
		t.Fatal(err)
	}
	s.cfg.Invoker = dispatch.New(dispatch.Config{
		Datacenter: "dc1", View: store.View, Status: &raft, ACL: endpoint.ACLSettings{Enabled: true},
		Rights: func(c acl.Caller) acl.Rights {
			if c == acl.Token("new") && calls == 0 {
				return &acl.Unresolved{Err: wire.ErrACLNotFound}
			}
			return &acl.Grant{Rights: acl.Everything, Changed: make([]<-chan struct{}, 1)}
		},
		Call: func(_ context.Context, _, _ string, args wire.Request, _ any) error {
			calls++
			return map[string]error{"deleted": wire.ErrACLNotFound}[args.TokenSecret()]
		},
	})
	a := s.api(t)
	for _, tt := range []struct {
		token, method, path, body string
		status, calls             int
	}{
		{"old", "GET", "self", "", http.StatusOK, 1},
		{"new", "GET", "self", "", http.StatusOK, 1},
		{"new", "GET", "services", "", http.StatusOK, 1},
		{"deleted", "GET", "version", "", http.StatusOK, 0},
		{"deleted", "GET", "self", "", http.StatusForbidden, 1},
		{"deleted", "GET", "services", "", http.StatusForbidden, 1},
		{"deleted", "GET", "connect/ca/leaf/web", "", http.StatusForbidden, 1},
		{"deleted", "PUT", "service/register", `{"Name": "web"}`, http.StatusForbidden, 1},
	} {
		calls = 0
		if got := call(a, tt.method, "/v1/agent/"+tt.path, tt.body, "X-Consul-Token", tt.token); got.Code != tt.status || calls != tt.calls {
			t.Errorf("%+v: %d %.100s after %d calls", tt, got.Code, got.Body, calls)
		}
	}
}
