package replication

import (
	"slices"
	"strings"

	"github.com/actor-consul/consul/actors/lib/request/aclresolver"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/wire"
)

// Policies, roles and tokens change in separate log entries. In between, a token could get a permission that it has neither before nor
// after: it still links to a policy, for example, that has already become broader. Such a token is suspended until all else is written.

const suspendedPolicyID = "7e5b1c0a-52d4-4c6e-9b1f-3a8d0f6e2c47"

// suspendedPolicy returns the policy that denies everything. It exists only while tokens are suspended.
func suspendedPolicy() *wire.ACLPolicy {
	p := &wire.ACLPolicy{
		ID: suspendedPolicyID, Name: "suspended-" + suspendedPolicyID, Description: "Denies everything while ACL replication updates a token",
		Rules: strings.ReplaceAll(acl.GlobalManagement.Rules, `"write"`, `"deny"`),
	}
	p.SetHash()
	return p
}

// suspended returns the token with suspendedPolicy as its only grant. Its hash changes, so any later leader repairs it.
func suspended(t *wire.ACLToken) *wire.ACLToken {
	s := *t
	s.Policies, s.Roles, s.ACLIdentities = []wire.ACLLink{{ID: suspendedPolicyID}}, nil, wire.ACLIdentities{}
	s.SetHash()
	return &s
}

// transition lists the policies and roles after each log entry of a plan.
type transition struct {
	from, to                  aclSet
	beforeTokens, afterTokens []aclSet // before and after the tokens are updated
}

// ruleChecker compares the permissions of tokens in one datacenter.
type ruleChecker struct {
	datacenter string
	comparer   *acl.Comparer
}

func newRuleChecker(datacenter string, defaultAllow bool) *ruleChecker {
	return &ruleChecker{datacenter: datacenter, comparer: acl.NewComparer(defaultAllow)}
}

// widens reports whether a token that changes from was to next would have a permission on the way that it has at neither end.
func (c *ruleChecker) widens(way transition, was, next *wire.ACLToken) bool {
	if len(way.beforeTokens) == 0 && was == next && len(way.from.roles) == len(way.to.roles) { // at most one log entry concerns it
		return false
	}
	first, last := c.rulesOf(was, way.from), c.rulesOf(next, way.to)
	exceeds := func(t *wire.ACLToken) func(aclSet) bool {
		return func(s aclSet) bool { return c.comparer.Exceeds(c.rulesOf(t, s), first, last) }
	}
	return slices.ContainsFunc(way.beforeTokens, exceeds(was)) || slices.ContainsFunc(way.afterTokens, exceeds(next))
}

func (c *ruleChecker) rulesOf(t *wire.ACLToken, s aclSet) []string {
	return aclresolver.TokenRules(c.datacenter, t, s.policies, s.roles)
}
