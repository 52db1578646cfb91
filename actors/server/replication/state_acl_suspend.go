package replication

import (
	"crypto/sha256"
	"fmt"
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
	datacenter   string
	defaultAllow bool
	verdicts     map[[sha256.Size]byte]bool // many tokens have the same rules
}

func newRuleChecker(datacenter string, defaultAllow bool) *ruleChecker {
	return &ruleChecker{datacenter: datacenter, defaultAllow: defaultAllow, verdicts: map[[sha256.Size]byte]bool{}}
}

// widens reports whether a token that changes from was to next would have a permission on the way that it has at neither end.
func (c *ruleChecker) widens(way transition, was, next *wire.ACLToken) bool {
	if len(way.beforeTokens) == 0 && was == next && len(way.from.roles) == len(way.to.roles) { // at most one log entry concerns it
		return false
	}
	first, last := c.rulesOf(was, way.from), c.rulesOf(next, way.to)
	exceeds := func(t *wire.ACLToken) func(aclSet) bool {
		return func(s aclSet) bool { return c.exceeds(c.rulesOf(t, s), first, last) }
	}
	return slices.ContainsFunc(way.beforeTokens, exceeds(was)) || slices.ContainsFunc(way.afterTokens, exceeds(next))
}

func (c *ruleChecker) rulesOf(t *wire.ACLToken, s aclSet) []string {
	all, identities := linked(t.Policies, s.policies), []*wire.ACLIdentities{&t.ACLIdentities}
	for _, role := range linked(t.Roles, s.roles) {
		all, identities = append(all, linked(role.Policies, s.policies)...), append(identities, &role.ACLIdentities)
	}
	return aclresolver.Rules(c.datacenter, all, identities)
}

// exceeds reports whether the mixed rules allow something that both the first and the last rules deny.
func (c *ruleChecker) exceeds(mixed, first, last []string) bool {
	if slices.Equal(mixed, first) || slices.Equal(mixed, last) {
		return false
	}
	key := sha256.Sum256(fmt.Appendf(nil, "%q%q%q", mixed, first, last))
	verdict, known := c.verdicts[key]
	if !known {
		rules := acl.ParseStored(suspendedPolicy().Rules).Rules // one rule for each resource
		compile := func(texts []string) *acl.Authorizer {
			parsed := make([]acl.NamedPolicy, len(texts))
			for i, text := range texts {
				parsed[i] = acl.NamedPolicy{Name: "policy", Policy: acl.ParseStored(text)}
				rules = append(rules, parsed[i].Policy.Rules...)
			}
			return acl.Compile(parsed, acl.Options{DefaultAllow: c.defaultAllow})
		}
		between, before, after := compile(mixed), compile(first), compile(last)
		verdict = slices.ContainsFunc(probes(rules), func(r acl.Right) bool { return between.Allows(r) && !before.Allows(r) && !after.Allows(r) })
		c.verdicts[key] = verdict
	}
	return verdict
}

// probes returns one permission for each set of names that the rules can tell apart: a rule's own name, and a longer one below it.
func probes(rules []acl.Rule) (all []acl.Right) {
	for _, rule := range rules {
		for _, name := range []string{rule.Name, rule.Name + "\x00"} {
			for _, access := range []acl.Access{acl.Read, acl.List, acl.Write} {
				all = append(all, acl.Right{Resource: rule.Resource, Access: access, Name: name})
				if rule.Resource == acl.ServiceResource {
					all = append(all, acl.Right{Resource: acl.IntentionResource, Access: access, Name: name})
				}
			}
		}
	}
	return all
}
