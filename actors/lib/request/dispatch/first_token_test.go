package dispatch

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/aclresolver"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/secret"
	"github.com/actor-consul/consul/messages/wire"
)

// The leader stores its first token a second after the request has arrived.
func TestRequestWaitsForFirstToken(t *testing.T) {
	peers := func(n int) func() []messages.RaftServer {
		return func() []messages.RaftServer { return make([]messages.RaftServer, n) }
	}
	leader := &messages.RaftStatus{State: messages.Leader, Ready: true}
	full := func() error { return errors.New("the disk is full") }
	for name, tt := range map[string]struct {
		status        *messages.RaftStatus
		token, stored string
		want          error // ErrNoACLsYet shows that the request did not wait
	}{
		"leader":        {leader, "first", "first", nil},
		"only server":   {&messages.RaftStatus{Peers: peers(1)}, "first", "first", nil},
		"deleted token": {leader, "first", "other", wire.ErrACLNotFound},
		"other token":   {leader, "other", "first", wire.ErrNoACLsYet},
		"not joined":    {&messages.RaftStatus{Peers: peers(0)}, "first", "first", wire.ErrNoACLsYet},
		"no quorum":     {&messages.RaftStatus{Peers: peers(3)}, "first", "first", wire.ErrNoACLsYet},
		"follower":      {&messages.RaftStatus{Peers: peers(1), LeaderID: "a"}, "first", "first", wire.ErrNoACLsYet},
		"full disk":     {&messages.RaftStatus{Peers: peers(1), Unwritable: full}, "first", "first", wire.ErrNoACLsYet},
	} {
		synctest.Test(t, func(t *testing.T) {
			store, status := state.NewStore(), new(messages.Published[messages.RaftStatus])
			status.Publish(tt.status)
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
			if err := a.May(acl.AnyToken); !errors.Is(err, tt.want) {
				t.Errorf("%s: got %v, want %v", name, err, tt.want)
			}
		})
	}
}

func TestCancelledRequestStopsWaitingForFirstToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		status := new(messages.Published[messages.RaftStatus])
		status.Publish(&messages.RaftStatus{State: messages.Leader, Ready: true})
		store := state.NewStore()
		if err := store.Update(1, time.Time{}, func(*state.Tx) error { return nil }); err != nil {
			t.Fatal(err)
		}
		a := New(Config{
			View: store.View, Status: status, ACL: endpoint.ACLSettings{Enabled: true}, FirstTokens: []secret.Text{"first"},
			Rights: func(acl.Caller) acl.Rights { return &acl.Unresolved{Err: wire.ErrACLNotFound} },
		}).As(acl.Token("first"))
		ctx, cancel := context.WithCancel(t.Context())
		result := make(chan error, 1)
		go func() {
			args := &wire.ServiceSpecificRequest{ServiceName: "web", QueryOptions: wire.QueryOptions{AllowStale: true}}
			result <- Read(ctx, a, endpoint.HealthServiceNodes, args, new(wire.IndexedCheckServiceNodes))
		}()
		synctest.Wait()
		before := len(result)
		cancel()
		synctest.Wait()
		after := len(result)
		err := <-result
		if before != 0 || after != 1 || err == nil {
			t.Errorf("%d results before the cancellation and %d after it, with the error %v", before, after, err)
		}
	})
}
