package aclresolver

import (
	"context"
	"fmt"
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

func serviceToken(secret, service string) wire.ACLToken {
	return wire.ACLToken{SecretID: secret, ACLIdentities: wire.ACLIdentities{ServiceIdentities: []*wire.ACLServiceIdentity{{ServiceName: service}}}}
}

func TestServerForgetsDeletedTokens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer()
		use := func(secret, service string) acl.Class {
			s.token(t, serviceToken(secret, service))
			class, _ := acl.ClassOf(s.Rights(acl.Token(secret)))
			return class
		}
		web := use("changed", "web")
		_, decisions := web.Record()
		s.token(t, serviceToken("changed", "db"))
		for i := range 8 * minSwept {
			name := fmt.Sprint("s", i)
			decisions.HoldFor(use(name, name))
			s.update(t, func(tx *state.Tx) error {
				return tx.ACLTokenDelete(&wire.ACLTokenBatchDelete{TokenIDs: []string{"accessor-of-" + name}})
			})
			if synctest.Wait(); i%(minSwept/2) == 0 {
				runtime.GC()
			}
		}
		if grants, rules := s.grants.count.Load(), s.rules.count.Load(); grants > minSwept || rules > 4*minSwept {
			t.Errorf("%d grants and %d authorizers are cached", grants, rules)
		}
		if s.Rights(acl.Token("changed")).(*acl.Grant).Since == 0 {
			t.Error("the change of an idle token was forgotten")
		}
		if use("another", "web") != web {
			t.Error("rules that are in use were compiled again")
		}
	})
}

// churn is a client agent whose tokens are numbers. All of them may write the service web when they are first used.
type churn struct {
	*Resolver
	down atomic.Bool
}

// newChurn returns an agent whose DNS token is 0. later returns the service of a token that has become idle.
func newChurn(later func(secret string) (string, error)) *churn {
	c := new(churn)
	c.Resolver = New(Config{Enabled: true, Datacenter: "dc1", Tokens: new(messages.Published[messages.AgentTokens]), Remote: &Remote{
		DownPolicy: "extend-cache",
		Read: func(_ context.Context, args *wire.ACLTokenGetRequest) (*wire.ACLTokenResponse, error) {
			if c.down.Load() {
				return nil, wire.ErrNoLeader
			}
			return &wire.ACLTokenResponse{Token: new(serviceToken(args.TokenID, "web"))}, nil
		},
		ReadAsAgent: func(_ context.Context, args *wire.ACLTokenGetRequest) (*wire.ACLTokenResponse, error) {
			service, err := later(args.TokenID)
			return &wire.ACLTokenResponse{Token: new(serviceToken(args.TokenID, service))}, err
		},
	}})
	c.cfg.Tokens.Publish(messages.NewAgentTokens(map[messages.TokenUse]string{messages.TokenForDNS: "0"}))
	return c
}

// use returns how many of the tokens may write the service web.
func (c *churn) use(from, to int, delay time.Duration) (allowed int) {
	for i := from; i < to; i++ {
		if c.Rights(acl.Token(fmt.Sprint(i))).Allows(acl.ServiceWrite("web")) {
			allowed++
		}
		time.Sleep(delay)
	}
	return allowed
}

func (c *churn) wantInOutage(t *testing.T, from, to, want int) {
	t.Helper()
	c.down.Store(true)
	defer c.down.Store(false)
	if got := c.use(from, to, 0); got != want {
		t.Errorf("%d of the tokens %d to %d work, want %d", got, from, to-1, want)
	}
}

// TestClientAgentForgetsOnlyDeletedTokens runs in virtual time.
func TestClientAgentForgetsOnlyDeletedTokens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newChurn(func(secret string) (string, error) {
			switch secret {
			case "1", "2", wire.ACLTokenAnonymousSecret:
				return "web", nil
			case "3": // it has lost the permission
				return "db", nil
			default:
				return "", wire.ErrACLNotFound
			}
		})
		go c.Recheck(t.Context())
		c.use(0, 8*minSwept, minRecheckPeriod)
		if known, unknown := c.remoteTokens.count.Load(), c.newTokens.count.Load(); known > 2*minSwept || unknown > minSwept {
			t.Errorf("%d known and %d new tokens are cached", known, unknown)
		}
		c.wantInOutage(t, 1, 3, 2)
		c.wantInOutage(t, 3, 10, 0)
	})
}

// TestClientAgentLimitsIdleTokens never deletes a token. It runs in virtual time.
func TestClientAgentLimitsIdleTokens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newChurn(func(string) (string, error) { return "web", nil })
		c.use(0, maxRemembered, time.Hour)
		c.wantInOutage(t, 0, maxRemembered, maxRemembered)
		const n = maxCached + 2
		c.use(maxRemembered, n, time.Hour)
		if known := c.remoteTokens.count.Load(); known > maxRemembered+maxGrowth {
			t.Errorf("%d tokens are cached", known)
		}
		c.wantInOutage(t, n-minRemembered, n, minRemembered)
		c.wantInOutage(t, 0, 1, 1)
	})
}
