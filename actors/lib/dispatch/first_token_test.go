package dispatch

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/acl"
	"github.com/actor-consul/consul/actors/lib/aclresolver"
	"github.com/actor-consul/consul/actors/lib/endpoint"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/lib/secret"
	"github.com/actor-consul/consul/messages/wire"
)

// The leader stores its first token a second after the request has arrived.
func TestRequestWaitsForFirstToken(t *testing.T) {
	needsToken := &Operation[wire.DCSpecificRequest, struct{}]{
		Method: "Test.NeedsToken",
		Run: func(_ context.Context, a Access, _ *wire.DCSpecificRequest, _ *struct{}) error {
			if u, ok := a.Rights().(*acl.Unresolved); ok {
				return u.Err
			}
			return nil
		},
	}
	for name, tt := range map[string]struct {
		token, stored string
		want          error
	}{
		"first":   {"first", "first", nil},
		"other":   {"other", "first", wire.ErrNoACLsYet},
		"deleted": {"first", "other", wire.ErrACLNotFound},
	} {
		synctest.Test(t, func(t *testing.T) {
			store, status := state.NewStore(), new(messages.Published[messages.RaftStatus])
			status.Publish(&messages.RaftStatus{State: messages.Leader, Ready: true})
			defer time.AfterFunc(time.Second, func() {
				bootstrap := &wire.ACLTokenBootstrap{Token: wire.ACLToken{AccessorID: "accessor", SecretID: tt.stored}}
				if err := store.Update(1, time.Time{}, func(tx *state.Tx) error { return tx.ACLBootstrap(bootstrap) }); err != nil {
					t.Error(err)
				}
			}).Stop()
			tokens := new(messages.Published[messages.AgentTokens])
			tokens.Publish(messages.NewAgentTokens(nil))
			a := New(Config{
				View: store.View, Status: status, ACL: endpoint.ACLSettings{Enabled: true}, FirstTokens: []secret.Text{"first"},
				Rights: aclresolver.New(aclresolver.Config{Enabled: true, Server: true, Tokens: tokens, View: store.View}).Rights,
			}).As(acl.Token(tt.token))
			r := &invocation{Access: a, method: needsToken, args: new(wire.DCSpecificRequest), reply: new(struct{})}
			if err := r.dispatch(t.Context()); !errors.Is(err, tt.want) {
				t.Errorf("%s: got %v, want %v", name, err, tt.want)
			}
		})
	}
}
