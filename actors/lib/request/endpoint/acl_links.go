package endpoint

import (
	"fmt"
	"slices"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/wire"
)

// policyLinks returns the links of a request to policies as they are stored. A request may name a
// policy by its ID or by its name. The state checks the IDs.
func policyLinks(env *Env, links []wire.ACLLink) ([]wire.ACLLink, error) {
	return normalLinks(links, "policy", func(name string) string {
		if p := env.View.ACLPolicyByName(nil, name); p != nil {
			return p.ID
		}
		return ""
	})
}

// roleLinks is policyLinks for roles.
func roleLinks(env *Env, links []wire.ACLLink) ([]wire.ACLLink, error) {
	return normalLinks(links, "role", func(name string) string {
		if r := env.View.ACLRoleByName(nil, name); r != nil {
			return r.ID
		}
		return ""
	})
}

// maxACLLinks is how many policies, roles, or identities of one kind a token or a role may have. Each
// of them is looked up whenever the rights of the token are found out anew.
const maxACLLinks = 1024

func checkLinks(n int, what string) error {
	if n > maxACLLinks {
		return fmt.Errorf("too many links (%d) to a %s, the limit is %d", n, what, maxACLLinks)
	}
	return nil
}

func normalLinks(links []wire.ACLLink, what string, idOf func(name string) string) (normal []wire.ACLLink, err error) {
	if err := checkLinks(len(links), what); err != nil {
		return nil, err
	}
	for _, l := range links {
		if l.ID == "" {
			if l.ID = idOf(l.Name); l.ID == "" {
				return nil, fmt.Errorf("No such ACL %s with name %q", what, l.Name)
			}
		}
		if !slices.ContainsFunc(normal, func(other wire.ACLLink) bool { return other.ID == l.ID }) {
			normal = append(normal, wire.ACLLink{ID: l.ID}) // the state adds the current name
		}
	}
	return normal, nil
}

// normalIdentities checks the identities of a request and merges those that are the same. They belong
// to a "role" or a "token". A local token is valid in its own datacenter only, so its identities must
// not name any.
func normalIdentities(ids *wire.ACLIdentities, owner string, local bool) (normal wire.ACLIdentities, err error) {
	most := max(len(ids.ServiceIdentities), len(ids.NodeIdentities), len(ids.TemplatedPolicies))
	if err := checkLinks(most, "service, a node or a templated policy"); err != nil {
		return normal, err
	}
	for _, s := range ids.ServiceIdentities {
		if s == nil {
			s = &wire.ACLServiceIdentity{}
		}
		if s.ServiceName != "" && local && len(s.Datacenters) > 0 {
			return normal, fmt.Errorf("Service identity %q cannot specify a list of datacenters on a local token", s.ServiceName)
		}
		if err := acl.CheckServiceIdentity(s.ServiceName, owner); err != nil {
			return normal, err
		}
		normal.ServiceIdentities = addServiceIdentity(normal.ServiceIdentities, s)
	}
	for _, n := range ids.NodeIdentities {
		if n == nil {
			n = &wire.ACLNodeIdentity{}
		}
		if err := acl.CheckNodeIdentity(n.NodeName, n.Datacenter, owner); err != nil {
			return normal, err
		}
		if !slices.ContainsFunc(normal.NodeIdentities, func(other *wire.ACLNodeIdentity) bool { return *other == *n }) {
			normal.NodeIdentities = append(normal.NodeIdentities, n)
		}
	}
	for _, t := range ids.TemplatedPolicies {
		one, err := normalTemplate(t, owner, local)
		if err != nil {
			return normal, err
		}
		normal.TemplatedPolicies = append(normal.TemplatedPolicies, one)
	}
	return normal, nil
}

// addServiceIdentity adds an identity, or its datacenters to that of the same service. An identity
// without datacenters is valid in all of them.
func addServiceIdentity(all []*wire.ACLServiceIdentity, s *wire.ACLServiceIdentity) []*wire.ACLServiceIdentity {
	merged := &wire.ACLServiceIdentity{ServiceName: s.ServiceName, Datacenters: slices.Clone(s.Datacenters)}
	i := slices.IndexFunc(all, func(other *wire.ACLServiceIdentity) bool { return other.ServiceName == s.ServiceName })
	if i < 0 {
		i, all = len(all), append(all, merged)
	} else if len(s.Datacenters) > 0 && len(all[i].Datacenters) > 0 {
		merged.Datacenters = append(merged.Datacenters, all[i].Datacenters...)
	} else {
		merged.Datacenters = nil
	}
	slices.Sort(merged.Datacenters)
	merged.Datacenters = slices.Compact(merged.Datacenters)
	all[i] = merged
	return all
}

// normalTemplate returns a templated policy with the ID and the name of its template.
func normalTemplate(t *wire.ACLTemplatedPolicy, owner string, local bool) (*wire.ACLTemplatedPolicy, error) {
	if t == nil {
		t = &wire.ACLTemplatedPolicy{}
	}
	template, ok := acl.TemplateByName(t.TemplateName)
	if t.TemplateName == "" && t.TemplateID != "" {
		template, ok = acl.TemplateByID(t.TemplateID)
	}
	switch {
	case !ok && owner == "role":
		return nil, fmt.Errorf("templated policy with an invalid templated name: %s for this role", t.TemplateName)
	case !ok:
		return nil, fmt.Errorf("no such ACL templated policy with Name %q", t.TemplateName)
	case local && len(t.Datacenters) > 0:
		return nil, fmt.Errorf("templated policy %q cannot specify a list of datacenters on a local token", template.Name)
	}
	if err := template.Validate(templateVariables(t)); err != nil {
		return nil, fmt.Errorf("validation error for templated policy %q: %w", template.Name, err)
	}
	normal := *t
	normal.TemplateID, normal.TemplateName = template.ID, template.Name
	return &normal, nil
}

func templateVariables(t *wire.ACLTemplatedPolicy) *acl.Variables {
	if t.TemplateVariables == nil {
		return nil
	}
	return &acl.Variables{Name: t.TemplateVariables.Name}
}
