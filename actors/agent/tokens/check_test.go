package tokens

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/request/aclresolver"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

type secrets = map[messages.TokenUse]string

// inspectFixture simulates servers that know a few tokens, named by their secrets.
func inspectFixture(token, defaultPolicy string) (aclresolver.Inspection, error) {
	r := aclresolver.New(aclresolver.Config{Enabled: true, NodeName: "n", Datacenter: "dc1", Options: acl.Options{DefaultAllow: defaultPolicy == "allow"}})
	rules, ok := map[string]string{
		"": "", "own": acl.NodeIdentityRules("n"), "old": acl.NodeIdentityRules("n"), "other": acl.NodeIdentityRules("m"),
		"narrow": `node_prefix "db" { policy = "read" } service "db" { policy = "read" }`,
		"nodes":  `node_prefix "" { policy = "read" }`, "keys": `key_prefix "" { policy = "read" }`,
	}[token]
	if !ok {
		return r.Inspect(token, nil, wire.ErrACLNotFound)
	}
	reply := &wire.ACLTokenResponse{Token: &wire.ACLToken{CreateTime: time.Now().Add(-7 * time.Hour)}, SourceDatacenter: "dc1"}
	reply.AgentACLDefaultPolicy, reply.ExpandedPolicies = defaultPolicy, []*wire.ACLPolicy{{Rules: rules}}
	if end := time.Now().Add(time.Hour); token == "old" {
		reply.Token.ExpirationTime = &end
	}
	return r.Inspect(token, reply, nil)
}

func TestConditions(t *testing.T) {
	client, server := Needs{Node: "n", ACLs: true}, Needs{Server: true, DNS: true, ACLs: true}
	managed := Needs{Node: "n", ACLs: true, DNS: true, Managed: true}
	for _, tc := range []struct {
		needs        Needs
		tokens       secrets
		policy, want string
	}{
		{client, secrets{"agent": "own", "dns": "unused", "replication": "old"}, "deny", ""},
		{client, secrets{"default": "own"}, "deny", ""},
		{client, nil, "allow", ""},
		{client, nil, "deny", "agent-token-missing"},
		{client, secrets{"default": "keys"}, "deny", "agent-token-missing"},
		{client, secrets{"agent": "other"}, "deny", "agent-token-denied"},
		{client, secrets{"agent": "deleted"}, "allow", "agent-token-denied"},
		{client, secrets{"agent": "own", "default": "deleted"}, "deny", "default-token-invalid"},
		{client, secrets{"default": "old"}, "deny", "token-expiring"},
		{managed, nil, "deny", ""},
		{Needs{Node: "n", ACLs: true, DNS: true, Managed: true, OwnDNS: true}, nil, "deny", "dns-token"},
		{managed, secrets{"agent": "deleted", "dns": "deleted", "default": "deleted"}, "deny", "default-token-invalid"},
		{managed, secrets{"agent": "other", "dns": "keys"}, "deny", "managed-token-denied managed-token-denied"},
		{server, nil, "allow", ""},
		{server, secrets{"default": "narrow"}, "deny", ""},
		{Needs{Node: "n", DNS: true, ACLs: true}, secrets{"default": "own"}, "deny", "dns-token"},
		{server, nil, "deny", "dns-token"},
		{server, secrets{"dns": "nodes"}, "deny", "dns-token"},
		{server, secrets{"dns": "keys"}, "deny", "dns-token"},
		{server, secrets{"dns": "deleted"}, "deny", "dns-token"},
		{Needs{Server: true, Secondary: true, ACLs: true}, secrets{"replication": "old"}, "deny", "token-expiring"},
		{Needs{Node: "n"}, secrets{"agent": "own"}, "deny", "acl-not-enabled"},
		{Needs{Server: true, DNS: true}, nil, "deny", "acl-not-enabled"},
	} {
		tokens, known := messages.NewAgentTokens(tc.tokens), inspections{}
		for _, token := range tc.needs.secrets(tokens) {
			var err error
			if known[token], err = inspectFixture(token, tc.policy); err != nil {
				t.Fatal(err)
			}
		}
		if got := actortest.Causes(tc.needs.conditions(tokens, known, time.Now())); got != tc.want {
			t.Errorf("%+v: got %q", tc, got)
		}
	}
}

func TestOnlyTheLeaderProvesAFault(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sys, a := actortest.System(t), new(agent)
		supervisor := actortest.NewProbe(t, sys, "conditions")
		var deleted, leaderless atomic.Bool
		a.address, _ = actortest.Parent[messages.Tokens](t, sys, New(Config{
			Logger: zap.NewNop(), Tokens: &a.tokens, Configured: secrets{"agent": "own"},
			Checks: &Checks{
				Needs: Needs{Node: "n", ACLs: true}, Conditions: condition.Reporter{Supervisor: supervisor.Address[messages.Supervisor](sys)},
				ServersHaveACLs: func() bool { return true }, Interval: func() time.Duration { return time.Minute },
				Inspect: func(_ context.Context, token string, stale bool) (aclresolver.Inspection, error) {
					if !stale && leaderless.Load() {
						return aclresolver.Inspection{}, wire.ErrNoLeader
					}
					if token == "own" && (stale || deleted.Load()) {
						token = "deleted"
					}
					return inspectFixture(token, "deny")
				},
			},
		}), Name)
		want := func(after time.Duration, causes string) {
			t.Helper()
			time.Sleep(after)
			if got := actortest.Causes(supervisor.LastConditions()); got != causes {
				t.Errorf("got %q, want %q", got, causes)
			}
		}
		want(2*time.Minute, "")
		leaderless.Store(true)
		want(2*time.Minute, "")
		leaderless.Store(false)
		deleted.Store(true)
		want(2*time.Minute, "agent-token-denied")
		leaderless.Store(true)
		want(2*time.Minute, "agent-token-denied")
		a.set(t, "old")
		want(time.Second, "token-expiring")
	})
}
