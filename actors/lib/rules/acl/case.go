package acl

import "github.com/actor-consul/consul/messages/identity"

// Rules are case-sensitive, but the catalog, config entries, prepared queries and DNS are not: "DB" and "db" are one service. A
// caller with write access to all services except "db" must not reach it as "DB". A rule that restricts a broader rule therefore
// applies to every spelling of its name. A rule never grants access to a different spelling.

// caseInsensitive lists the resources whose objects are looked up without regard to case.
var caseInsensitive = []int{serviceSet, intentionSet, nodeSet, sessionSet, querySet}

// lowerCased returns the rules with lower-case names. Of two rules that differ only in case, the more restrictive one remains.
func lowerCased(rules map[string]*entry) ruleset {
	lowered := make(map[string]*entry, len(rules))
	restrict := func(old *grant, g grant) {
		if g.grade != noGrade && (old.grade == noGrade || g.grade < old.grade || g.grade == old.grade && g.source < old.source) {
			*old = g
		}
	}
	for name, e := range rules {
		name = identity.Fold(name)
		if lowered[name] == nil {
			lowered[name] = &entry{name: name}
		}
		restrict(&lowered[name].exact, e.exact)
		restrict(&lowered[name].prefix, e.prefix)
	}
	return newRuleset(lowered)
}

// compileCases prepares findAnyCase.
func (a *Authorizer) compileCases(rules *[resources]map[string]*entry) {
	for _, set := range caseInsensitive {
		a.lowered[set] = &a.sets[set]
		for name := range rules[set] {
			if name != identity.Fold(name) {
				lowered := lowerCased(rules[set])
				a.lowered[set] = &lowered
				break
			}
		}
	}
}

// findAnyCase returns the rule that decides about a name: the rule for this spelling, unless a more specific rule for a different
// spelling grants less than need.
func (a *Authorizer) findAnyCase(set int, name string, need grade) grant {
	by, lowered := a.sets[set].find(name), a.lowered[set]
	if lowered == nil || lowered.least.grade == noGrade || lowered.least.grade >= need || by.grade != noGrade && by.grade < need {
		return by
	}
	lower := identity.Fold(name)
	if lower == name && lowered == &a.sets[set] {
		return by
	}
	if other := lowered.find(lower); other.grade != noGrade && other.grade < need && a.moreSpecific(other, by) {
		return other
	}
	return by
}

// moreSpecific reports whether g takes precedence over other, given that both match a name. other may be no rule.
func (a *Authorizer) moreSpecific(g, other grant) bool {
	if other.grade == noGrade {
		return true
	}
	rule, otherRule := a.sources[g.source].rule, a.sources[other.source].rule
	return otherRule.Prefix && (!rule.Prefix || len(rule.Name) > len(otherRule.Name))
}
