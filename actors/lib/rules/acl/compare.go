package acl

import (
	"crypto/sha256"
	"fmt"
	"slices"
)

// Comparer checks the intermediate states of a change to several policies and roles. It is not safe for concurrent use.
type Comparer struct {
	defaultAllow bool
	parsed       map[string]*Policy
	verdicts     map[[sha256.Size]byte]bool // many tokens have the same rules
}

// NewComparer returns a Comparer for a default policy.
func NewComparer(defaultAllow bool) *Comparer {
	return &Comparer{defaultAllow: defaultAllow, parsed: map[string]*Policy{}, verdicts: map[[sha256.Size]byte]bool{}}
}

func (c *Comparer) parse(text string) *Policy {
	if c.parsed[text] == nil {
		c.parsed[text] = ParseStored(text)
	}
	return c.parsed[text]
}

// Compile returns the authorizer for the rules of several policies.
func (c *Comparer) Compile(texts []string) *Authorizer {
	policies := make([]NamedPolicy, len(texts))
	for i, text := range texts {
		policies[i] = NamedPolicy{Name: "policy", Policy: c.parse(text)}
	}
	return Compile(policies, Options{DefaultAllow: c.defaultAllow})
}

// Exceeds reports whether the mixed rules allow something that both the first and the last rules deny.
func (c *Comparer) Exceeds(mixed, first, last []string) bool {
	if slices.Equal(mixed, first) || slices.Equal(mixed, last) {
		return false
	}
	key := sha256.Sum256(fmt.Appendf(nil, "%q%q%q", mixed, first, last))
	verdict, known := c.verdicts[key]
	if !known {
		var rules []Rule
		texts := slices.Concat(mixed, first, last, []string{GlobalManagement.Rules}) // that policy has a rule for each resource
		slices.Sort(texts)
		for _, text := range slices.Compact(texts) {
			rules = append(rules, c.parse(text).Rules...)
		}
		between, before, after := c.Compile(mixed), c.Compile(first), c.Compile(last)
		verdict = slices.ContainsFunc(Probes(rules), func(r Right) bool { return between.Allows(r) && !before.Allows(r) && !after.Allows(r) })
		c.verdicts[key] = verdict
	}
	return verdict
}

// Probes returns one permission for each set of names that the rules can tell apart: a rule's own name, and a longer one below it.
func Probes(rules []Rule) (all []Right) {
	for _, rule := range rules {
		for _, name := range []string{rule.Name, rule.Name + "\x00"} {
			for _, access := range []Access{Read, List, Write} {
				all = append(all, Right{Resource: rule.Resource, Access: access, Name: name})
				if rule.Resource == ServiceResource {
					all = append(all, Right{Resource: IntentionResource, Access: access, Name: name})
				}
			}
		}
	}
	return all
}
