package state

import (
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/go-memdb"

	"github.com/actor-consul/consul/actors/lib/state/tables"
	"github.com/actor-consul/consul/messages/wire"
)

func (f *fixture) policies(names ...string) *fixture {
	f.t.Helper()
	req := &wire.ACLPolicyBatchSet{}
	for _, name := range names {
		req.Policies = append(req.Policies, &wire.ACLPolicy{ID: "id-" + name, Name: name})
	}
	return f.must(func(tx *Tx) error { return tx.ACLPolicySet(req) })
}

func (f *fixture) roles(policy string, names ...string) *fixture {
	f.t.Helper()
	req := &wire.ACLRoleBatchSet{}
	for _, name := range names {
		req.Roles = append(req.Roles, &wire.ACLRole{ID: "id-" + name, Name: name, Policies: links(policy)})
	}
	return f.must(func(tx *Tx) error { return tx.ACLRoleSet(req) })
}

func (f *fixture) setToken(t *wire.ACLToken, opts wire.ACLTokenBatchSet) error {
	opts.Tokens = []*wire.ACLToken{t}
	return f.try(func(tx *Tx) error { return tx.ACLTokenSet(&opts) })
}

// links returns links to the objects with these names, without the names.
func links(names ...string) (all []wire.ACLLink) {
	for _, name := range names {
		all = append(all, wire.ACLLink{ID: "id-" + name})
	}
	return all
}

func linkNames(links []wire.ACLLink) (all []string) {
	for _, l := range links {
		all = append(all, l.Name)
	}
	return all
}

func TestTokenChecks(t *testing.T) {
	f := newFixture(t).policies("p").roles("p", "r")
	noError(t, f.setToken(&wire.ACLToken{AccessorID: "a", SecretID: "s", Policies: links("p")}, wire.ACLTokenBatchSet{}))
	for _, c := range []struct {
		name  string
		token wire.ACLToken
		opts  wire.ACLTokenBatchSet
		err   string
	}{
		{"no secret", wire.ACLToken{AccessorID: "b"}, wire.ACLTokenBatchSet{}, "Missing ACL Token SecretID"},
		{"no accessor", wire.ACLToken{SecretID: "b"}, wire.ACLTokenBatchSet{}, "Missing ACL Token AccessorID"},
		{"other secret", wire.ACLToken{AccessorID: "a", SecretID: "b"}, wire.ACLTokenBatchSet{}, "The ACL Token SecretID field is immutable"},
		{"unknown policy", wire.ACLToken{AccessorID: "b", SecretID: "b", Policies: links("x")}, wire.ACLTokenBatchSet{}, "No such policy with ID: id-x"},
		{"unknown role", wire.ACLToken{AccessorID: "b", SecretID: "b", Roles: links("x")}, wire.ACLTokenBatchSet{}, "No such role with ID: id-x"},
		{"unknown links allowed", wire.ACLToken{AccessorID: "b", SecretID: "b", Policies: links("x"), Roles: links("x")},
			wire.ACLTokenBatchSet{AllowMissingLinks: true}, ""},
		{"no rights", wire.ACLToken{AccessorID: "c", SecretID: "c", Policies: links("x")},
			wire.ACLTokenBatchSet{AllowMissingLinks: true, ProhibitUnprivileged: true}, "Token has no privileges"},
		{"unknown method", wire.ACLToken{AccessorID: "c", SecretID: "c", AuthMethod: "m"}, wire.ACLTokenBatchSet{}, "No such auth method with Name: m"},
		{"method of another datacenter", wire.ACLToken{AccessorID: "c", SecretID: "c", AuthMethod: "m"}, wire.ACLTokenBatchSet{FromReplication: true}, ""},
		{"local from another datacenter", wire.ACLToken{AccessorID: "d", SecretID: "d", Local: true},
			wire.ACLTokenBatchSet{FromReplication: true}, "Cannot replicate local tokens"},
	} {
		t.Run(c.name, func(t *testing.T) { errorIs(t, f.setToken(&c.token, c.opts), c.err) })
	}
}

func TestTokenCheckAndSet(t *testing.T) {
	f := newFixture(t)
	cas := wire.ACLTokenBatchSet{CAS: true}
	set := func(index uint64, description string) string {
		t.Helper()
		token := &wire.ACLToken{AccessorID: "a", SecretID: "s", Description: description, RaftIndex: wire.RaftIndex{ModifyIndex: index}}
		noError(t, f.setToken(token, cas))
		if got := f.View().ACLTokenByAccessor(nil, "a"); got != nil {
			return got.Description
		}
		return ""
	}
	equal(t, "after an update of nothing", set(7, "one"), "")
	equal(t, "after a create", set(0, "two"), "two")
	equal(t, "after a second create", set(0, "three"), "two")
	created := f.View().ACLTokenByAccessor(nil, "a")
	equal(t, "after an update", set(created.ModifyIndex, "four"), "four")
	equal(t, "after an old update", set(created.ModifyIndex, "five"), "four")
	equal(t, "CreateIndex", f.View().ACLTokenByAccessor(nil, "a").CreateIndex, created.CreateIndex)
}

// TestLinksAreCurrent checks that a reader sees the current names of policies and roles, and waits
// for them too.
func TestLinksAreCurrent(t *testing.T) {
	f := newFixture(t).policies("p", "q").roles("p", "r", "s")
	noError(t, f.setToken(&wire.ACLToken{AccessorID: "a", SecretID: "s", Policies: links("p", "q"), Roles: links("r", "s")}, wire.ACLTokenBatchSet{}))
	ws := memdb.NewWatchSet()
	token := f.View().ACLTokenBySecret(ws, "s")
	equalSlices(t, "policies", linkNames(token.Policies), []string{"p", "q"})
	f.policies("unrelated")
	equal(t, "waiting after an unrelated policy", !fired(ws), true)

	version := f.View().ACLTokenIndex()
	f.must(func(tx *Tx) error {
		return tx.ACLPolicySet(&wire.ACLPolicyBatchSet{Policies: []*wire.ACLPolicy{{ID: "id-p", Name: "renamed"}}})
	})
	equal(t, "waiting after a renamed policy", !fired(ws), false)
	equal(t, "same version", f.View().ACLTokenIndex() == version, false)
	f.must(func(tx *Tx) error { return tx.ACLPolicyDelete(&wire.ACLPolicyBatchDelete{PolicyIDs: []string{"id-q"}}) })
	f.must(func(tx *Tx) error { return tx.ACLRoleDelete(&wire.ACLRoleBatchDelete{RoleIDs: []string{"id-r"}}) })

	for _, token := range []*wire.ACLToken{f.View().ACLTokenBySecret(nil, "s"), f.View().ACLTokenByAccessor(nil, "A")} {
		equalSlices(t, "policies", linkNames(token.Policies), []string{"renamed"})
		equalSlices(t, "roles", linkNames(token.Roles), []string{"s"})
	}
	equalSlices(t, "policies of a role", linkNames(f.View().ACLRole(nil, "id-s").Policies), []string{"renamed"})
	_, roles := f.View().AllACLRoles(nil, "id-p")
	equal(t, "roles of a policy", len(roles), 1)
}

func TestNamesAreUnique(t *testing.T) {
	f := newFixture(t).policies("web").roles("web", "web")
	errorIs(t, f.try(func(tx *Tx) error {
		return tx.ACLPolicySet(&wire.ACLPolicyBatchSet{Policies: []*wire.ACLPolicy{{ID: "2", Name: "WEB"}}})
	}), `A policy with name "WEB" already exists`)
	errorIs(t, f.try(func(tx *Tx) error {
		return tx.ACLRoleSet(&wire.ACLRoleBatchSet{Roles: []*wire.ACLRole{{ID: "2", Name: "Web"}}})
	}),
		`A role with name "Web" already exists`)
	equal(t, "found by name", f.View().ACLPolicyByName(nil, "Web").ID, "id-web")
}

func TestBuiltinPoliciesKeepTheirRules(t *testing.T) {
	f := newFixture(t)
	set := func(change func(*wire.ACLPolicy)) error {
		policies := ACLBuiltinPolicies()
		change(policies[0])
		return f.try(func(tx *Tx) error { return tx.ACLPolicySet(&wire.ACLPolicyBatchSet{Policies: policies}) })
	}
	noError(t, set(func(*wire.ACLPolicy) {}))
	noError(t, set(func(p *wire.ACLPolicy) { p.Name = "root" }))
	errorIs(t, set(func(p *wire.ACLPolicy) { p.Rules = "" }), "Changing the Rules for the builtin global-management policy is not permitted")
	errorIs(t, set(func(p *wire.ACLPolicy) { p.Datacenters = []string{"dc1"} }),
		"Changing the Datacenters of the builtin global-management policy is not permitted")
	errorIs(t, f.try(func(tx *Tx) error {
		return tx.ACLPolicyDelete(&wire.ACLPolicyBatchDelete{PolicyIDs: []string{wire.ACLPolicyGlobalReadOnlyID}})
	}), "Deletion of the builtin builtin/global-read-only policy is not permitted")
	errorIs(t, f.try(func(tx *Tx) error {
		return tx.ACLTokenDelete(&wire.ACLTokenBatchDelete{TokenIDs: []string{wire.ACLTokenAnonymousID}})
	}), "Deletion of the builtin anonymous token is not permitted")
}

func TestBootstrapOnce(t *testing.T) {
	f := newFixture(t)
	bootstrap := func(id string, reset uint64) error {
		return f.try(func(tx *Tx) error {
			return tx.ACLBootstrap(&wire.ACLTokenBootstrap{Token: wire.ACLToken{AccessorID: id, SecretID: id}, ResetIndex: reset})
		})
	}
	noError(t, bootstrap("a", 0))
	errorIs(t, bootstrap("b", 0), "ACL bootstrap no longer allowed")
	errorIs(t, bootstrap("b", 99), "Invalid ACL bootstrap reset index")
	equal(t, "reset index", f.View().ACLBootstrapIndex(), 1)
	noError(t, bootstrap("b", 1))
	equal(t, "next reset index", f.View().ACLBootstrapIndex(), f.idx)
}

func TestAuthMethodTakesItsRulesAndTokens(t *testing.T) {
	f := newFixture(t)
	f.must(func(tx *Tx) error {
		return tx.ACLAuthMethodSet(&wire.ACLAuthMethodBatchSet{AuthMethods: []*wire.ACLAuthMethod{{Name: "m", Type: "jwt"}, {Name: "n", Type: "jwt"}}})
	})
	rule := func(id, method string) error {
		return f.try(func(tx *Tx) error {
			return tx.ACLBindingRuleSet(&wire.ACLBindingRuleBatchSet{BindingRules: []*wire.ACLBindingRule{{ID: id, AuthMethod: method}}})
		})
	}
	noError(t, rule("1", "m"))
	noError(t, rule("2", "n"))
	errorIs(t, rule("3", "x"), "failed inserting acl binding rule: auth method not found")
	for _, token := range []*wire.ACLToken{
		{AccessorID: "local", SecretID: "1", AuthMethod: "m", Local: true},
		{AccessorID: "global", SecretID: "2", AuthMethod: "M"}, // of a method in the primary datacenter
		{AccessorID: "other", SecretID: "3", AuthMethod: "n", Local: true},
	} {
		noError(t, f.setToken(token, wire.ACLTokenBatchSet{}))
	}
	f.must(func(tx *Tx) error {
		return tx.ACLAuthMethodDelete(&wire.ACLAuthMethodBatchDelete{AuthMethodNames: []string{"M"}})
	})
	_, rules := f.View().ACLBindingRules(nil, "")
	_, tokens := f.View().ACLTokens(nil, ACLTokenFilter{})
	equal(t, "rules", len(rules), 1)
	equal(t, "tokens", len(tokens), 2)
	equal(t, "local token", f.View().ACLTokenByAccessor(nil, "local") == nil, true)
}

func TestTokenFilters(t *testing.T) {
	f := newFixture(t).policies("p").roles("p", "r")
	for _, token := range []*wire.ACLToken{
		{AccessorID: "1", SecretID: "1", Policies: links("p"), Local: true}, {AccessorID: "2", SecretID: "2", Roles: links("r")},
		{AccessorID: "3", SecretID: "3", Policies: links("p")},
	} {
		noError(t, f.setToken(token, wire.ACLTokenBatchSet{}))
	}
	for _, c := range []struct {
		filter ACLTokenFilter
		want   string
	}{
		{ACLTokenFilter{}, "123"}, {ACLTokenFilter{Local: true, Global: true}, "123"},
		{ACLTokenFilter{Local: true}, "1"}, {ACLTokenFilter{Global: true}, "23"},
		{ACLTokenFilter{Policy: "id-p"}, "13"}, {ACLTokenFilter{Policy: "id-p", Global: true}, "3"},
		{ACLTokenFilter{Role: "ID-R"}, "2"}, {ACLTokenFilter{AuthMethod: "m"}, ""},
	} {
		_, tokens := f.View().ACLTokens(nil, c.filter)
		got := ""
		for _, token := range tokens {
			got += token.AccessorID
		}
		if got != c.want {
			t.Errorf("%+v: %q, want %q", c.filter, got, c.want)
		}
	}
}

func TestExpiredTokens(t *testing.T) {
	f := newFixture(t)
	for i, after := range []time.Duration{2, -2, -1, 1, 24 * 365 * 300} { // 300 years do not fit into nanoseconds
		at := noon.Add(after * time.Second)
		if i == 4 {
			at = noon.AddDate(300, 0, 0)
		}
		id := string(rune('a' + i))
		noError(t, f.setToken(&wire.ACLToken{AccessorID: id, SecretID: id, ExpirationTime: &at}, wire.ACLTokenBatchSet{}))
	}
	noError(t, f.setToken(&wire.ACLToken{AccessorID: "never", SecretID: "never"}, wire.ACLTokenBatchSet{}))
	expired, next := f.View().ACLExpired(false, noon, 10)
	equalSlices(t, "expired", expired, []string{"b", "c"})
	equal(t, "next", next, noon.Add(time.Second))
	expired, next = f.View().ACLExpired(false, noon, 1)
	equalSlices(t, "expired, at most one", expired, []string{"b"})
	equal(t, "next", next, noon.Add(-time.Second))
	expired, next = f.View().ACLExpired(true, noon, 10)
	equal(t, "expired local ones", len(expired), 0)
	equal(t, "next of none", next.IsZero(), true)
}

// TestACLSnapshot checks that everything is the same after a snapshot, whose links may come before
// what they link to.
func TestACLSnapshot(t *testing.T) {
	f := newFixture(t).policies("p").roles("p", "r")
	at := noon.Add(time.Hour)
	f.must(func(tx *Tx) error {
		return tx.ACLAuthMethodSet(&wire.ACLAuthMethodBatchSet{AuthMethods: []*wire.ACLAuthMethod{{Name: "m", Type: "jwt", Config: map[string]any{"a": "b"}}}})
	})
	f.must(func(tx *Tx) error {
		return tx.ACLBindingRuleSet(&wire.ACLBindingRuleBatchSet{BindingRules: []*wire.ACLBindingRule{{ID: "b", AuthMethod: "m"}}})
	})
	f.must(func(tx *Tx) error {
		return tx.SystemMetadataApply(&wire.SystemMetadataRequest{Op: wire.SystemMetadataUpsert, Entry: &wire.SystemMetadataEntry{Key: "k", Value: "v"}})
	})
	f.must(func(tx *Tx) error {
		return tx.ACLBootstrap(&wire.ACLTokenBootstrap{Token: wire.ACLToken{
			AccessorID: "a", SecretID: "s", Policies: links("p"), Roles: links("r"), AuthMethod: "m", ExpirationTime: &at,
		}})
	})
	type record struct {
		t     wire.MessageType
		value any
	}
	read := func(v *View) (all []record) {
		for t, value := range v.Records() {
			if t != wire.IndexRequestType {
				all = append(all, record{t, value})
			}
		}
		return all
	}
	records := read(f.View())
	equal(t, "records", len(records), 6)
	restorer := NewRestorer(f.idx)
	for i := len(records) - 1; i >= 0; i-- {
		known, err := restorer.Add(records[i].t, func(out any) error {
			reflect.ValueOf(out).Elem().Set(reflect.ValueOf(records[i].value).Elem())
			return nil
		})
		if !known || err != nil {
			t.Fatalf("%s: known %t, error %v", records[i].t, known, err)
		}
	}
	after := restorer.Commit().View()
	if got := read(after); !reflect.DeepEqual(got, records) {
		t.Errorf("records after the restore:\n%+v\nwant:\n%+v", got, records)
	}
	equalSlices(t, "links", linkNames(after.ACLTokenBySecret(nil, "s").Roles), []string{"r"})
	equal(t, "metadata", after.SystemMetadata(nil, "k"), "v")
}

func noError(t *testing.T, err error) {
	t.Helper()
	errorIs(t, err, "")
}

// TestSecretsAreHashedInIndex checks that the time of a look-up does not tell how much of a guessed secret is
// right: secrets with the same beginning have keys with different ones.
func TestSecretsAreHashedInIndex(t *testing.T) {
	const common = "0b1c2d3e-0000-4000-8000-00000000000"
	tokens := aclTables()[0].indexes
	secrets := tokens[slices.IndexFunc(tokens, func(ix *tables.Index) bool { return ix.Name == bySecret })]
	seen := map[byte]bool{}
	for _, end := range "0123456789abcdef" {
		seen[secrets.Fields(&wire.ACLToken{SecretID: common + string(end)})[0][0]] = true
	}
	if len(seen) < 2 {
		t.Error("the keys of secrets with the same beginning have the same beginning")
	}
}
