package http

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/quota"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// registerLocalService registers a service at this agent, and reports whether the catalog has accepted it.
func (r *request) registerLocalService(msg *messages.RegisterService) (*answer, error) {
	before := r.local()
	for one := msg; one != nil; one = one.Sidecar {
		err := cmp.Or(quota.ServiceFits(before.Services.Get(one.Service.ID), one.Service), quota.TagCopiesFit(one.Service, len(one.Checks)))
		for _, c := range one.Checks {
			err = cmp.Or(err, quota.CheckFits(before.Checks.Get(c.Check.CheckID), c.Check))
		}
		if err != nil {
			return nil, err
		}
	}
	if _, err := changeLocal(r, msg); err != nil {
		return nil, err
	}
	var undo messages.Request[messages.Local, messages.Unit]
	for one, after := msg, r.local(); one != nil; one = one.Sidecar {
		id := one.Service.ID
		if undo == nil && before.Services.Get(id) == nil { // a sidecar is deregistered with its service
			undo = &messages.DeregisterService{ID: id, Authorizer: one.Authorizer}
		}
		reason := after.RefusedServices[id]
		for _, c := range one.Checks {
			reason = cmp.Or(reason, quota.Rejection(wire.RemoteError(after.RefusedChecks[c.Check.CheckID])))
		}
		if err := r.reportRejection("service", id, reason, undo); err != nil {
			return nil, err
		}
	}
	return emptyAnswer, nil
}

// registerLocalCheck is registerLocalService for a check.
func (r *request) registerLocalCheck(msg *messages.RegisterCheck) (*answer, error) {
	id := msg.Check.CheckID
	before := r.local().Checks.Get(id)
	if err := quota.CheckFits(before, msg.Check); err != nil {
		return nil, err
	}
	if _, err := changeLocal(r, msg); err != nil {
		return nil, err
	}
	var undo messages.Request[messages.Local, messages.Unit]
	if before == nil {
		undo = &messages.DeregisterCheck{ID: id, Authorizer: msg.Authorizer}
	}
	after := r.local()
	if reason := after.RefusedServices[msg.Check.ServiceID]; reason != "" && after.RefusedChecks[id] == "" {
		r.warnNotInCatalog("check", id, reason) // the check itself is not at fault
	}
	return emptyAnswer, r.reportRejection("check", id, after.RefusedChecks[id], undo)
}

// reportRejection returns an error if the servers have rejected a registration for a lasting reason. undo removes a new registration,
// so that rejected data does not accumulate at the agent, and is nil for an update. Other reasons are only a warning, because they
// resolve themselves, for example when a token has been replicated.
func (r *request) reportRejection(kind, id, reason string, undo messages.Request[messages.Local, messages.Unit]) error {
	var status int
	switch err := wire.RemoteError(reason); {
	case reason == "":
		return nil
	case quota.Rejection(err) != "":
		status = http.StatusRequestEntityTooLarge
	case errors.Is(err, endpoint.ErrClaimDenied):
		status = http.StatusForbidden
	case errors.Is(err, endpoint.ErrIDTaken):
		status, undo = http.StatusConflict, nil // the agent's registration is the rightful owner
		reason += "; give the agent's token node:write so that it can remove that entry, or choose a different ID"
	default:
		r.warnNotInCatalog(kind, id, reason)
		return nil
	}
	if undo != nil {
		if _, err := changeLocal(r, undo); err == nil {
			return newError(status, reason)
		}
	}
	return newError(status, reason+". This agent keeps the change, and writes it to the catalog when the servers accept it")
}

func (r *request) warnNotInCatalog(kind, id, reason string) {
	text := fmt.Sprintf("the %s %+.160q is registered with this agent, but not in the catalog: %s", kind, id, reason)
	r.warnings = append(r.warnings, fieldWarning{shortened(kind + " " + id), text})
}
