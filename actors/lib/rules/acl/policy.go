package acl

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
)

// Deny is the level of a rule that allows nothing. The other levels are Read, List and Write.
const Deny Access = "deny"

// Rule is one rule of a policy, such as `key_prefix "app/" { policy = "read" }`.
type Rule struct {
	Resource Resource
	Prefix   bool   // the rule covers all names that begin with Name
	Name     string // "" where the resource has no names
	Access   Access // Deny, Read, Write, or for keys List

	// Intentions is the level for the intentions whose destination is the service of the rule.
	// Empty: Read if Access is Read or Write, else Deny.
	Intentions Access
}

// Policy is the content of a set of rules, in a canonical order. It is never changed.
type Policy struct {
	Rules []Rule

	// Unreadable says why rules from the log or a snapshot cannot be read. Consul wrote no such
	// rules. A caller with such a policy has no rights: what it denies is unknown.
	Unreadable error
}

// String returns the rules in the language of policies.
func (p *Policy) String() string {
	lines := make([]string, len(p.Rules))
	for i, r := range p.Rules {
		lines[i] = r.String()
	}
	return strings.Join(lines, "\n")
}

// String returns the rule in the language of policies, on one line.
func (r Rule) String() string {
	if w, _ := wordFor(r.Resource); !w.named {
		return string(r.Resource) + " = " + quote(string(r.Access))
	}
	text := string(r.Resource)
	if r.Prefix {
		text += prefixSuffix
	}
	text += " " + quote(r.Name) + " { policy = " + quote(string(r.Access))
	if r.Intentions != "" {
		text += " intentions = " + quote(string(r.Intentions))
	}
	return text + " }"
}

// quote returns text as a string of HCL, in which ${ begins an interpolation.
func quote(text string) string {
	return strings.ReplaceAll(strconv.Quote(text), "${", `\u0024{`)
}

// sortRules sorts rules into the canonical order, in which a policy prints them.
func sortRules(rules []Rule) {
	slices.SortFunc(rules, func(a, b Rule) int {
		return cmp.Or(
			cmp.Compare(a.Resource, b.Resource),
			cmp.Compare(btoi(a.Prefix), btoi(b.Prefix)),
			cmp.Compare(a.Name, b.Name),
			cmp.Compare(a.Access, b.Access),
			cmp.Compare(a.Intentions, b.Intentions))
	})
}

func btoi(b bool) int {
	if b {
		return 1
	}
	return 0
}

// prefixSuffix turns the name of a resource into that of its rules for prefixes.
const prefixSuffix = "_prefix"

// word is a resource in the rule language.
type word struct {
	resource   Resource
	named      bool // a rule covers objects by name: `key "a" { policy = "read" }`; else it is `acl = "read"`
	list       bool // the level List exists
	intentions bool // a rule may have a level for intentions
}

// words are the resources of the rule language. Intentions have no rules of their own: the rule
// of a service has a level for them.
var words = []word{
	{resource: ACLResource},
	{resource: AgentResource, named: true},
	{resource: EventResource, named: true},
	{resource: IdentityResource, named: true, intentions: true},
	{resource: KeyResource, named: true, list: true},
	{resource: KeyringResource},
	{resource: MeshResource},
	{resource: NodeResource, named: true},
	{resource: OperatorResource},
	{resource: PeeringResource},
	{resource: QueryResource, named: true},
	{resource: ServiceResource, named: true, intentions: true},
	{resource: SessionResource, named: true},
}

// wordFor returns what the rule language says about a resource.
func wordFor(r Resource) (w word, known bool) {
	for _, w := range words {
		if w.resource == r {
			return w, true
		}
	}
	return word{}, false
}

// level returns the level that text names, in any case; ok is false if it names none.
func level(text string, list bool) (a Access, ok bool) {
	switch a = Access(strings.ToLower(text)); a {
	case Deny, Read, Write:
		return a, true
	case List:
		return a, list
	}
	return "", false
}
