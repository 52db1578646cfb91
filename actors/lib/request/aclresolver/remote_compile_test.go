package aclresolver

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

func TestRulesAreCompiledForTheFirstLocalDecision(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var rules atomic.Pointer[string] // nil during the outage
		read := func(context.Context, *wire.ACLTokenGetRequest) (*wire.ACLTokenResponse, error) {
			if rules.Load() == nil {
				return nil, wire.ErrNoServers
			}
			reply := &wire.ACLTokenResponse{Token: &wire.ACLToken{AccessorID: "accessor"}}
			reply.ExpandedPolicies = []*wire.ACLPolicy{{Name: "app", Rules: *rules.Load()}}
			return reply, nil
		}
		r := New(Config{
			Enabled: true, Datacenter: "dc1", Tokens: new(messages.Published[messages.AgentTokens]),
			Remote: &Remote{DownPolicy: "extend-cache", Read: read, ReadAsAgent: read},
		})
		rules.Store(new(`key_prefix "old/" { policy = "read" }`))
		accessor := r.Accessor("secret", time.Minute)
		rules.Store(new(`key_prefix "new/" { policy = "read" }`))
		cached, _ := r.remoteTokens.get("secret")
		r.recheck(t.Context(), "secret", cached)
		if compiled := r.rules.count.Load(); accessor != "accessor" || compiled != 0 {
			t.Errorf("accessor %q after compiling %d rule sets", accessor, compiled)
		}
		rules.Store(nil)
		time.Sleep(time.Hour)
		rights := r.Rights(acl.Token("secret"))
		if !rights.Allows(acl.KeyRead("new/a")) || rights.Allows(acl.KeyRead("old/a")) {
			t.Errorf("during an outage, the token has %#v instead of its latest rules", rights)
		}
	})
}
