package http

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/wire"
)

// The templates are part of the program, so every agent knows them.

// shownTemplate is a template in the form of the API.
type shownTemplate struct{ TemplateName, Schema, Template, Description string }

func showTemplate(t acl.Template) shownTemplate {
	return shownTemplate{TemplateName: t.Name, Schema: t.Schema, Template: t.Text, Description: t.Description}
}

func aclTemplates(*request) (*answer, error) {
	all := map[string]shownTemplate{}
	for _, t := range acl.Templates() {
		all[t.Name] = showTemplate(t)
	}
	return jsonAnswer(all), nil
}

func aclTemplate(r *request) (*answer, error) {
	if err := r.needSuffix("templated policy Name"); err != nil {
		return nil, err
	}
	t, ok := acl.TemplateByName(r.pathSuffix)
	if !ok {
		return nil, newError(http.StatusBadRequest, "Invalid templated policy Name: "+r.pathSuffix)
	}
	return jsonAnswer(showTemplate(t)), nil
}

// aclTemplatePreview answers with the policy that a template gives for some variables.
func aclTemplatePreview(r *request) (*answer, error) {
	if err := r.needSuffix("templated policy Name"); err != nil {
		return nil, err
	}
	t, ok := acl.TemplateByName(r.pathSuffix)
	if !ok {
		return nil, newError(http.StatusBadRequest, fmt.Sprintf("templated policy %q does not exist", r.pathSuffix))
	}
	var variables wire.ACLTemplatedPolicyVariables
	if err := r.decodeWithPrefix("Failed to decode request body", &variables); err != nil {
		return nil, err
	}
	p, err := endpoint.PreviewTemplate(t, &acl.Variables{Name: variables.Name})
	if err != nil {
		return nil, newError(http.StatusBadRequest, fmt.Sprintf("validation error for templated policy: %q: %s", t.Name, err))
	}
	return jsonAnswer(p), nil
}

// aclAuthorize says for each of several rights whether the client has it. The agent knows that itself,
// except for another datacenter.
func aclAuthorize(r *request) (*answer, error) {
	args := &wire.RemoteACLAuthorizationRequest{Datacenter: r.datacenter()}
	args.AllowStale = true
	if err := r.decodeWithPrefix("Failed to decode request body", &args.Requests); err != nil {
		return nil, err
	}
	if args.Datacenter != r.api.cfg.Facts.Datacenter {
		var decided []wire.ACLAuthorizationResponse
		err := r.access().Invoke(r.Context(), &endpoint.ACLAuthorize, args, &decided)
		return jsonAnswer(orEmpty(decided)), err
	}
	if err := r.may(acl.Anyone); err != nil {
		return nil, err
	}
	decided, err := endpoint.Authorize(r.access().Rights(), args.Requests)
	switch {
	case errors.Is(err, wire.ErrACLNotFound):
		return nil, err
	case err != nil:
		return nil, newError(http.StatusBadRequest, err.Error())
	}
	return jsonAnswer(decided), nil
}
