package acl

import (
	"crypto/sha256"
	"fmt"
	"slices"
)

// Comparer checks the intermediate states of a change to several policies and roles. It is not safe for concurrent use.
type Comparer struct {
	defaultAllow bool
	verdicts     map[[sha256.Size]byte]bool // many tokens have the same rules
}

// NewComparer returns a Comparer for a default policy.
func NewComparer(defaultAllow bool) *Comparer {
	return &Comparer{defaultAllow: defaultAllow, verdicts: map[[sha256.Size]byte]bool{}}
}

// Exceeds reports whether the mixed rules allow something that both the first and the last rules deny.
func (c *Comparer) Exceeds(mixed, first, last []string) bool {
	if slices.Equal(mixed, first) || slices.Equal(mixed, last) {
		return false
	}
	key := sha256.Sum256(fmt.Appendf(nil, "%q%q%q", mixed, first, last))
	verdict, known := c.verdicts[key]
	if !known {
		rules := ParseStored(GlobalManagement.Rules).Rules // one rule for each resource
		compile := func(texts []string) *Authorizer {
			parsed := make([]NamedPolicy, len(texts))
			for i, text := range texts {
				parsed[i] = NamedPolicy{Name: "policy", Policy: ParseStored(text)}
				rules = append(rules, parsed[i].Policy.Rules...)
			}
			return Compile(parsed, Options{DefaultAllow: c.defaultAllow})
		}
		between, before, after := compile(mixed), compile(first), compile(last)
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
