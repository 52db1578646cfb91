package acl

import "fmt"

// Decision says whether a caller has a right, and why.
type Decision struct {
	Allowed bool
	Rule    string // the rule that decided, as in `key_prefix "app/" { policy = "read" }`; "": no rule covers the right
	Policy  string // the name of the policy with the rule; "" and no rule: the default policy decided
}

// Explain returns the decision about a right with its reason.
func (a *Authorizer) Explain(r Right) Decision {
	allowed, by := a.check(r)
	d := Decision{Allowed: allowed}
	switch {
	case by.grade != noGrade:
		d.Rule, d.Policy = a.sources[by.source].rule.String(), a.sources[by.source].policy
	case a.unreadable != "" && r != Anyone:
		d.Policy = a.unreadable
	}
	return d
}

// String returns the decision as a sentence without its subject, for the log and for people.
func (d Decision) String() string {
	verb := "refused"
	if d.Allowed {
		verb = "allowed"
	}
	switch {
	case d.Rule != "":
		return fmt.Sprintf("%s by %s of the policy %q", verb, d.Rule, d.Policy)
	case d.Policy != "":
		return fmt.Sprintf("%s: the policy %q cannot be parsed", verb, d.Policy)
	}
	return verb + " by the default policy: no rule covers it"
}
