package state

import (
	"strings"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/wire"
)

// ACLBuiltinPolicies returns new copies of the built-in policies, which the leader creates.
func ACLBuiltinPolicies() (all []*wire.ACLPolicy) {
	for _, b := range []acl.BuiltinPolicy{acl.GlobalManagement, acl.GlobalReadOnly} {
		p := &wire.ACLPolicy{ID: b.ID, Name: b.Name, Description: b.Description, Rules: b.Rules}
		p.SetHash()
		all = append(all, p)
	}
	return all
}

// ACLBuiltinPolicy returns a new copy of the built-in policy with this ID, or nil.
func ACLBuiltinPolicy(id string) *wire.ACLPolicy {
	for _, p := range ACLBuiltinPolicies() {
		if p.ID == id {
			return p
		}
	}
	return nil
}

// hasBuiltinRules reports whether the rules are those of the built-in policy, or those that Consul
// before 1.17 gave it: these have no workload identities. Servers of two versions may lead in turn.
func hasBuiltinRules(builtin *wire.ACLPolicy, rules string) bool {
	before, rest, _ := strings.Cut(builtin.Rules, "\n"+string(acl.IdentityResource)+"_prefix ")
	_, after, _ := strings.Cut(rest, "}")
	return rules == builtin.Rules || rules == before+after
}
