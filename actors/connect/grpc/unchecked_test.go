package grpc

import (
	"context"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

func TestUncheckedTokenIsUnavailable(t *testing.T) {
	for cause, want := range map[wire.RemoteError]codes.Code{
		"Permission denied: token with AccessorID 'primary-dc-down' cannot be checked": codes.Unavailable,
		"ACL not found": codes.Unauthenticated,
	} {
		a := dispatch.New(dispatch.Config{Rights: func(acl.Caller) acl.Rights { return &acl.Unresolved{Err: cause} }}).As(acl.Token("t"))
		for _, err := range []error{needsToken(a), requireValidToken(a)} {
			if status.Code(err) != want {
				t.Errorf("%v, want %v", err, want)
			}
		}
		if isTransient(cause) {
			t.Errorf("a stream stays open after %q", cause)
		}
	}
}

func TestLaggingFollowerConfirmsTokens(t *testing.T) {
	var raft messages.Published[messages.RaftStatus]
	raft.Publish(&messages.RaftStatus{LeaderAddr: "leader", Lagging: func() bool { return true }})
	store, calls := state.NewStore(), 0
	set := &wire.ACLTokenBatchSet{Tokens: []*wire.ACLToken{{AccessorID: "a", SecretID: "new"}}}
	if err := store.Update(1, time.Time{}, func(tx *state.Tx) error { return tx.ACLTokenSet(set) }); err != nil {
		t.Fatal(err)
	}
	inv := dispatch.New(dispatch.Config{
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
	for token, want := range map[string]codes.Code{"old": codes.OK, "new": codes.OK, "deleted": codes.Unauthenticated} {
		calls = 0
		err := policy{checkToken: needsToken}.checkConfirmedToken(t.Context(), inv.As(acl.Token(token)))
		if status.Code(err) != want || calls != 1 {
			t.Errorf("token %q: %v after %d calls", token, err, calls)
		}
	}
}
