package endpoint

import (
	"encoding/json"
	"reflect"
	"testing"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/rules/authmethod"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// loginStore is aclStore with an auth method that maps the claims team and env, and the list groups.
func loginStore(t *testing.T) (*state.Store, authmethod.Method) {
	s := aclStore(t)
	method := &wire.ACLAuthMethod{Name: "m", Type: "jwt", Config: map[string]any{
		"JWKSURL": "https://issuer.example", "ClaimMappings": map[string]any{"team": "team", "env": "env"}, "ListClaimMappings": map[string]any{"groups": "groups"},
	}}
	write(t, s, func(tx *state.Tx) error {
		return tx.ACLAuthMethodSet(&wire.ACLAuthMethodBatchSet{AuthMethods: []*wire.ACLAuthMethod{method}})
	})
	config, err := authmethod.Parse(method)
	if err != nil {
		t.Fatal(err)
	}
	return s, config
}

func TestBindingRulesAreChecked(t *testing.T) {
	s, _ := loginStore(t)
	const bad = "Invalid Binding Rule: invalid BindName or BindVars: "
	for _, c := range []struct {
		name string
		rule wire.ACLBindingRule
		err  string
	}{
		{"service", wire.ACLBindingRule{AuthMethod: "m", BindType: "service", BindName: "${value.team}-${ value.env }", Selector: `value.env != "test" and "ops" in list.groups`}, ""},
		{"read-only policy", wire.ACLBindingRule{AuthMethod: "m", BindType: "policy", BindName: "builtin/global-read-only"}, ""},
		{"no method", wire.ACLBindingRule{BindType: "role", BindName: "a"}, "Invalid Binding Rule: no AuthMethod is set"},
		{"unknown method", wire.ACLBindingRule{AuthMethod: "x", BindType: "role", BindName: "a"}, `cannot find auth method with name "x"`},
		{"no type", wire.ACLBindingRule{AuthMethod: "m", BindName: "a"}, "Invalid Binding Rule: no BindType is set"},
		{"no name", wire.ACLBindingRule{AuthMethod: "m", BindType: "role"}, "Invalid Binding Rule: no BindName is set"},
		{"unknown type", wire.ACLBindingRule{AuthMethod: "m", BindType: "group", BindName: "a"}, bad + `invalid Binding Rule: unknown BindType "group"`},
		{"selector of another type", wire.ACLBindingRule{AuthMethod: "m", BindType: "role", BindName: "a", Selector: "serviceaccount.name == x"},
			`invalid Binding Rule: Selector is invalid: Selector "serviceaccount.name" is not valid`},
		{"unknown variable", wire.ACLBindingRule{AuthMethod: "m", BindType: "node", BindName: "a-${value.x}"},
			bad + `failed to validate bindType "node": error interpreting template: 1:5: unknown variable accessed: value.x`},
		{"no end", wire.ACLBindingRule{AuthMethod: "m", BindType: "node", BindName: "${value.team"},
			bad + `failed to validate bindType "node": error interpreting template: an expression that begins with ${ has no closing }`},
		{"name", wire.ACLBindingRule{AuthMethod: "m", BindType: "service", BindName: "Web"}, bad + `failed to validate bindType "service": invalid bind name: "Web"`},
		{"escaped variable", wire.ACLBindingRule{AuthMethod: "m", BindType: "service", BindName: "$${value.team}"}, bad + `failed to validate bindType "service": invalid bind name: "${value.team}"`},
		{"template", wire.ACLBindingRule{AuthMethod: "m", BindType: "templated-policy", BindName: "builtin/x"},
			bad + `failed to validate bindType "templated-policy": Bind name for templated-policy bind type does not match existing template name: builtin/x`},
		{"variables without a template", wire.ACLBindingRule{AuthMethod: "m", BindType: "role", BindName: "a", BindVars: &wire.ACLTemplatedPolicyVariables{Name: "x"}},
			"invalid Binding Rule: BindVars cannot be set when bind type is not templated-policy."},
	} {
		t.Run(c.name, func(t *testing.T) {
			_, err := prepareACLBindingRule(aclEnv(s, acl.Write), &wire.ACLBindingRuleSetRequest{BindingRule: c.rule}, new(wire.ACLBindingRule))
			errorIs(t, err, c.err)
		})
	}
}

// TestLoginToken checks which rights binding rules give.
func TestLoginToken(t *testing.T) {
	s, config := loginStore(t)
	rules := func(all ...*wire.ACLBindingRule) {
		for i, r := range all {
			r.ID, r.AuthMethod = string(rune('a'+i)), "m"
		}
		write(t, s, func(tx *state.Tx) error {
			return tx.ACLBindingRuleSet(&wire.ACLBindingRuleBatchSet{BindingRules: all})
		})
	}
	rules(
		&wire.ACLBindingRule{BindType: "service", BindName: "${value.team}-api", Selector: "value.env == prod"},
		&wire.ACLBindingRule{BindType: "role", BindName: "${value.team}", Selector: `"dev" in list.groups`},
		&wire.ACLBindingRule{BindType: "policy", BindName: "reader", Selector: "value.env == test"},
		&wire.ACLBindingRule{BindType: "node", BindName: "${value.team}-box", Selector: "value.env == test"},
		&wire.ACLBindingRule{BindType: "templated-policy", BindName: "builtin/service", BindVars: &wire.ACLTemplatedPolicyVariables{Name: "${value.env}"}, Selector: "value.team == db"},
		&wire.ACLBindingRule{BindType: "service", BindName: "never", Selector: "value.team =="}, // Consul has accepted it
	)
	for _, c := range []struct {
		name      string
		team, env string
		groups    []string
		want, err string
	}{
		{"service", "Web", "prod", nil, `{"ServiceIdentities":[{"ServiceName":"web-api"}]}`, ""},
		{"role", "team", "", []string{"ops", "dev"}, `{"Roles":[{"ID":"` + team + `","Name":""}]}`, ""},
		{"role that does not exist", "x", "", []string{"dev"}, "", "Permission denied"},
		{"policy and node", "x", "test", nil, `{"Policies":[{"ID":"` + reader + `","Name":""}],"NodeIdentities":[{"NodeName":"x-box","Datacenter":"dc1"}]}`, ""},
		{"template", "db", "prod", nil,
			`{"ServiceIdentities":[{"ServiceName":"db-api"}],"TemplatedPolicies":[{"TemplateID":"00000000-0000-0000-0000-000000000003","TemplateName":"builtin/service","TemplateVariables":{"name":"prod"}}]}`, ""},
		{"nothing", "x", "", nil, "", "Permission denied"},
		{"rules in a claim", "db", `x" { policy = "read" } key_prefix "`, nil, "",
			`templated policy failed validation: service identity "x\" { policy = \"read\" } key_prefix \"" has an invalid name. Only lowercase alphanumeric characters, '-' and '_' are allowed`},
		{"a name that is invalid", "Web Team", "prod", nil, "", `invalid bind name: "web team-api"`},
	} {
		t.Run(c.name, func(t *testing.T) {
			id := config.Blank()
			id.Variables["value.team"], id.Variables["value.env"] = c.team, c.env
			fields := reflect.ValueOf(id.Fields) // its maps can be filled in
			fields.FieldByName("Value").SetMapIndex(reflect.ValueOf("team"), reflect.ValueOf(c.team))
			fields.FieldByName("Value").SetMapIndex(reflect.ValueOf("env"), reflect.ValueOf(c.env))
			fields.FieldByName("List").SetMapIndex(reflect.ValueOf("groups"), reflect.ValueOf(c.groups))
			token, err := loginToken(aclEnv(s), s.View().ACLAuthMethod(nil, "m"), nil, id)
			errorIs(t, err, c.err)
			if err != nil {
				return
			}
			got, err := json.Marshal(struct {
				Policies []wire.ACLLink `json:",omitempty"`
				Roles    []wire.ACLLink `json:",omitempty"`
				wire.ACLIdentities
			}{token.Policies, token.Roles, token.ACLIdentities})
			if err != nil {
				t.Fatal(err)
			}
			equal(t, "rights", string(got), c.want)
			equal(t, "local", token.Local, true)
		})
	}
}

// TestSelectMissingClaims has tokens log in that lack the claims that a selector compares.
func TestSelectMissingClaims(t *testing.T) {
	s, _ := loginStore(t)
	method, err := authmethod.Parse(&wire.ACLAuthMethod{Name: "m", Type: "jwt", Config: map[string]any{
		"JWKSURL": "a", "ClaimMappings": map[string]any{"a": "there", "b": "empty", "c": "none"}, "ListClaimMappings": map[string]any{"d": "there", "e": "empty", "f": "none"},
	}})
	if err != nil {
		t.Fatal(err)
	}
	id, err := method.(*authmethod.JWT).Identity(map[string]any{"a": "x", "b": "", "c": nil, "d": []any{"/x"}, "e": []any{}})
	if err != nil {
		t.Fatal(err)
	}
	for selector, want := range map[string]bool{
		`value.there == x`: true, `value.there != x`: false, `value.there != y`: true, `value.there is not empty`: true,
		`value.empty == ""`: true, `value.empty is empty`: true, `value.empty matches "^$"`: true, `value.empty != x`: true, `not value.empty == x`: true,
		`value.none == ""`: false, `value.none != x`: false, `not value.none == x`: false, `value.none is empty`: false, `value.none is not empty`: false,
		`value.none matches "^$"`: false, `value.none not matches x`: false, `x not in value.none`: false, `value.none not contains x`: false, `value.none is nil`: false,
		`list.there not contains "/x"`: false, `"x" not in list.there`: true, `x not in list.empty`: true, `list.empty is empty`: true,
		`x not in list.none`: false, `x in list.none`: false, `not x in list.none`: false, `list.none is empty`: false, `not (list.none is not empty)`: false,
		`not (value.there == y or value.none == x)`: false, `not (value.there == y and value.none == x)`: true, `value.none != y or value.there == x`: true,
		`none in value`: false, `none not in value`: true, `there in value`: true, `empty in value`: true, `none not in list`: true, `empty in list`: true,
	} {
		got, err := selects(aclEnv(s), selector, id)
		if err != nil || got != want {
			t.Errorf("%s: %t, %v, want %t", selector, got, err, want)
		}
	}
	for name, want := range map[string]int{"a-${value.there}": 1, "a-${value.none}": 0, "a-${value.removed}": 0} {
		b, err := bind(aclEnv(s), []*wire.ACLBindingRule{{BindType: "service", BindName: name}}, id)
		if err != nil || len(b.ServiceIdentities) != want {
			t.Errorf("%s gives %v, %v", name, b, err)
		}
	}
}
