package replication

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/messages/wire"
)

var secrets = []string{"s1", "s2", "s3", "s4"}

// randomACLs returns a state whose IDs, names and secrets come from a small space, so that two states often swap them. Some links lead to
// objects that were deleted.
func randomACLs(t *testing.T, r *rand.Rand) *state.View {
	t.Helper()
	d := newDatacenter(t)
	links := func(ids ...string) (all []wire.ACLLink) {
		for _, id := range someOf(r, ids...) {
			all = append(all, wire.ACLLink{ID: id})
		}
		return all
	}
	identities := func() wire.ACLIdentities {
		return wire.ACLIdentities{ServiceIdentities: oneOf(r, nil, nil, []*wire.ACLServiceIdentity{{ServiceName: "web"}})}
	}
	for i, name := range r.Perm(3) {
		rules := oneOf(r, `key_prefix ""`, `key_prefix "a"`, `key "ab"`, `service "web"`) + fmt.Sprintf(" { policy = %q }", oneOf(r, "read", "write", "deny"))
		d.policy(fmt.Sprint("p", i), fmt.Sprint("policy-", name), rules)
	}
	for i, name := range r.Perm(2) {
		role := &wire.ACLRole{ID: fmt.Sprint("r", i), Name: fmt.Sprint("role-", name), Policies: links("p0", "p1", "p2"), ACLIdentities: identities()}
		role.SetHash()
		d.write(wire.ACLRoleSetRequestType, &wire.ACLRoleBatchSet{Roles: []*wire.ACLRole{role}})
	}
	all := []*wire.ACLToken{{AccessorID: wire.ACLTokenAnonymousID, SecretID: wire.ACLTokenAnonymousSecret}}
	for i, secret := range oneOf(r, secrets, secrets, someOf(r, secrets...)) {
		expires := time.Date(2100, 1, 1+r.IntN(2), 0, 0, 0, 0, time.UTC)
		all = append(all, &wire.ACLToken{AccessorID: fmt.Sprint("t", i), SecretID: secret, ExpirationTime: oneOf(r, nil, &expires)})
	}
	for _, token := range all {
		token.Policies, token.Roles, token.ACLIdentities = links("p0", "p1", "p2"), links("r0", "r1"), identities()
		token.CreateTime = time.Date(2000, 1, 1+r.IntN(2), 0, 0, 0, 0, time.UTC)
	}
	d.write(wire.ACLTokenSetRequestType, &wire.ACLTokenBatchSet{Tokens: all})
	d.write(wire.ACLPolicyDeleteRequestType, &wire.ACLPolicyBatchDelete{PolicyIDs: someOf(r, someOf(r, "p0", "p1", "p2")...)})
	d.write(wire.ACLRoleDeleteRequestType, &wire.ACLRoleBatchDelete{RoleIDs: someOf(r, someOf(r, "r0", "r1")...)})
	return d.View()
}

// allowedAccess returns what each secret may do.
func allowedAccess(view *state.View, defaultAllow bool) map[string]bool {
	allowed := map[string]bool{}
	for _, secret := range append([]string{wire.ACLTokenAnonymousSecret}, secrets...) {
		token := view.ACLTokenBySecret(nil, secret)
		if token == nil {
			continue
		}
		var parsed []acl.NamedPolicy
		add := func(links []wire.ACLLink, identities wire.ACLIdentities) {
			for _, l := range links {
				parsed = append(parsed, acl.NamedPolicy{Name: l.Name, Policy: acl.ParseStored(view.ACLPolicy(nil, l.ID).Rules)})
			}
			for _, s := range identities.ServiceIdentities {
				parsed = append(parsed, acl.NamedPolicy{Name: s.ServiceName, Policy: acl.ParseStored(acl.ServiceIdentityRules(s.ServiceName))})
			}
		}
		add(token.Policies, token.ACLIdentities)
		for _, l := range token.Roles {
			role := view.ACLRole(nil, l.ID)
			add(role.Policies, role.ACLIdentities)
		}
		authorizer := acl.Compile(parsed, acl.Options{DefaultAllow: defaultAllow})
		for _, name := range []string{"a", "ab", "abc", "web", "z"} {
			for _, right := range []acl.Right{acl.KeyRead(name), acl.KeyWrite(name), acl.ServiceRead(name), acl.ServiceWrite(name), acl.IntentionRead(name), acl.NodeRead(name)} {
				allowed[secret+" "+right.String()] = authorizer.Allows(right)
			}
		}
	}
	return allowed
}

// aclContent returns the ACL objects as clients see them, without their indexes and hashes.
func aclContent(view *state.View) string {
	_, policies := view.AllACLPolicies(nil)
	_, roles := view.AllACLRoles(nil, "")
	_, tokens := view.ACLTokens(nil, state.ACLTokenFilter{})
	return derivedFields.ReplaceAllString(asJSON([]any{policies, roles, tokens}), "")
}

var derivedFields = regexp.MustCompile(`"(CreateIndex|ModifyIndex|Hash)":[^,}]*`)

// TestACLsConverge takes a secondary datacenter through a sequence of unrelated states.
func TestACLsConverge(t *testing.T) {
	tier.Long(t)
	for _, defaultAllow := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			f := newFixture(t, "s", func(c *Config) { c.DefaultAllow = defaultAllow })
			f.lead(1)
			allowed := func(view *state.View) map[string]bool { return allowedAccess(view, defaultAllow) }
			for seed := range *pairs / 2 {
				next := randomACLs(t, rand.New(rand.NewPCG(uint64(seed), 2)))
				if seed%3 == 2 {
					f.interrupt(seed, randomACLs(t, rand.New(rand.NewPCG(uint64(seed), 4))), allowed)
				}
				f.converge(seed, next, allowed)
				if got, want := aclContent(f.secondary.View()), aclContent(next); got != want {
					t.Fatalf("seed %d: the secondary has\n%s\nthe primary has\n%s", seed, got, want)
				}
				writes := f.secondary.writes.Load()
				if f.converge(seed, next, allowed); f.secondary.writes.Load() != writes {
					t.Fatalf("seed %d: replication keeps writing", seed)
				}
			}
		})
	}
}

// TestRecreatedTokenIsCopied changes nothing but the creation time. The anonymous token gets a new one when the primary is rebuilt.
func TestRecreatedTokenIsCopied(t *testing.T) {
	for _, accessor := range []string{"t", wire.ACLTokenAnonymousID} {
		synctest.Test(t, func(t *testing.T) {
			f := newFixture(t, "s")
			create := func() {
				token := &wire.ACLToken{AccessorID: accessor, SecretID: "s1", CreateTime: time.Now()}
				f.primary.write(wire.ACLTokenSetRequestType, &wire.ACLTokenBatchSet{Tokens: []*wire.ACLToken{token}})
			}
			create()
			f.lead(1)
			create()
			f.settle()
			if got, want := aclContent(f.secondary.View()), aclContent(f.primary.View()); got != want {
				t.Errorf("the secondary has %s, want %s", got, want)
			}
			writes := f.secondary.writes.Load()
			if f.lead(2); f.secondary.writes.Load() != writes {
				t.Errorf("a new leader writes the unchanged token %s again", accessor)
			}
		})
	}
}

// TestRelinkNeedsNoSuspension moves a token to a new policy and deletes the old one. The token works throughout.
func TestRelinkNeedsNoSuspension(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, "s")
		link := func(policy, rules string) {
			f.primary.policy(policy, policy, `key "k" { policy = "read" } `+rules)
			f.primary.write(wire.ACLTokenSetRequestType, &wire.ACLTokenBatchSet{Tokens: []*wire.ACLToken{{AccessorID: "t", SecretID: "s1", Policies: []wire.ACLLink{{ID: policy}}}}})
		}
		link("old", `key "a" { policy = "read" }`)
		f.lead(1)
		f.history = nil
		f.down.Store(true)
		link("new", `key "b" { policy = "read" }`)
		f.primary.write(wire.ACLPolicyDeleteRequestType, &wire.ACLPolicyBatchDelete{PolicyIDs: []string{"old"}})
		f.down.Store(false)
		f.settle()
		for i, view := range f.history {
			if token := view.ACLTokenBySecret(nil, "s1"); len(token.Policies) != 1 || token.Policies[0].ID == suspendedPolicyID {
				t.Errorf("after write %d the token has the policies %v", i+1, token.Policies)
			}
		}
		if got, want := aclContent(f.secondary.View()), aclContent(f.primary.View()); got != want {
			t.Errorf("the secondary has %s, want %s", got, want)
		}
	})
}

func TestSuspendedPolicyDeniesEverything(t *testing.T) {
	denying, managing := acl.ParseStored(suspendedPolicy().Rules), acl.ParseStored(acl.GlobalManagement.Rules)
	if denying.Unreadable != nil || len(denying.Rules) != len(managing.Rules) {
		t.Fatalf("the policy has the rules %v: %v", denying, denying.Unreadable)
	}
	authorizer := acl.Compile([]acl.NamedPolicy{{Name: "p", Policy: denying}}, acl.Options{DefaultAllow: true})
	for _, right := range acl.Probes(managing.Rules) {
		if authorizer.Allows(right) {
			t.Errorf("it allows %s", right)
		}
	}
}
