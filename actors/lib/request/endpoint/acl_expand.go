package endpoint

import (
	"encoding/hex"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/wire"
)

// expandToken returns everything that gives a token its rights.
func expandToken(env *Env, t *wire.ACLToken) wire.ACLExpandedToken {
	all := wire.ACLExpandedToken{
		AgentACLDefaultPolicy: env.ACL.DefaultPolicy, AgentACLDownPolicy: env.ACL.DownPolicy, ResolvedByAgent: env.ACL.NodeName,
	}
	seen := map[string]bool{}
	add := func(policies ...*wire.ACLPolicy) {
		for _, p := range policies {
			if p != nil && !seen[p.ID] {
				seen[p.ID] = true
				all.ExpandedPolicies = append(all.ExpandedPolicies, p)
			}
		}
	}
	expand := func(links []wire.ACLLink, ids *wire.ACLIdentities) {
		for _, l := range links {
			add(env.View.ACLPolicy(env.Watch, l.ID))
		}
		add(identityPolicies(ids)...)
	}
	expand(t.Policies, &t.ACLIdentities)
	for _, l := range t.Roles {
		if r := env.View.ACLRole(env.Watch, l.ID); r != nil {
			all.ExpandedRoles = append(all.ExpandedRoles, r)
			expand(r.Policies, &r.ACLIdentities)
		}
	}
	return all
}

// identityPolicies returns the policies that stand for the identities of a token or a role.
func identityPolicies(ids *wire.ACLIdentities) (policies []*wire.ACLPolicy) {
	add := func(template string, v *acl.Variables, datacenters []string) {
		if t, ok := acl.TemplateByName(template); ok {
			policies = append(policies, syntheticPolicy(t, v, datacenters))
		}
	}
	for _, s := range ids.ServiceIdentities {
		add(acl.BuiltinPrefix+"service", &acl.Variables{Name: s.ServiceName}, s.Datacenters)
	}
	for _, n := range ids.NodeIdentities {
		add(acl.BuiltinPrefix+"node", &acl.Variables{Name: n.NodeName}, []string{n.Datacenter})
	}
	for _, t := range ids.TemplatedPolicies {
		add(t.TemplateName, templateVariables(t), t.Datacenters)
	}
	return policies
}

// syntheticPolicy returns a policy with the rules of a template. It is not stored.
func syntheticPolicy(t acl.Template, v *acl.Variables, datacenters []string) *wire.ACLPolicy {
	p := &wire.ACLPolicy{
		Description: "synthetic policy generated from templated policy: " + t.Name, Rules: t.Rules(v), Datacenters: datacenters,
	}
	p.SetHash()
	p.ID = hex.EncodeToString(p.Hash)
	p.Name = "synthetic-policy-" + p.ID
	return p
}

// PreviewTemplate returns the policy that a template gives, or an error if the variables do not fit.
func PreviewTemplate(t acl.Template, v *acl.Variables) (*wire.ACLPolicy, error) {
	if err := t.Validate(v); err != nil {
		return nil, err
	}
	return syntheticPolicy(t, v, nil), nil
}
