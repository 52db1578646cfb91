package leader

import (
	"strings"
	"testing"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// TestFirstACLs checks that the policies and tokens of the configuration are created once, and that
// what an operator deletes or changes stays so.
func TestFirstACLs(t *testing.T) {
	l := newACLLog(t)
	const secret, other = "11111111-aaaa-4aaa-8aaa-111111111111", "22222222-aaaa-4aaa-8aaa-222222222222"
	cfg := &ACL{
		Term: l.term, Primary: true, Logger: zap.NewNop(),
		Policies: []wire.ACLPolicy{{Name: "app", Rules: `key "a" { policy = "read" }`}, {Name: "ops", Rules: `operator = "read"`}},
		Tokens: []wire.ACLToken{
			{SecretID: other, Policies: []wire.ACLLink{{Name: "app"}, {Name: "ops"}}},
			{SecretID: secret, Policies: []wire.ACLLink{{Name: acl.GlobalManagement.Name}}},
		},
	}
	l.apply(t, wire.ACLPolicySetRequestType, &wire.ACLPolicyBatchSet{Policies: []*wire.ACLPolicy{{ID: "33333333-aaaa-4aaa-8aaa-333333333333", Name: "ops", Rules: "mine"}}})
	initialize := func() string {
		t.Helper()
		l.types = nil
		if err := initializeACL(t.Context(), l.View(), cfg); err != nil {
			t.Fatal(err)
		}
		var types []string
		for _, t := range l.types {
			types = append(types, t.String())
		}
		return strings.Join(types, " ")
	}
	if got, want := initialize(), "ACLPolicy ACLToken ACLPolicy ACLBootstrap ACLToken SystemMetadata SystemMetadata"; got != want {
		t.Errorf("the first leader wrote %s, want %s", got, want)
	}
	view := l.View()
	if p := view.ACLPolicyByName(nil, "ops"); p.Rules != "mine" {
		t.Errorf("the policy that existed has the rules %q", p.Rules)
	}
	if view.ACLBootstrapIndex() == 0 {
		t.Error("every client can still create a management token")
	}
	token := view.ACLTokenBySecret(nil, other)
	if token == nil || len(token.Policies) != 2 || token.Policies[0].Name != "app" || token.Policies[1].Name != "ops" || token.CreateTime.IsZero() {
		t.Fatalf("the token is %+v", token)
	}
	if cfg.Tokens[0].Policies[0].ID != "" {
		t.Error("the configuration was changed")
	}

	l.apply(t, wire.ACLPolicyDeleteRequestType, &wire.ACLPolicyBatchDelete{PolicyIDs: []string{view.ACLPolicyByName(nil, "app").ID}})
	l.apply(t, wire.ACLTokenDeleteRequestType, &wire.ACLTokenBatchDelete{TokenIDs: []string{token.AccessorID}})
	if got := initialize(); got != "" {
		t.Errorf("the second leader wrote %s, want nothing", got)
	}
}

// TestFirstACLsAfterAFailure has leaders that fail after one entry each, and checks that all is there once
// in the end.
func TestFirstACLsAfterAFailure(t *testing.T) {
	l := newACLLog(t)
	cfg := &ACL{
		Term: l.term, Primary: true, Logger: zap.NewNop(),
		Policies: []wire.ACLPolicy{{Name: "app"}},
		Tokens: []wire.ACLToken{
			{SecretID: "root", Policies: []wire.ACLLink{{Name: acl.GlobalManagement.Name}}},
			{SecretID: "app", Policies: []wire.ACLLink{{Name: "app"}}},
		},
	}
	leaders := 1
	for ; ; leaders++ {
		l.failAfter = 1
		if err := initializeACL(t.Context(), l.View(), cfg); err == nil {
			break
		}
	}
	if leaders != len(l.types) {
		t.Errorf("%d leaders wrote the entries %v", leaders, l.types)
	}
	_, tokens := l.View().ACLTokens(nil, state.ACLTokenFilter{})
	if _, policies := l.View().AllACLPolicies(nil); len(policies) != 3 || len(tokens) != 3 {
		t.Errorf("there are %d policies and %d tokens, want 3 and 3", len(policies), len(tokens))
	}
}
