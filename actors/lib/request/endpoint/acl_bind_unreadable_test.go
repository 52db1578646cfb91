package endpoint

import (
	"cmp"
	"errors"
	"testing"

	"github.com/actor-consul/consul/actors/lib/rules/authmethod"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// unreadableLogin returns loginStore and an identity whose env is "prod", and whose team and groups are unreadable.
func unreadableLogin(t *testing.T) (*state.Store, *authmethod.Identity) {
	s, config := loginStore(t)
	id, err := config.(*authmethod.JWT).Identity(map[string]any{"env": "prod", "_claim_names": map[string]any{"team": "a", "groups": "a"}})
	if err != nil {
		t.Fatal(err)
	}
	return s, id
}

func TestSelectUnreadableClaims(t *testing.T) {
	s, id := unreadableLogin(t)
	for selector, want := range map[string]bool{
		`x not in list.groups`: false, `not x in list.groups`: false, `list.groups is empty`: false, `list["groups"] is empty`: false,
		`value.team != x`: false, `value.team == ""`: false, `value.team not matches x`: false, `"/value/team" is empty`: false,
		`groups not in list`: false, `not groups in list`: false, `list not contains groups`: false, `groups in list`: false,
		`list is empty`: false, `not (list is not empty)`: false, `team not in value`: false,
		`env in value`: true, `other not in value`: true, `value.env == prod or groups not in list`: true,
	} {
		if got, err := selects(aclEnv(s), selector, id); err != nil || got != want {
			t.Errorf("%s: %t, %v, want %t", selector, got, err, want)
		}
	}
}

// TestSkippedRuleNeverWidensAccess binds the policy "base" to everyone. A second rule binds "extra-a", directly or through a role.
func TestSkippedRuleNeverWidensAccess(t *testing.T) {
	const (
		base = `key_prefix "app/" { policy = "write" } key "app/db" { policy = "write" } operator = "write"
			service_prefix "" { policy = "read" intentions = "write" }`
		deny = `key "app/secret" { policy = "deny" }`
	)
	for name, tt := range map[string]struct {
		rules, selector, bindType, bindName, locality, defaultPolicy string
		datacenters                                                  []string
		rejected                                                     bool
	}{
		"only grants":                {rules: `key_prefix "" { policy = "read" } acl = "write"`},
		"denies nothing granted":     {rules: `key "other" { policy = "deny" }`},
		"default allow":              {rules: `key "other" { policy = "read" }`, defaultPolicy: "allow", rejected: true},
		"deny":                       {rules: deny, rejected: true},
		"longer read-only prefix":    {rules: `key_prefix "app/db" { policy = "read" }`, rejected: true},
		"mesh overrides operator":    {rules: `mesh = "read"`, rejected: true},
		"intentions":                 {rules: `service "db" { policy = "read" intentions = "deny" }`, rejected: true},
		"role":                       {rules: deny, bindType: "role", rejected: true},
		"negation":                   {rules: deny, selector: `not (staff in list.groups)`, rejected: true},
		"decided by another claim":   {rules: deny, selector: `value.env == test and x in list.groups`},
		"name with the claim":        {rules: deny, selector: `env in value`, bindName: "extra-${value.team}", rejected: true},
		"name completed as empty":    {rules: `acl = "write"`, selector: `env in value`, bindName: "extra-a${value.team}"},
		"name that cannot match":     {rules: deny, selector: `env in value`, bindName: "other-${value.team}"},
		"other datacenter":           {rules: deny, datacenters: []string{"dc2"}},
		"other datacenter, globally": {rules: deny, datacenters: []string{"dc2"}, locality: "global", rejected: true},
	} {
		t.Run(name, func(t *testing.T) {
			s, id := unreadableLogin(t)
			write(t, s, func(tx *state.Tx) error {
				return errors.Join(
					tx.ACLPolicySet(&wire.ACLPolicyBatchSet{Policies: []*wire.ACLPolicy{
						{ID: reader, Name: "base", Rules: base}, {ID: unknown, Name: "Extra-A", Rules: tt.rules, Datacenters: tt.datacenters},
					}}),
					tx.ACLRoleSet(&wire.ACLRoleBatchSet{Roles: []*wire.ACLRole{{ID: team, Name: "extra-a", Policies: []wire.ACLLink{{ID: unknown}}}}}),
					tx.ACLBindingRuleSet(&wire.ACLBindingRuleBatchSet{BindingRules: []*wire.ACLBindingRule{
						{ID: "a", AuthMethod: "m", BindType: "policy", BindName: "base"},
						{
							ID: "b", AuthMethod: "m", Selector: cmp.Or(tt.selector, "contractors in list.groups"),
							BindType: cmp.Or(tt.bindType, "policy"), BindName: cmp.Or(tt.bindName, "extra-a"),
						},
					}}))
			})
			env := aclEnv(s)
			env.ACL.DefaultPolicy = cmp.Or(tt.defaultPolicy, "deny")
			token, err := loginToken(env, &wire.ACLAuthMethod{Name: "m", TokenLocality: tt.locality}, nil, id)
			if tt.rejected && !errors.Is(err, ErrMayBeRestricted) || !tt.rejected && (err != nil || len(token.Policies) != 1) {
				t.Errorf("%+v, %v", token, err)
			}
		})
	}
}
