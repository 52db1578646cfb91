package dispatch_test

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// TestNewTokenDuringElection sends a stale read to a server that may not have applied the token yet. It runs in virtual time.
func TestNewTokenDuringElection(t *testing.T) {
	const election = 100 * time.Millisecond
	leaderless := messages.RaftStatus{State: messages.Follower}
	follower := messages.RaftStatus{State: messages.Follower, LeaderID: "leader", LeaderAddr: "10.0.0.1:8300"}
	elected := messages.RaftStatus{State: messages.Leader, LeaderID: "self", LeaderAddr: "10.0.0.2:8300"}
	ready := elected
	ready.Ready = true
	for name, tt := range map[string]struct {
		before, after      messages.RaftStatus
		known, becomeKnown bool
		wait               time.Duration
		forwarded          int
		err                error
	}{
		"another_server_wins":       {before: leaderless, after: follower, wait: election, forwarded: 1},
		"this_server_catches_up":    {before: elected, after: ready, becomeKnown: true, wait: election},
		"invented_token":            {before: elected, after: ready, wait: election, err: wire.ErrACLNotFound},
		"invented_token_in_outage":  {before: leaderless, after: leaderless, wait: time.Second, err: wire.ErrACLNotFound},
		"invented_token_at_leader":  {before: ready, after: ready, err: wire.ErrACLNotFound},
		"known_token_does_not_wait": {before: leaderless, after: leaderless, known: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				store := state.NewStore()
				store.Advance(1)
				var known atomic.Bool
				known.Store(tt.known)
				c := newCallingAgent(false, func(cfg *dispatch.Config) {
					cfg.View, cfg.Hold = store.View, 7*time.Second
					cfg.Rights = func(acl.Caller) acl.Rights {
						if known.Load() {
							return acl.Everything
						}
						return &acl.Unresolved{Err: wire.ErrACLNotFound}
					}
				})
				tt.before.Replaced = make(chan struct{})
				c.status.Publish(&tt.before)
				defer time.AfterFunc(election, func() {
					known.Store(tt.becomeKnown)
					c.status.Publish(&tt.after)
					close(tt.before.Replaced)
				}).Stop()

				began, args := time.Now(), &wire.DCSpecificRequest{QueryOptions: wire.QueryOptions{AllowStale: true}}
				err := dispatch.Read(t.Context(), c.inv.As(anonymous), endpoint.ListNodes, args, new(wire.IndexedNodes))
				if wait := time.Since(began); !errors.Is(err, tt.err) || wait != tt.wait || len(c.called) != tt.forwarded {
					t.Errorf("%v after %v, with calls to %q", err, wait, c.called)
				}
			})
		})
	}
}
