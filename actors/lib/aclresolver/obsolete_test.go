package aclresolver

import (
	"context"
	"fmt"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/acl"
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

func TestClientAgentForgetsSupersededTokens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var outage error
		r := New(Config{
			Enabled: true, Datacenter: "dc1", Tokens: new(messages.Published[messages.AgentTokens]),
			Remote: &Remote{DownPolicy: "extend-cache", Read: func(_ context.Context, args *wire.ACLTokenGetRequest) (*wire.ACLTokenResponse, error) {
				return &wire.ACLTokenResponse{Token: new(serviceToken(args.TokenID, "web"))}, outage
			}},
		})
		use := func(from, to int, pause time.Duration) {
			t.Helper()
			for i := from; i < to; i++ {
				if !r.Rights(acl.Token(fmt.Sprint(i))).Allows(acl.ServiceWrite("web")) {
					t.Fatalf("token %d has no permissions", i)
				}
				time.Sleep(pause)
			}
		}
		useInOutage := func(from, to int) {
			t.Helper()
			outage = wire.RemoteError("No cluster leader")
			use(from, to, 0)
			outage = nil
		}
		const n = minRemembered
		r.cfg.Tokens.Publish(messages.NewAgentTokens(map[messages.TokenUse]string{messages.TokenForDNS: "0"}))
		use(0, 3*n, time.Millisecond)
		useInOutage(0, 3*n)
		use(3*n, 6*n, time.Hour)
		useInOutage(5*n, 6*n)
		useInOutage(0, 1)
		if known, unknown := r.remoteTokens.count.Load(), r.newTokens.count.Load(); known > 2*n+2 || unknown > minSwept {
			t.Errorf("%d known and %d new tokens are cached", known, unknown)
		}
	})
}
