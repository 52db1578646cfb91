package ui

import (
	"net/url"
	"strings"

	"github.com/actor-consul/consul/messages/wire"
)

// policiesView is the list of policies.
type policiesView struct {
	List []*wire.ACLPolicyStub
	More more
}

func policies(r *pageRequest) (any, error) {
	var all, found []*wire.ACLPolicyStub
	if err := r.readACL(&all, "/v1/acl/policies", ""); err != nil {
		return nil, err
	}
	words := r.search()
	for _, p := range all {
		if words.matches(p.Name, p.Description, p.ID) {
			found = append(found, p)
		}
	}
	byName(found, func(p *wire.ACLPolicyStub) string { return p.Name })
	view := policiesView{}
	view.List, view.More = cut(r, found)
	return view, nil
}

// policyView is a policy with those who have it.
type policyView struct {
	*wire.ACLPolicy
	Users *users
}

// BuiltIn reports that the policy cannot be changed.
func (v policyView) BuiltIn() bool { return builtIn(v.ID) }

func policyPage(r *pageRequest) (any, error) {
	view := policyView{}
	err := r.readACL(&view.ACLPolicy, "/v1/acl/policy/", r.Part("id"))
	if err != nil {
		return nil, err
	}
	view.Users, err = r.usersOf(wire.ACLBindPolicy, view.ID, view.Name)
	return view, err
}

// policyForm is what the form for a policy shows.
type policyForm struct {
	*wire.ACLPolicy
	Version string
}

// editPolicy shows the form for a new policy, or for an existing one.
func editPolicy(r *pageRequest) (any, error) {
	p := new(wire.ACLPolicy)
	if id := r.Part("id"); id != "" {
		if err := r.readACL(&p, "/v1/acl/policy/", id); err != nil {
			return nil, err
		}
	}
	return policyForm{p, policyFields(p).version()}, nil
}

func policyFields(p *wire.ACLPolicy) formFields {
	return formFields{
		lineField("name", "Name", p.Name), lineField("description", "Description", p.Description),
		lineField("datacenters", "Datacenters", strings.Join(p.Datacenters, ", ")), textField("rules", "Rules", p.Rules),
	}
}

func policyEdit(r *pageRequest) objectEdit[wire.ACLPolicy] {
	return objectEdit[wire.ACLPolicy]{what: "policy", path: "/v1/acl/policy/", name: r.Part("id"), fields: policyFields}
}

// savePolicy checks and saves the policy of the form.
func savePolicy(r *pageRequest) (string, error) {
	e, saved := policyEdit(r), new(wire.ACLPolicy)
	e.write = func(p *wire.ACLPolicy, edits url.Values, cas ...string) error {
		if err := r.rename(wire.ACLBindPolicy, &p.Name, edits); err != nil {
			return err
		}
		applyEdit(edits, "description", &p.Description)
		if edits.Has("rules") {
			p.Rules = withLineEndings(edits.Get("rules"), p.Rules)
		}
		if edits.Has("datacenters") {
			p.Datacenters = commas(edits.Get("datacenters"))
		}
		return e.put(r, saved, p, cas)
	}
	if err := e.save(r); err != nil {
		return "", refused(err, "The policy was not saved").showPlace(lines(r.http.PostForm.Get("rules")))
	}
	r.done("Saved the policy " + saved.Name)
	return r.Link("acls", "policies", saved.ID), nil
}

// withLineEndings returns a typed text with CRLF if the stored text uses that, and otherwise with LF.
func withLineEndings(typed, stored string) string {
	if strings.Count(stored, "\r\n") > strings.Count(stored, "\n")/2 {
		return strings.ReplaceAll(lines(typed), "\n", "\r\n")
	}
	return lines(typed)
}

// removePolicy asks before a policy is deleted.
func removePolicy(r *pageRequest) (any, error) {
	shown, err := policyPage(r)
	if err != nil {
		return nil, err
	}
	p := shown.(policyView)
	return removal{
		What: "the policy", Name: p.Name, Users: p.Users, Back: r.Link("acls", "policies", p.ID), Version: policyFields(p.ACLPolicy).version(),
		Effect: "Its rules are permanently deleted. Tokens and roles that use it lose these permissions immediately.",
	}, nil
}

func deletePolicy(r *pageRequest) (string, error) {
	return policyEdit(r).remove(r, r.Link("acls", "policies"))
}
