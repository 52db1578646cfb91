package aclresolver

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// outage is a client agent whose server knows one token. The server responds after delay, with err if that is set.
type outage struct {
	*Resolver
	server messages.Published[serverBehavior]
	pings  atomic.Int32
}

type serverBehavior struct {
	delay time.Duration
	err   error
	pongs bool // another server responds to pings
}

var (
	serverHangs   = &serverBehavior{delay: readTimeout, err: context.DeadlineExceeded}
	leaderHangs   = &serverBehavior{delay: readTimeout, err: context.DeadlineExceeded, pongs: true}
	serverRefuses = &serverBehavior{err: errors.New("connection refused")}
)

func newOutage(downPolicy string, expires *time.Time) *outage {
	o := new(outage)
	o.server.Publish(new(serverBehavior))
	policies := []*wire.ACLPolicy{{Name: "a", Rules: `key "k" { policy = "read" }`}, {Name: "b", Rules: `key "l" { policy = "read" }`}}
	read := func(context.Context, *wire.ACLTokenGetRequest) (*wire.ACLTokenResponse, error) {
		server := o.server.Load()
		time.Sleep(server.delay)
		slices.Reverse(policies) // their order is unspecified
		return &wire.ACLTokenResponse{
			Token: &wire.ACLToken{AccessorID: "a", ExpirationTime: expires}, ACLExpandedToken: wire.ACLExpandedToken{ExpandedPolicies: policies},
		}, server.err
	}
	o.Resolver = New(Config{
		Enabled: true, Tokens: new(messages.Published[messages.AgentTokens]), Remote: &Remote{DownPolicy: downPolicy, TTL: 30 * time.Second, Read: read},
	})
	o.cfg.Remote.Responds = func(ctx context.Context, _ string) bool {
		o.pings.Add(1)
		if !o.server.Load().pongs {
			<-ctx.Done()
		}
		return ctx.Err() == nil
	}
	return o
}

func (o *outage) accepts() bool { return o.Rights(acl.Token("s")).Allows(acl.KeyRead("k")) }

func (o *outage) rejects() bool {
	u, ok := o.Rights(acl.Token("s")).(*acl.Unresolved)
	return ok && errors.Is(u.Err, wire.ErrACLNotFound)
}

func TestTokenExpiresDuringOutage(t *testing.T) {
	for _, policy := range []string{"allow", "deny", "extend-cache", "async-cache"} {
		synctest.Test(t, func(t *testing.T) {
			expiring, lasting := newOutage(policy, new(time.Now().Add(10*time.Second))), newOutage(policy, new(time.Time))
			for _, o := range []*outage{expiring, lasting} {
				o.accepts()
				o.server.Publish(serverRefuses)
			}
			for _, expired := range []bool{false, true, true, true, true} {
				time.Sleep(9 * time.Second)
				if expiring.rejects() != expired || lasting.rejects() {
					t.Errorf("%s: expired %t, rejected %t; without an expiration time %t", policy, expired, expiring.rejects(), lasting.rejects())
				}
			}
		})
	}
}

func TestDeletedTokenStaysRejectedDuringOutage(t *testing.T) {
	for _, policy := range []string{"allow", "deny", "extend-cache", "async-cache"} {
		synctest.Test(t, func(t *testing.T) {
			o := newOutage(policy, nil)
			o.accepts()
			for _, server := range []*serverBehavior{{err: wire.ErrACLNotFound}, serverRefuses, serverHangs, {}} {
				o.server.Publish(server)
				time.Sleep(time.Minute)
				if got := o.rejects(); got != (server.err != nil) {
					t.Errorf("%s: rejected is %t after %v", policy, got, server.err)
				}
			}
		})
	}
}

func TestIdleTokenWaitsBriefly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOutage("extend-cache", nil)
		o.accepts()
		o.server.Publish(serverHangs)
		time.Sleep(time.Minute)
		began := time.Now()
		first, second := o.accepts(), o.accepts()
		if !first || !second || time.Since(began) > idleTokenWait {
			t.Errorf("the token is rejected, or waited for the hung server: %v", time.Since(began))
		}
		time.Sleep(time.Minute)
		o.server.Publish(&serverBehavior{delay: 3 * patience, err: wire.ErrACLNotFound})
		if !o.rejects() {
			t.Error("a deleted token is accepted although a distant server responds")
		}
	})
}

func TestDownPolicyNeedsAnOutage(t *testing.T) {
	slow := func(err error) *serverBehavior { return &serverBehavior{delay: readTimeout / 2, err: err, pongs: true} }
	for name, tt := range map[string]struct {
		policy string
		idle   time.Duration
		server *serverBehavior
		want   error
		pings  int32
	}{
		"healthy":            {"extend-cache", time.Minute, &serverBehavior{pongs: true}, nil, 0},
		"valid":              {"extend-cache", time.Minute, slow(nil), nil, 1},
		"deleted":            {"extend-cache", time.Minute, slow(wire.ErrACLNotFound), wire.ErrACLNotFound, 1},
		"leader_hangs":       {"extend-cache", time.Minute, leaderHangs, endpoint.ErrTokenUnchecked, 1},
		"leader_hangs_allow": {"allow", time.Minute, leaderHangs, endpoint.ErrTokenUnchecked, 1},
		"within_ttl":         {"extend-cache", 2 * fresh, leaderHangs, nil, 0},
		"async":              {"async-cache", time.Minute, leaderHangs, nil, 0},
		"all_hang":           {"extend-cache", time.Minute, serverHangs, nil, 1},
		"all_refuse":         {"extend-cache", time.Minute, serverRefuses, nil, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			o := newOutage(tt.policy, nil)
			o.accepts()
			o.server.Publish(tt.server)
			time.Sleep(tt.idle)
			err := endpoint.May(o.Rights(acl.Token("s")), acl.KeyRead("k"))
			if !errors.Is(err, tt.want) || o.pings.Load() != tt.pings {
				t.Errorf("%s: %v after %d pings", name, err, o.pings.Load())
			}
			time.Sleep(readTimeout)
		})
	}
}

func TestDownPolicyForUncachedTokenNeedsAnOutage(t *testing.T) {
	for _, policy := range []string{"allow", "extend-cache", "async-cache"} {
		for server, want := range map[*serverBehavior]error{leaderHangs: endpoint.ErrTokenUnchecked, serverHangs: nil, serverRefuses: nil} {
			for _, accounted := range []bool{false, true} {
				synctest.Test(t, func(t *testing.T) {
					o := newOutage(policy, nil)
					o.cfg.Options.DefaultAllow = policy != "allow"
					o.server.Publish(server)
					if accounted { // the request joins a lookup that is about to fail
						o.Accessor("s", readTimeout-patience/2)
					}
					err := endpoint.May(o.Rights(acl.Token("s")), acl.KeyRead("k"))
					if !errors.Is(err, want) {
						t.Errorf("%s, %+v, accounted %t: %v", policy, server, accounted, err)
					}
					time.Sleep(readTimeout)
				})
			}
		}
	}
}

func TestServersThatOnlyRespondToPingsAreAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOutage("extend-cache", nil)
		o.accepts()
		o.server.Publish(leaderHangs)
		for range 2 { // the first outage does not count for the second
			time.Sleep(time.Minute)
			for i, want := range []bool{false, false, false, true, true} {
				if o.accepts() != want {
					t.Errorf("request %d: accepted is not %t", i, want)
				}
				time.Sleep(fresh)
			}
		}
		time.Sleep(readTimeout)
	})
}

func TestUnchangedTokenKeepsItsClass(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOutage("extend-cache", nil)
		before, _ := acl.ClassOf(o.Rights(acl.Token("s")))
		time.Sleep(time.Minute)
		if after, _ := acl.ClassOf(o.Rights(acl.Token("s"))); after != before {
			t.Error("the order of the policies changes the class")
		}
	})
}

// An empty list would tell clients that their services have no instances.
func TestUncheckedTokenGetsAnErrorInsteadOfAnEmptyList(t *testing.T) {
	for policy, fails := range map[string]bool{"allow": false, "deny": true, "extend-cache": true, "async-cache": true} {
		o := newOutage(policy, nil)
		o.server.Publish(serverRefuses)
		env := &endpoint.Env{View: state.NewStore().View(), Rights: o.Rights(acl.Token("s"))}
		err := endpoint.HealthServiceNodes.EvalAny(env, &wire.ServiceSpecificRequest{ServiceName: "web"}, endpoint.HealthServiceNodes.NewReply())
		if errors.Is(err, wire.ErrPermissionDenied) != fails || o.rejects() {
			t.Errorf("%s: err = %v, and the token counts as deleted: %t", policy, err, o.rejects())
		}
	}
}
