package ui

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/actor-consul/consul/messages/wire"
)

// protected are the resources that have rights, and unnamed are the ones without names.
var (
	protected = append([]string{"key", "service", "node", "session", "event", "query", "agent", "intention", "identity"}, unnamed...)
	unnamed   = []string{"acl", "operator", "keyring", "mesh", "peering"}
)

// errInvalidRight matches the API's error for an unknown resource or access. Its status is 500, as in Consul.
var errInvalidRight = wire.NewError("Invalid ")

// accesses are the kinds of access; the last two are for keys only.
var accesses = []string{"read", "write", "list", "write-prefix"}

// explainView is a question about a right, with its answer.
type explainView struct {
	Resources, Accesses    []string
	Resource, Access, Name string
	Accessor               string
	Tokens                 []tokenRow // those that can be asked about; none: the user may ask about the own one only
	Answer                 *wire.ACLExplanation
	By                     string // the policy or the identity that decides
	PolicyID               string // of the policy that decides; empty: it cannot be shown
	Rule                   string // would give the right
	Final                  bool   // no other rule can give it, because one for the same name denies it
}

// explainRight says whether a token may do something, and which rule decides that.
func explainRight(r *pageRequest) (any, error) {
	view := explainView{
		Resources: protected, Accesses: accesses,
		Resource: r.Param("resource"), Access: r.Param("access"), Name: r.http.URL.Query().Get("name"), Accessor: r.Param("accessor"),
	}
	if !r.ui.cfg.ACLs {
		p := accessOff
		return nil, &p
	}
	if all, err := r.tokenRows(); err == nil {
		view.Tokens = all
	}
	if view.Resource == "" {
		return view, nil
	}
	err := r.read(&view.Answer, "/v1/acl/explain", "", "resource", view.Resource, "access", view.Access, "name", view.Name, "accessor", view.Accessor)
	if err != nil {
		r.problem = refused(err, "This cannot be evaluated")
		if errors.Is(err, errInvalidRight) {
			r.problem.Status, r.problem.Remedy = http.StatusBadRequest, "Choose read or write. Only keys also have list and write-prefix."
		}
		return view, nil
	}
	view.Rule = ruleFor(view.Resource, view.Access, view.Name)
	view.Final = view.Answer.Rule == ruleFor(view.Resource, "deny", view.Name)
	if view.By = view.Answer.Policy; !strings.Contains(view.By, " ") { // others are as "the service identity web"
		view.By = "the policy " + view.By
	}
	if view.Answer.Policy != "" && len(view.Tokens) > 0 {
		var p wire.ACLPolicy
		if r.read(&p, "/v1/acl/policy/name/", view.Answer.Policy) == nil { // those of identities are not stored
			view.PolicyID = p.ID
		}
	}
	return view, nil
}

// ruleFor returns the rule that gives a right. For a resource with names, the empty name stands for all of them.
func ruleFor(resource, access, name string) string {
	if slices.Contains(unnamed, resource) {
		return fmt.Sprintf("%s = %q", resource, access)
	}
	access, prefix := strings.CutSuffix(access, "-prefix")
	policy := fmt.Sprintf("policy = %q", access)
	if resource == "intention" {
		resource, policy = "service", fmt.Sprintf(`policy = "read" intentions = %q`, access)
	}
	if prefix || name == "" {
		resource += "_prefix"
	}
	return fmt.Sprintf("%s %q { %s }", resource, name, policy)
}
