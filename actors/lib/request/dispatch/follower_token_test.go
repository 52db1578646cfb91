package dispatch_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/aclresolver"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// TestConfirmToken uses a follower that has the token "old", and soon applies "new". It runs in virtual time.
func TestConfirmToken(t *testing.T) {
	for name, tt := range map[string]struct {
		token                      string
		lagging, leaderless, hangs bool
		response                   error
		calls                      int
		valid                      bool
	}{
		"current":                {token: "old", valid: true},
		"lagging":                {token: "old", lagging: true, calls: 1, valid: true},
		"deleted":                {token: "old", lagging: true, response: wire.RemoteError("ACL not found"), calls: 1},
		"no_leader":              {token: "old", lagging: true, leaderless: true, valid: true},
		"leader_hangs":           {token: "old", lagging: true, hangs: true, calls: 1, valid: true},
		"leader_has_no_acls":     {token: "old", lagging: true, response: fmt.Errorf("%w: %w", wire.ErrNoACLsYet, wire.ErrACLNotFound), calls: 1, valid: true},
		"recovery":               {token: "recovery", lagging: true, valid: true},
		"anonymous":              {lagging: true, valid: true},
		"new":                    {token: "new", calls: 1, valid: true},
		"new_during_election":    {token: "new", leaderless: true, valid: true},
		"unknown_without_leader": {token: "other", leaderless: true},
		"never_applied":          {token: "other", calls: 1},
		"invented":               {token: "other", response: wire.ErrACLNotFound, calls: 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				store := state.NewStore()
				apply := func(secret string) {
					set := &wire.ACLTokenBatchSet{Tokens: []*wire.ACLToken{{AccessorID: "of-" + secret, SecretID: secret}}}
					if err := store.Update(store.View().LastIndex()+1, time.Time{}, func(tx *state.Tx) error { return tx.ACLTokenSet(set) }); err != nil {
						t.Error(err)
					}
				}
				apply(wire.ACLTokenAnonymousSecret)
				apply("old")
				defer time.AfterFunc(100*time.Millisecond, func() { apply("new") }).Stop()
				tokens, status, calls := new(messages.Published[messages.AgentTokens]), new(messages.Published[messages.RaftStatus]), 0
				tokens.Publish(messages.NewAgentTokens(map[messages.TokenUse]string{messages.TokenForRecovery: "recovery"}))
				follower := &messages.RaftStatus{State: messages.Follower, Lagging: func() bool { return tt.lagging }}
				if !tt.leaderless {
					follower.LeaderID, follower.LeaderAddr = "leader", "leader"
				}
				status.Publish(follower)
				a := dispatch.New(dispatch.Config{
					View: store.View, Status: status, QueryConfig: messages.QueryConfig{Hold: 7 * time.Second}, ACL: endpoint.ACLSettings{Enabled: true},
					Rights: aclresolver.New(aclresolver.Config{Enabled: true, Server: true, Tokens: tokens, View: store.View}).Rights,
					Call: func(ctx context.Context, _, _ string, _ wire.Request, _ any) error {
						calls++
						if tt.hangs {
							<-ctx.Done()
							return ctx.Err()
						}
						return tt.response
					},
				}).As(acl.Token(tt.token))
				rights, deleted := a.ConfirmToken(t.Context(), a.Rights())
				if _, valid := rights.(*acl.Grant); valid != tt.valid || calls != tt.calls || deleted != (name == "deleted") {
					t.Errorf("%+v after %d calls, deleted: %t", rights, calls, deleted)
				}
			})
		})
	}
}
