package ui

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/actor-consul/consul/messages/wire"
)

// rightsForm is the part of a form that says what gives a token or a role its rights.
type rightsForm struct {
	Policies, Roles            []choice
	Services, Nodes, Templates string // one a line, as the flags of consul acl token create have them
}

// choice is a policy or a role that can be chosen.
type choice struct {
	ID, Name, Description string
	Chosen                bool
}

// rightsForm returns the fields for what a token or a role has, or for what the user has chosen in a form that was
// refused. Roles have no roles.
func (r *pageRequest) rightsForm(policies, roles []wire.ACLLink, ids *wire.ACLIdentities, forToken bool) (*rightsForm, error) {
	f := &rightsForm{}
	var all []*wire.ACLPolicyStub
	if err := r.readACL(&all, "/v1/acl/policies", ""); err != nil {
		return nil, err
	}
	for _, p := range all {
		f.Policies = append(f.Policies, choice{p.ID, p.Name, p.Description, r.chosen("policy", p.ID, policies)})
	}
	if forToken {
		var all []*wire.ACLRole
		if err := r.readACL(&all, "/v1/acl/roles", ""); err != nil {
			return nil, err
		}
		for _, p := range all {
			f.Roles = append(f.Roles, choice{p.ID, p.Name, p.Description, r.chosen("role", p.ID, roles)})
		}
	}
	for _, list := range [][]choice{f.Policies, f.Roles} {
		byName(list, func(c choice) string { return c.Name })
		slices.SortStableFunc(list, func(a, b choice) int { // what is chosen comes first
			switch {
			case a.Chosen == b.Chosen:
				return 0
			case a.Chosen:
				return -1
			}
			return 1
		})
	}
	services, nodes, templates := identityTexts(ids)
	f.Services = r.Typed("services", strings.Join(services, "\n"))
	f.Nodes = r.Typed("nodes", strings.Join(nodes, "\n"))
	f.Templates = r.Typed("templates", strings.Join(templates, "\n"))
	return f, nil
}

// chosen reports whether a policy or a role is chosen. The address may name one: ?policy=ID.
func (r *pageRequest) chosen(field, id string, links []wire.ACLLink) bool {
	if r.http.Method == http.MethodPost {
		return slices.Contains(r.http.PostForm[field], id)
	}
	return r.Param(field) == id || slices.ContainsFunc(links, func(l wire.ACLLink) bool { return l.ID == id })
}

// identityTexts returns identities as the flags of consul acl token create have them: web:dc1,dc2 and alder:dc1.
func identityTexts(ids *wire.ACLIdentities) (services, nodes, templates []string) {
	within := func(name string, datacenters []string) string {
		if len(datacenters) > 0 {
			name += ":" + strings.Join(datacenters, ",")
		}
		return name
	}
	for _, s := range ids.ServiceIdentities {
		services = append(services, within(s.ServiceName, s.Datacenters))
	}
	for _, n := range ids.NodeIdentities {
		nodes = append(nodes, n.NodeName+":"+n.Datacenter)
	}
	for _, t := range ids.TemplatedPolicies {
		text := t.TemplateName
		if t.TemplateVariables != nil && t.TemplateVariables.Name != "" {
			text += " " + t.TemplateVariables.Name
		}
		templates = append(templates, within(text, t.Datacenters))
	}
	return services, nodes, templates
}

// rightsFields returns the fields that tokens and roles have in common.
func rightsFields(policies []wire.ACLLink, ids *wire.ACLIdentities) formFields {
	services, nodes, templates := identityTexts(ids)
	return formFields{
		linkField("policy", "Policies", policies), textField("services", "Service identities", strings.Join(services, "\n")),
		textField("nodes", "Node identities", strings.Join(nodes, "\n")), textField("templates", "Templated policies", strings.Join(templates, "\n")),
	}
}

func linkField(name, label string, links []wire.ACLLink) formField {
	f := formField{name: name, label: label, many: true}
	for _, l := range links {
		f.values, f.shown = append(f.values, l.ID), f.shown+l.Name+"\n"
	}
	return f
}

func editLinks(edits url.Values, name string, links *[]wire.ACLLink) {
	if edits.Has(name) {
		*links = nil
	}
	for _, id := range edits[name] {
		*links = append(*links, wire.ACLLink{ID: id})
	}
}

// editRights applies the edits of rightsFields.
func (r *pageRequest) editRights(edits url.Values, policies *[]wire.ACLLink, ids *wire.ACLIdentities) error {
	editLinks(edits, "policy", policies)
	if edits.Has("services") {
		ids.ServiceIdentities = nil
	}
	if edits.Has("nodes") {
		ids.NodeIdentities = nil
	}
	if edits.Has("templates") {
		ids.TemplatedPolicies = nil
	}
	for name, datacenters := range entries(edits.Get("services")) {
		ids.ServiceIdentities = append(ids.ServiceIdentities, &wire.ACLServiceIdentity{ServiceName: name, Datacenters: datacenters})
	}
	for name, datacenters := range entries(edits.Get("nodes")) {
		if len(datacenters) == 0 {
			datacenters = []string{r.Datacenter()}
		}
		if len(datacenters) > 1 {
			return &Problem{
				Status: http.StatusBadRequest, Title: "A node identity takes one datacenter", Text: fmt.Sprintf("%q has several. Nothing was saved.", name), Remedy: "Write one line for each datacenter.",
			}
		}
		ids.NodeIdentities = append(ids.NodeIdentities, &wire.ACLNodeIdentity{NodeName: name, Datacenter: datacenters[0]})
	}
	for text, datacenters := range entries(edits.Get("templates")) {
		template, name, _ := strings.Cut(text, " ")
		t := &wire.ACLTemplatedPolicy{TemplateName: template, Datacenters: datacenters}
		if name = strings.TrimSpace(name); name != "" {
			t.TemplateVariables = &wire.ACLTemplatedPolicyVariables{Name: name}
		}
		ids.TemplatedPolicies = append(ids.TemplatedPolicies, t)
	}
	return nil
}

// entries returns the lines of a text, each cut at its colon into a name and datacenters.
func entries(text string) func(yield func(string, []string) bool) {
	return func(yield func(string, []string) bool) {
		for line := range strings.Lines(text) {
			name, datacenters, _ := strings.Cut(strings.TrimSpace(line), ":")
			if name != "" && !yield(strings.TrimSpace(name), commas(datacenters)) {
				return
			}
		}
	}
}
