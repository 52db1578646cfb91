package acl_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
)

// policies compiles rules, one policy for each text.
func policies(t testing.TB, opts acl.Options, rules ...string) *acl.Authorizer {
	t.Helper()
	var list []acl.NamedPolicy
	for i, text := range rules {
		p := acl.ParseStored(text)
		if p.Unreadable != nil {
			t.Fatalf("%s: %v", text, p.Unreadable)
		}
		list = append(list, acl.NamedPolicy{Name: fmt.Sprintf("p%d", i), Policy: p})
	}
	return acl.Compile(list, opts)
}

// rights reads a list such as "key:read a/b, operator:write".
func rights(t testing.TB, list string) []acl.Right {
	t.Helper()
	var all []acl.Right
	for text := range strings.SplitSeq(list, ", ") {
		if text == "" {
			continue
		}
		what, name, _ := strings.Cut(text, " ")
		resource, access, _ := strings.Cut(what, ":")
		r, err := acl.ParseRight(resource, access, name)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, r)
	}
	return all
}

// TestPrecedence has what a server of Consul 1.19.2 answers when it is asked for these rights
// (POST /v1/internal/acl/authorize).
func TestPrecedence(t *testing.T) {
	for _, tt := range []struct {
		name             string
		policies         []string
		allowed, refused string
	}{
		{
			name: "longest_prefix_wins",
			policies: []string{`key_prefix "" { policy = "read" }
				key_prefix "a/" { policy = "write" }
				key_prefix "a/b/" { policy = "deny" }
				key_prefix "a/b/c" { policy = "read" }`},
			allowed: "key:read a/b, key:write a/b, key:read a/b/c/x, key:read a/x, key:write a/x, key:read x",
			refused: "key:write a/b/c/x, key:read a/b/x, key:write a/b/x, key:write x",
		}, {
			name: "exact_beats_prefix",
			policies: []string{`key "a" { policy = "deny" }
				key_prefix "a" { policy = "write" }
				key "b" { policy = "write" }
				key_prefix "b" { policy = "deny" }`},
			allowed: "key:read ab, key:write ab, key:read b, key:write b",
			refused: "key:read a, key:write a, key:read bc, key:write bc",
		}, {
			name: "deny_beats_write_across_policies",
			policies: []string{
				`key "a" { policy = "write" } key_prefix "b/" { policy = "write" }`,
				`key "a" { policy = "deny" } key_prefix "b/" { policy = "deny" }`,
			},
			refused: "key:read a, key:write a, key:read b/x, key:write b/x",
		}, {
			name: "write_beats_read_across_policies",
			policies: []string{
				`key "a" { policy = "read" } service "s" { policy = "read" }`,
				`key "a" { policy = "write" } service "s" { policy = "write" }`,
			},
			allowed: "key:read a, key:write a, service:write s",
		}, {
			name:     "longer_allow_beats_shorter_deny_of_another_policy",
			policies: []string{`key_prefix "" { policy = "deny" }`, `key_prefix "a/" { policy = "read" }`},
			allowed:  "key:read a/x",
			refused:  "key:write a/x, key:read b, key:write b",
		}, {
			name: "same_key_twice_in_one_policy",
			policies: []string{`key "a" { policy = "read" }
				key "a" { policy = "write" }
				key "b" { policy = "write" }
				key "b" { policy = "deny" }`},
			allowed: "key:read a, key:write a",
			refused: "key:read b, key:write b",
		}, {
			name: "write_prefix",
			policies: []string{`key_prefix "a/" { policy = "write" }
				key_prefix "b/" { policy = "write" }
				key "b/x" { policy = "read" }
				key "c/" { policy = "write" }`},
			allowed: "key:write-prefix a/, key:write-prefix a/b, key:write-prefix b/y",
			refused: "key:write-prefix, key:write-prefix b/, key:write-prefix c/",
		}, {
			name: "list",
			policies: []string{`key_prefix "a/" { policy = "read" }
				key_prefix "b/" { policy = "list" }
				key_prefix "c/" { policy = "write" }`},
			allowed: "key:read a/, key:list b/, key:read b/, key:list c/, key:read c/, key:write c/",
			refused: "key:list a/, key:write a/, key:write b/",
		}, {
			name: "intentions_follow_service",
			policies: []string{`service "r" { policy = "read" }
				service "w" { policy = "write" }
				service "d" { policy = "deny" }
				service "i" { policy = "deny" intentions = "write" }
				service "n" { policy = "write" intentions = "deny" }`},
			allowed: "intention:read *, intention:read i, intention:write i, intention:read r, intention:read w",
			refused: "intention:write *, intention:read d, intention:write d, intention:read n, intention:write n, intention:write r, intention:write w, service:read i",
		}, {
			name:     "intentions_of_all_services",
			policies: []string{`service_prefix "" { policy = "write" intentions = "write" }`},
			allowed:  "intention:read *, intention:write *, intention:write x",
		}, {
			name: "intentions_of_all_but_one",
			policies: []string{`service_prefix "" { policy = "write" intentions = "write" }
				service "x" { policy = "write" intentions = "read" }`},
			allowed: "intention:read *",
			refused: "intention:write *, intention:write x",
		}, {
			name:     "operator_stands_in_for_mesh_and_peering",
			policies: []string{`operator = "write"`},
			allowed:  "mesh:read, mesh:write, operator:read, operator:write, peering:read, peering:write",
			refused:  "acl:read, acl:write, keyring:read, keyring:write",
		}, {
			name: "mesh_beats_operator",
			policies: []string{`operator = "write"
				mesh = "deny"
				peering = "read"`},
			allowed: "operator:read, operator:write, peering:read",
			refused: "acl:read, acl:write, keyring:read, keyring:write, mesh:read, mesh:write, peering:write",
		}, {
			name: "deny_of_one_policy_beats_write_of_another",
			policies: []string{
				"operator = \"write\"\nacl = \"write\"",
				"operator = \"deny\"\nacl = \"read\"",
			},
			allowed: "acl:read, acl:write",
			refused: "keyring:read, keyring:write, mesh:read, mesh:write, operator:read, operator:write, peering:read, peering:write",
		}, {
			name:     "service_identity",
			policies: []string{acl.ServiceIdentityRules("web")},
			allowed:  "intention:read web, node:read n, service:read db, service:write web, service:write web-sidecar-proxy",
			refused:  "agent:read n, intention:write web, key:read web, node:write n, service:write db",
		}, {
			name:     "node_identity",
			policies: []string{acl.NodeIdentityRules("n1")},
			allowed:  "node:write n1, service:read db",
			refused:  "agent:read n1, node:read n2, node:write n2, service:write db, session:write n1",
		}, {
			name: "policy_against_an_identity",
			policies: []string{acl.ServiceIdentityRules("web"), `service "web" { policy = "deny" }
				service_prefix "" { policy = "deny" }`},
			allowed: "service:write web-sidecar-proxy",
			refused: "service:read db, service:read web, service:write web",
		}, {
			name:     "level_in_capitals",
			policies: []string{`key "a" { policy = "WRITE" }`},
			allowed:  "key:read a, key:write a",
		}, {
			name: "rules_that_mean_nothing",
			policies: []string{`bucket "a" { policy = "read" }
				key { policy = "write" }`},
			refused: "key:read, key:write, key:read a, key:write a",
		}, {
			name:    "no_rules",
			refused: "acl:read, acl:write, keyring:read, keyring:write, mesh:read, mesh:write, operator:read, operator:write, peering:read, peering:write",
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			expect(t, policies(t, acl.Options{}, tt.policies...), tt.allowed, tt.refused)
		})
	}
}

// TestMerge has what Consul 1.19.2 does in further cases.
func TestMerge(t *testing.T) {
	for _, tt := range []struct {
		name             string
		opts             acl.Options
		policies         []string
		allowed, refused string
	}{
		{
			name:     "levels_of_a_service_merge_on_their_own",
			policies: []string{`service "a" { policy = "write" }`, `service "a" { policy = "read" intentions = "deny" }`},
			allowed:  "service:write a",
			refused:  "intention:read a",
		}, {
			name:     "intentions_follow_the_merged_policy",
			policies: []string{`service "a" { policy = "write" }`, `service "a" { policy = "deny" }`},
			refused:  "intention:read a, service:read a",
		}, {
			name:     "capitals_merge_like_small_letters",
			policies: []string{`key "a" { policy = "WRITE" } acl = "Deny"`, `key "a" { policy = "deny" } acl = "write"`},
			refused:  "key:read a, acl:read",
		}, {
			name:     "list_beats_read",
			policies: []string{`key "a" { policy = "read" }`, `key "a" { policy = "list" }`},
			allowed:  "key:list a",
			refused:  "key:write a",
		}, {
			name:     "management_without_a_part",
			policies: []string{acl.GlobalManagement.Rules, `keyring = "deny" key_prefix "vault/" { policy = "deny" }`},
			allowed:  "acl:write, key:write a, operator:write",
			refused:  "keyring:read, key:read vault/a, key:write-prefix",
		}, {
			name:     "default_allow",
			opts:     acl.Options{DefaultAllow: true},
			policies: []string{`key_prefix "app/" { policy = "deny" } key "app/open" { policy = "read" } service "web" { policy = "deny" }`},
			allowed:  "key:write a, key:write-prefix b/, key:read app/open, operator:write, keyring:write, mesh:write, service:write db, intention:read *",
			refused:  "acl:read, acl:write, key:read app/a, key:write app/open, key:write-prefix, key:write-prefix app/, service:read web, intention:write *",
		}, {
			name:     "default_allow_with_a_rule_for_the_acls",
			opts:     acl.Options{DefaultAllow: true},
			policies: []string{`acl = "read" operator = "read"`},
			allowed:  "acl:read, mesh:read",
			refused:  "acl:write, mesh:write, peering:write",
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			expect(t, policies(t, tt.opts, tt.policies...), tt.allowed, tt.refused)
		})
	}
}

func expect(t *testing.T, a *acl.Authorizer, allowed, refused string) {
	t.Helper()
	for _, r := range rights(t, allowed) {
		if !a.Allows(r) {
			t.Errorf("%s is %s", r, a.Explain(r))
		}
	}
	for _, r := range rights(t, refused) {
		if a.Allows(r) {
			t.Errorf("%s is %s", r, a.Explain(r))
		}
	}
}

func TestReadPrefix(t *testing.T) {
	a := policies(t, acl.Options{}, `key_prefix "a/" { policy = "read" } key "a/b/c" { policy = "deny" } key_prefix "a/d/" { policy = "write" }`)
	for prefix, want := range map[string]bool{"": false, "a/": false, "a/b/": false, "a/d": true, "a/e/": true, "b/": false} {
		if got := a.Allows(acl.Right{Resource: acl.KeyResource, Access: acl.ReadPrefix, Name: prefix}); got != want {
			t.Errorf("reading every key under %q is allowed: %t", prefix, got)
		}
	}
}

// TestListPrefix checks that a list of keys needs the level "list" only if the agent is
// configured so.
func TestListPrefix(t *testing.T) {
	rules := `key_prefix "a/" { policy = "read" } key_prefix "b/" { policy = "list" }`
	for _, tt := range []struct {
		needed bool
		prefix string
		want   bool
	}{
		{false, "a/", true}, {false, "c/", true}, {true, "a/", false}, {true, "b/", true}, {true, "c/", false},
	} {
		a := policies(t, acl.Options{KeyList: tt.needed}, rules)
		if got := a.Allows(acl.KeyList(tt.prefix)); got != tt.want {
			t.Errorf("list needed %t: a list of %s is allowed: %t", tt.needed, tt.prefix, got)
		}
	}
}

func TestEverything(t *testing.T) {
	management := acl.GlobalManagement.Rules
	for _, tt := range []struct {
		name  string
		opts  acl.Options
		rules []string
		want  bool
	}{
		{"management", acl.Options{}, []string{management}, true},
		{"management_and_read", acl.Options{}, []string{management, acl.GlobalReadOnly.Rules}, true},
		{"management_with_a_deny", acl.Options{}, []string{management, `key "a" { policy = "deny" }`}, false},
		{"management_with_less_for_one", acl.Options{}, []string{management, `service "a" { policy = "write" }`}, false},
		{"read_only", acl.Options{}, []string{acl.GlobalReadOnly.Rules}, false},
		{"default_allow", acl.Options{DefaultAllow: true}, nil, false},
		{"default_allow_and_acl", acl.Options{DefaultAllow: true}, []string{`acl = "write"`}, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := policies(t, tt.opts, tt.rules...).Rights() == acl.Everything; got != tt.want {
				t.Errorf("everything: %t, want %t", got, tt.want)
			}
		})
	}
}

func TestExplain(t *testing.T) {
	a := policies(t, acl.Options{}, `key_prefix "app/" { policy = "READ" } operator = "read"`, `service "web" { policy = "read" intentions = "write" }`)
	for _, tt := range []struct {
		right acl.Right
		want  string
	}{
		{acl.KeyRead("app/a"), `allowed by key_prefix "app/" { policy = "read" } of the policy "p0"`},
		{acl.KeyWrite("app/a"), `refused by key_prefix "app/" { policy = "read" } of the policy "p0"`},
		{acl.KeyRead("a"), `refused by the default policy: no rule covers it`},
		{acl.MeshWrite, `refused by operator = "read" of the policy "p0"`},
		{acl.IntentionWrite("web"), `allowed by service "web" { policy = "read" intentions = "write" } of the policy "p1"`},
	} {
		if got := a.Explain(tt.right).String(); got != tt.want {
			t.Errorf("%s is %s, want %s", tt.right, got, tt.want)
		}
	}
}

// TestUnreadablePolicy checks that a caller has no rights if nobody knows what is denied to it.
func TestUnreadablePolicy(t *testing.T) {
	a := acl.Compile([]acl.NamedPolicy{
		{Name: "all", Policy: acl.ParseStored(acl.GlobalManagement.Rules)},
		{Name: "broken", Policy: acl.ParseStored(`key "a" {`)},
	}, acl.Options{DefaultAllow: true})
	if a.Allows(acl.KeyRead("a")) || a.Allows(acl.Right{Resource: acl.KeyResource, Access: acl.ReadAll}) || a.Rights() == acl.Everything {
		t.Error("something is allowed")
	}
	if got := a.Explain(acl.KeyRead("a")).String(); got != `refused: the policy "broken" cannot be parsed` {
		t.Error(got)
	}
	if !a.Allows(acl.Anyone) {
		t.Error("what is open to everyone is refused")
	}
}

// names are the names and prefixes of the random rules below: many are prefixes of others.
var names = []string{"", "a", "a/", "a/b", "a/b/", "a/b/c", "a/c", "a0", "ab", "b", "b/", "b/a", "é"}

// randomRules returns a few rules for keys and services.
func randomRules(r *rand.Rand) []acl.Rule {
	levels := []acl.Access{acl.Deny, acl.Read, acl.Write}
	var rules []acl.Rule
	for range r.IntN(8) {
		rule := acl.Rule{Resource: acl.KeyResource, Name: names[r.IntN(len(names))], Prefix: r.IntN(2) == 0, Access: levels[r.IntN(3)]}
		if r.IntN(3) == 0 {
			rule.Resource = acl.ServiceResource
			if r.IntN(2) == 0 {
				rule.Intentions = levels[r.IntN(3)]
			}
		}
		rules = append(rules, rule)
	}
	return rules
}

// everyRight returns all rights to all names.
func everyRight() []acl.Right {
	var all []acl.Right
	for _, n := range append([]string{"*", "x", "a/b/c/d", "a/bc"}, names...) {
		all = append(all, acl.KeyRead(n), acl.KeyWrite(n), acl.KeyWritePrefix(n), acl.ServiceRead(n), acl.ServiceWrite(n), acl.IntentionRead(n), acl.IntentionWrite(n))
	}
	return all
}

func compiled(opts acl.Options, rules ...[]acl.Rule) *acl.Authorizer {
	var list []acl.NamedPolicy
	for _, r := range rules {
		list = append(list, acl.NamedPolicy{Policy: &acl.Policy{Rules: r}})
	}
	return acl.Compile(list, opts)
}

// TestMergeInAnyOrder checks that neither the order of policies nor that of rules decides.
func TestMergeInAnyOrder(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range tier.Size(200, 2000) {
		sets := [][]acl.Rule{randomRules(r), randomRules(r), randomRules(r)}
		opts := acl.Options{DefaultAllow: r.IntN(2) == 0}
		one := compiled(opts, sets...)
		slices.Reverse(sets)
		all := slices.Concat(sets...)
		r.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
		for _, other := range []*acl.Authorizer{compiled(opts, sets...), compiled(opts, all)} {
			for _, right := range everyRight() {
				if one.Allows(right) != other.Allows(right) {
					t.Fatalf("%s depends on the order of %v", right, sets)
				}
			}
		}
	}
}

// TestFindsTheRule compares the look-up with one that looks at every rule.
func TestFindsTheRule(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	for range 2000 {
		rules := randomRules(r)
		a := compiled(acl.Options{}, rules)
		for _, name := range append([]string{"x", "a/b/c/d", "a/bc"}, names...) {
			want := slowly(rules, name)
			if got := a.Allows(acl.KeyRead(name)); got != (want == acl.Read || want == acl.Write) {
				t.Fatalf("%v: %q is %q, but to read it is allowed: %t", rules, name, want, got)
			}
			if got := a.Allows(acl.KeyWrite(name)); got != (want == acl.Write) {
				t.Fatalf("%v: %q is %q, but to write it is allowed: %t", rules, name, want, got)
			}
		}
	}
}

// slowly returns the level for a key.
func slowly(rules []acl.Rule, name string) acl.Access {
	order := []acl.Access{acl.Deny, acl.Write, acl.Read}
	best, level := -1, acl.Access("")
	for _, rule := range rules {
		weight := len(rule.Name)
		switch {
		case rule.Resource != acl.KeyResource:
			continue
		case !rule.Prefix && rule.Name == name:
			weight = 1000
		case !rule.Prefix || !strings.HasPrefix(name, rule.Name):
			continue
		}
		if weight > best || weight == best && slices.Index(order, rule.Access) < slices.Index(order, level) {
			best, level = weight, rule.Access
		}
	}
	return level
}

// TestNarrowRuleChangesNothingElse checks that a further rule changes only the rights to the names
// that it covers.
func TestNarrowRuleChangesNothingElse(t *testing.T) {
	r := rand.New(rand.NewPCG(5, 6))
	for range 2000 {
		rules := randomRules(r)
		rule := acl.Rule{Resource: acl.KeyResource, Name: names[r.IntN(len(names))], Prefix: r.IntN(2) == 0, Access: acl.Write}
		before, after := compiled(acl.Options{}, rules), compiled(acl.Options{}, append(slices.Clone(rules), rule))
		for _, name := range names {
			if name == rule.Name || rule.Prefix && strings.HasPrefix(name, rule.Name) {
				continue
			}
			for _, right := range []acl.Right{acl.KeyRead(name), acl.KeyWrite(name), acl.ServiceRead(name)} {
				if before.Allows(right) != after.Allows(right) {
					t.Fatalf("%s: %v and then %s", right, rules, rule)
				}
			}
		}
	}
}

// BenchmarkAllows decides with 1,000 rules.
func BenchmarkAllows(b *testing.B) {
	var rules strings.Builder
	for i := range 500 {
		fmt.Fprintf(&rules, "service \"service-%d\" { policy = \"write\" }\nservice_prefix \"team-%d-\" { policy = \"read\" }\n", i, i)
	}
	a := policies(b, acl.Options{}, rules.String())
	for _, name := range []string{"service-77", "team-42-web", "unknown"} {
		right := acl.ServiceRead(name)
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				a.Allows(right)
			}
		})
	}
}
