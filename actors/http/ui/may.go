package ui

import (
	"errors"
	"maps"
	"net/http"
	"slices"

	"github.com/actor-consul/consul/messages/wire"
)

// right is a right on an object, such as key:write on app/port.
type right = wire.ACLAuthorizationRequest

// readOnly refuses a change while Config.ReadOnly is set.
var readOnly = &Problem{
	Status: http.StatusForbidden, Title: "This interface is read-only", Text: "The agent's configuration disables changes from the browser. Nothing was changed.",
	Remedy: "Use the CLI or the HTTP API, or remove this key:", Code: "ui_config.read_only",
}

// May reports whether the user may do something, so that a page offers only that. The name of the object is left out
// for rights without one, such as operator:write:
//
//	{{if $.May "key" "write" .Key}}<a href="…">Edit</a>{{end}}
//
// The API decides in any case. The questions of a page are asked together: see settle.
func (f *frame) May(resource, access string, name ...string) bool {
	if f.ui.cfg.ReadOnly && access == "write" {
		return false
	}
	if !f.ui.cfg.ACLs || f.problem != nil && f.Sent() { // who was refused may log in in another window, and send the form again
		return true
	}
	q := right{Resource: resource, Access: access}
	if len(name) > 0 {
		q.Segment = name[0]
	}
	allowed, known := f.rights[q]
	if !known {
		allowed = true // if the API does not answer, its refusal of the change says why
		f.rights[q] = allowed
		f.open = append(f.open, q)
	}
	return allowed
}

// MayWriteSome reports whether the user may write a resource, service or intention, for all services or for one that is registered.
// Of very many services, it asks about the first ones.
func (f *frame) MayWriteSome(resource string) bool {
	const most = 16 * wire.MaxACLAuthorizations
	if all := f.May(resource, "write", ""); all || f.ReadOnly() {
		return all
	}
	var services wire.Services
	got, err := f.call(f.http.Context(), http.MethodGet, address("/v1/catalog/services", "", f.query([]string{"stale", ""})), nil)
	if err != nil || got.decode(&services) != nil {
		return true // the API decides
	}
	some := false
	for _, name := range slices.Sorted(maps.Keys(services))[:min(most, len(services))] {
		some = f.May(resource, "write", name) || some // all questions at once
	}
	return some
}

// ReadOnly reports that nothing can be changed here. Templates with a form ask May, which also knows that.
func (f *frame) ReadOnly() bool { return f.ui.cfg.ReadOnly }

// settle gets the answers to the questions that the template has asked. It returns true if the page looks different
// with them.
func (f *frame) settle() (again bool) {
	for questions := range slices.Chunk(f.open, wire.MaxACLAuthorizations) {
		var answers []wire.ACLAuthorizationResponse
		err := f.write(http.MethodPost, &answers, questions, "/v1/internal/acl/authorize", "")
		if errors.Is(err, errRestricted) {
			for _, q := range questions {
				answers = append(answers, wire.ACLAuthorizationResponse{ACLAuthorizationRequest: q, Allow: q.Access != "write"})
			}
		}
		for _, a := range answers { // none if the API does not answer
			f.rights[a.ACLAuthorizationRequest] = a.Allow
			again = again || !a.Allow
		}
	}
	f.open = nil
	return again
}

// MayMiss reports that an empty list of a resource proves nothing, because the user may not read all of it. The template "unseen"
// then asks for a login.
func (f *frame) MayMiss(resource string) bool { return !f.May(resource, "read", "") }

// NeedsLogin reports that a list is probably empty because the user is logged out, and not because of a search or a status filter.
func (f *frame) NeedsLogin(resource, name string) bool {
	return f.Account().Name == "" && f.Param("filter")+f.Param("status") == "" && !f.May(resource, "read", name)
}
