package aclresolver

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/rules/defaults"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

const recheckTTL = 30 * time.Second

// tokenServer returns the service that a token may write.
type tokenServer func(secret string) (service string, err error)

func allValid(string) (string, error) { return "web", nil }
func allDown(string) (string, error)  { return "", wire.ErrNoLeader }

// except returns a server with a different response for one token.
func except(token, service string, err error) tokenServer {
	return func(secret string) (string, error) {
		if secret == token {
			return service, err
		}
		return "web", nil
	}
}

// rechecking is a client agent that rechecks its tokens. It must run in virtual time.
type rechecking struct {
	*Resolver
	server messages.Published[tokenServer]
}

func newRechecking(t *testing.T, policy string, inherited *defaults.Current) *rechecking {
	c := new(rechecking)
	read := func(_ context.Context, args *wire.ACLTokenGetRequest) (*wire.ACLTokenResponse, error) {
		service, err := (*c.server.Load())(args.TokenID)
		return &wire.ACLTokenResponse{Token: new(serviceToken(args.TokenID, service))}, err
	}
	c.Resolver = New(Config{
		Enabled: inherited == nil, Inherited: inherited, Tokens: new(messages.Published[messages.AgentTokens]),
		Remote: &Remote{DownPolicy: policy, TTL: recheckTTL, Read: read, ReadAsAgent: read},
	})
	c.serve(allValid, 0)
	go c.Recheck(t.Context())
	return c
}

func (c *rechecking) serve(s tokenServer, d time.Duration) {
	c.server.Publish(&s)
	time.Sleep(d)
}

func (c *rechecking) mayWriteWeb(secret string) bool {
	return c.Rights(acl.Token(secret)).Allows(acl.ServiceWrite("web"))
}

func TestRevokedIdleTokenFailsInOutage(t *testing.T) {
	for name, before := range map[string]tokenServer{
		"deleted":                 except("revoked", "", wire.ErrACLNotFound),
		"lost its permission":     except("revoked", "db", nil),
		"only the leader can say": except("revoked", "", wire.ErrNoLeader),
	} {
		for _, policy := range []string{"extend-cache", "async-cache"} {
			synctest.Test(t, func(t *testing.T) {
				c := newRechecking(t, policy, nil)
				if !c.mayWriteWeb("revoked") || !c.mayWriteWeb("valid") {
					t.Fatal("a new token does not work")
				}
				c.serve(allValid, time.Hour)
				c.serve(before, recheckTTL+fresh)
				c.serve(allDown, time.Hour)
				if revoked, valid := c.mayWriteWeb("revoked"), c.mayWriteWeb("valid"); revoked || !valid {
					t.Errorf("%s, %s: the revoked token works: %t; the valid one: %t", name, policy, revoked, valid)
				}
			})
		}
	}
}

func TestValidIdleTokenSurvivesOutages(t *testing.T) {
	for name, before := range map[string]tokenServer{
		"servers without state": func(string) (string, error) { return "", wire.ErrACLNotFound },
		"an earlier outage":     allDown,
	} {
		synctest.Test(t, func(t *testing.T) {
			c := newRechecking(t, "extend-cache", nil)
			c.mayWriteWeb("valid")
			c.serve(before, time.Hour)
			c.serve(allValid, 0) // too briefly for a recheck
			c.mayWriteWeb("other")
			c.serve(allDown, time.Hour)
			if !c.mayWriteWeb("valid") {
				t.Errorf("%s: the token is rejected", name)
			}
		})
	}
}

func TestCachedTokenFollowsInheritedPolicy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		inherited := defaults.New(defaults.Settings{})
		c := newRechecking(t, "extend-cache", inherited)
		unlisted := func() bool { return c.Rights(acl.Token("s")).Allows(acl.KeyWrite("k")) }
		for _, s := range []defaults.Settings{{}, {ACLs: true}, {ACLs: true, DenyRequests: true}, {ACLs: true}} {
			inherited.Publish(s)
			if unlisted() == s.DenyRequests || !c.mayWriteWeb("s") {
				t.Errorf("%+v: wrong permissions", s)
			}
		}
		inherited.Publish(defaults.Settings{ACLs: true, DenyRequests: true, ACLPending: true})
		if unlisted() || !c.mayWriteWeb("s") {
			t.Error("wrong permissions while the policy is unknown")
		}
		time.AfterFunc(patience, func() { inherited.Publish(defaults.Settings{ACLs: true}) })
		if !unlisted() {
			t.Error("a request is denied just before the agent learns that the servers allow it")
		}
	})
}
