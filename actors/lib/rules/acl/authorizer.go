package acl

import "weak"

// NamedPolicy is a policy with the name by which people know it.
type NamedPolicy struct {
	Name   string
	Policy *Policy
}

// Options are the settings of an agent that decide with the rules.
type Options struct {
	// DefaultAllow allows what no rule covers, except access to the ACLs themselves and to
	// snapshots: acl.default_policy = "allow".
	DefaultAllow bool

	// KeyList lets ListPrefix need the level "list": acl.enable_key_list_policy.
	KeyList bool
}

// Authorizer decides with the rules of all policies of a caller. It never changes.
type Authorizer struct {
	opts       Options
	sets       [resources]ruleset
	lowered    [resources]*ruleset // the same rules with lower-case names; nil where case matters
	sources    []source
	unreadable string // the name of a policy that cannot be read
	everything bool
	self       weak.Pointer[Authorizer] // made once, because weak.Make takes a lock
}

var _ Rights = (*Authorizer)(nil)

// source is where a rule stands.
type source struct {
	policy string
	rule   Rule
}

// The resources by number.
const (
	aclSet = iota
	agentSet
	eventSet
	identitySet
	intentionSet
	keySet
	keyringSet
	meshSet
	nodeSet
	operatorSet
	peeringSet
	querySet
	serviceSet
	sessionSet
	resources
)

// setOf returns the number of a resource, or -1.
func setOf(r Resource) int {
	switch r {
	case ServiceResource:
		return serviceSet
	case NodeResource:
		return nodeSet
	case KeyResource:
		return keySet
	case ACLResource:
		return aclSet
	case AgentResource:
		return agentSet
	case EventResource:
		return eventSet
	case IdentityResource:
		return identitySet
	case IntentionResource:
		return intentionSet
	case KeyringResource:
		return keyringSet
	case MeshResource:
		return meshSet
	case OperatorResource:
		return operatorSet
	case PeeringResource:
		return peeringSet
	case QueryResource:
		return querySet
	case SessionResource:
		return sessionSet
	}
	return -1
}

// Compile merges policies. Of rules for the same name, deny beats write, which beats list and
// read; the order of the policies does not matter.
func Compile(policies []NamedPolicy, opts Options) *Authorizer {
	a := &Authorizer{opts: opts}
	a.self = weak.Make(a)
	var rules [resources]map[string]*entry
	for i := range rules {
		rules[i] = map[string]*entry{}
	}
	for _, p := range policies {
		if p.Policy.Unreadable != nil && a.unreadable == "" {
			a.unreadable = p.Name
		}
		for _, r := range p.Policy.Rules {
			set := setOf(r.Resource)
			if set < 0 {
				continue
			}
			from := int32(len(a.sources))
			a.sources = append(a.sources, source{p.Name, r})
			w, _ := wordFor(r.Resource)
			merge(rules[set], r.Name, r.Prefix || !w.named, grant{gradeOf(r.Access), from})
			if set == serviceSet && r.Intentions != "" {
				merge(rules[intentionSet], r.Name, r.Prefix, grant{gradeOf(r.Intentions), from})
			}
		}
	}
	deriveIntentions(rules[serviceSet], rules[intentionSet])
	for i := range rules {
		a.sets[i] = newRuleset(rules[i])
	}
	for _, i := range []int{meshSet, peeringSet} {
		if len(a.sets[i].entries) == 0 {
			a.sets[i] = a.sets[operatorSet]
		}
	}
	a.compileCases(&rules)
	a.everything = a.writesEverything()
	return a
}

// deriveIntentions adds rules for the intentions of services whose rules have no level for them.
// Who may see a service may see its intentions, but not change them.
func deriveIntentions(services, intentions map[string]*entry) {
	derive := func(name string, prefix bool, g grant) {
		if g.grade == noGrade {
			return
		}
		if e := intentions[name]; e != nil && (prefix && e.prefix.grade != noGrade || !prefix && e.exact.grade != noGrade) {
			return
		}
		g.grade = min(g.grade, readable)
		merge(intentions, name, prefix, g)
	}
	for name, e := range services {
		derive(name, false, e.exact)
		derive(name, true, e.prefix)
	}
}

func (a *Authorizer) writesEverything() bool {
	if a.unreadable != "" {
		return false
	}
	for i := range a.sets {
		if allowed, _ := a.decide(i, a.sets[i].findEvery(writable), writable); !allowed {
			return false
		}
	}
	return true
}

// Rights returns the authorizer, or Everything if it allows everything, for code that compares
// rights with Everything to be quick.
func (a *Authorizer) Rights() Rights {
	if a.everything {
		return Everything
	}
	return a
}

// Allows implements Rights.
func (a *Authorizer) Allows(r Right) bool {
	if a.everything {
		return true
	}
	allowed, _ := a.check(r)
	return allowed
}

// ReadsAny reports whether at least one object of a resource may be read.
func (a *Authorizer) ReadsAny(r Resource) bool {
	set := setOf(r)
	if set < 0 || a.unreadable != "" {
		return false
	}
	allowed, _ := a.decide(set, a.sets[set].findAny(readable), readable)
	return allowed
}

// check returns whether the caller has a right, and the rule that decides; its grade is noGrade
// if no rule does.
func (a *Authorizer) check(r Right) (allowed bool, by grant) {
	if r == Anyone {
		return true, grant{}
	}
	set, need := setOf(r.Resource), gradeOf(r.Access)
	if set < 0 || need <= denied || a.unreadable != "" {
		return false, grant{}
	}
	s := &a.sets[set]
	switch {
	case r.Access == ReadAll:
		by = s.findEvery(need)
	case r.Access == WriteAny:
		by = s.findAny(need)
	case set != keySet && r.Access != Read && r.Access != Write:
		return false, grant{}
	case r.Access == ReadPrefix, r.Access == WritePrefix:
		by = s.findBelow(r.Name, need)
	case r.Access == ListPrefix && !a.opts.KeyList:
		return true, grant{}
	case set == intentionSet && r.Name == "*" && need == writable:
		by = s.findEvery(need)
	case set == intentionSet && r.Name == "*":
		by = s.findAny(need)
	default:
		by = a.findAnyCase(set, r.Name, need)
	}
	return a.decide(set, by, need)
}

func (a *Authorizer) decide(set int, by grant, need grade) (bool, grant) {
	if by.grade == noGrade {
		return a.opts.DefaultAllow && set != aclSet, by
	}
	return by.grade >= need, by
}
