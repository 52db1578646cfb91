package endpoint

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/hashicorp/go-bexpr/grammar"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/rules/authmethod"
	"github.com/actor-consul/consul/messages/wire"
)

// A binding rule is undecided if its selector or name depends on an unreadable claim. Such a rule is skipped. But policies can also
// remove permissions, so skipping "contractors get the policy no-secrets" would widen access. The login then fails.

// ErrMayBeRestricted rejects a login for which an undecided binding rule could remove permissions.
var ErrMayBeRestricted = fmt.Errorf("%w: a binding rule that may restrict this user cannot be evaluated", wire.ErrPermissionDenied)

// anyValue stands for an unreadable claim in a bind name. It is valid in every kind of name.
const anyValue = "unreadable-claim"

// dependsOn reports whether a comparison depends on the value or the presence of an unreadable field.
func dependsOn(e *grammar.MatchExpression, unreadable map[string]string) bool {
	for field := range unreadable {
		kind, name, _ := strings.Cut(field, ".")
		path := e.Selector.Path
		if slices.Equal(path, []string{kind, name}) || slices.Equal(path, []string{kind}) && (e.Value == nil || e.Value.Raw == name) {
			return true
		}
	}
	return false
}

// checkUndecidedRules reports whether undecided rules could have added policies to a login's token. It fails if one of these policies
// would remove a permission.
func checkUndecidedRules(env *Env, rules []*wire.ACLBindingRule, id *authmethod.Identity, t *wire.ACLToken) (skipped bool, err error) {
	if len(id.Unreadable) == 0 {
		return false, nil
	}
	possible, err := possibleToken(env, rules, id)
	if err != nil {
		return false, fmt.Errorf("%w; %s", ErrMayBeRestricted, id.ExplainUnreadable())
	}
	granted := expandToken(env, t).ExpandedPolicies
	undecided := slices.DeleteFunc(expandToken(env, possible).ExpandedPolicies, func(p *wire.ACLPolicy) bool {
		return slices.ContainsFunc(granted, func(g *wire.ACLPolicy) bool { return g.ID == p.ID })
	})
	datacenters := []string{env.Datacenter}
	if !t.Local {
		datacenters = append(datacenters, "") // any datacenter that no policy names
		for _, p := range slices.Concat(granted, undecided) {
			datacenters = append(datacenters, p.Datacenters...)
		}
		slices.Sort(datacenters)
	}
	for _, dc := range slices.Compact(datacenters) {
		if anyRestricts(policiesIn(dc, granted), policiesIn(dc, undecided), acl.Options{DefaultAllow: env.ACL.DefaultPolicy != "deny"}) {
			return false, fmt.Errorf("%w; %s", ErrMayBeRestricted, id.ExplainUnreadable())
		}
	}
	return len(undecided) > 0, nil
}

// possibleToken returns a token with everything that the rules could bind for some value of the unreadable claims.
func possibleToken(env *Env, rules []*wire.ACLBindingRule, id *authmethod.Identity) (*wire.ACLToken, error) {
	variables := maps.Clone(id.Variables)
	for field := range id.Unreadable {
		variables[field] = anyValue
	}
	b := new(bindings)
	for _, r := range rules {
		if ok, err := selectsAssuming(env, r.Selector, id, true); err != nil || !ok {
			continue
		}
		if err := b.add(r, variables, env.Datacenter); err != nil && !errors.Is(err, errUnknownVariable) {
			return nil, err
		}
	}
	t := &wire.ACLToken{ACLIdentities: b.ACLIdentities}
	roleNames, policyNames := bindNamePattern(b.roles), bindNamePattern(b.policies)
	_, roles := env.View.AllACLRoles(nil, "")
	for _, r := range roles {
		if roleNames.MatchString(r.Name) {
			t.Roles = append(t.Roles, wire.ACLLink{ID: r.ID})
		}
	}
	_, policies := env.View.AllACLPolicies(nil)
	for _, p := range policies {
		if policyNames.MatchString(p.Name) {
			t.Policies = append(t.Policies, wire.ACLLink{ID: p.ID})
		}
	}
	return t, nil
}

// bindNamePattern matches any of the names, with anyValue as a wildcard. Valid role and policy names contain no metacharacters.
func bindNamePattern(names []string) *regexp.Regexp {
	return regexp.MustCompile("(?i)^(?:" + strings.ReplaceAll(strings.Join(names, "|"), anyValue, ".*") + ")$")
}

// policiesIn parses the policies that apply in a datacenter.
func policiesIn(datacenter string, policies []*wire.ACLPolicy) (parsed []acl.NamedPolicy) {
	for _, p := range policies {
		if len(p.Datacenters) == 0 || slices.Contains(p.Datacenters, datacenter) {
			parsed = append(parsed, acl.NamedPolicy{Name: p.Name, Policy: acl.ParseStored(p.Rules)})
		}
	}
	return parsed
}

// anyRestricts reports whether adding one of the candidates to the granted policies removes a permission. A single rule decides each
// request, so combinations of candidates need no check.
func anyRestricts(granted, candidates []acl.NamedPolicy, opts acl.Options) bool {
	before := acl.Compile(granted, opts)
	return slices.ContainsFunc(candidates, func(p acl.NamedPolicy) bool {
		after := acl.Compile(append(slices.Clip(granted), p), opts)
		lost := func(r acl.Right) bool { return before.Allows(r) && !after.Allows(r) }
		return p.Policy.Unreadable != nil || slices.ContainsFunc(coveredRights(p.Policy), lost)
	})
}

// coveredRights returns sample permissions for each rule of a policy.
func coveredRights(p *acl.Policy) (rights []acl.Right) {
	for _, r := range p.Rules {
		if r.Prefix {
			r.Name += "\x00" // a name below the prefix that no longer rule covers
		}
		for _, access := range []acl.Access{acl.Read, acl.List, acl.Write} {
			rights = append(rights, acl.Right{Resource: r.Resource, Access: access, Name: r.Name})
		}
		if r.Resource == acl.ServiceResource {
			rights = append(rights, acl.IntentionRead(r.Name), acl.IntentionWrite(r.Name))
		}
	}
	return rights
}
