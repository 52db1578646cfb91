package http

import (
	"cmp"
	"net/http"

	"github.com/actor-consul/consul/actors/lib/quota"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/ask"
)

// registerLocalService registers a service at this agent, subject to the catalog's size limits and quotas.
func (r *request) registerLocalService(msg *messages.RegisterService) (*answer, error) {
	before := r.local()
	for one := msg; one != nil; one = one.Sidecar {
		err := cmp.Or(quota.ServiceFits(before.Services[one.Service.ID], one.Service), quota.TagCopiesFit(one.Service, len(one.Checks)))
		for _, c := range one.Checks {
			err = cmp.Or(err, quota.CheckFits(before.Checks[c.Check.CheckID], c.Check))
		}
		if err != nil {
			return nil, err
		}
	}
	if _, err := changeLocal(r, msg); err != nil {
		return nil, err
	}
	after, rejection := r.local(), ""
	for one := msg; one != nil; one = one.Sidecar {
		rejection = cmp.Or(rejection, quota.Rejection(after.RefusedServices[one.Service.ID]))
		for _, c := range one.Checks {
			rejection = cmp.Or(rejection, quota.Rejection(after.RefusedChecks[c.Check.CheckID]))
		}
	}
	id := msg.Service.ID
	return r.finishRegistration(rejection, before.Services[id] == nil, &messages.DeregisterService{ID: id, Authorizer: msg.Authorizer})
}

// registerLocalCheck is registerLocalService for a check.
func (r *request) registerLocalCheck(msg *messages.RegisterCheck) (*answer, error) {
	id := msg.Check.CheckID
	before := r.local().Checks[id]
	if err := quota.CheckFits(before, msg.Check); err != nil {
		return nil, err
	}
	if _, err := changeLocal(r, msg); err != nil {
		return nil, err
	}
	return r.finishRegistration(quota.Rejection(r.local().RefusedChecks[id]), before == nil, &messages.DeregisterCheck{ID: id, Authorizer: msg.Authorizer})
}

// finishRegistration reports the servers' rejection, if there is one. A new registration is then undone, so that rejected data
// does not accumulate at the agent.
func (r *request) finishRegistration(rejection string, isNew bool, undo ask.Request[messages.Unit]) (*answer, error) {
	if rejection == "" {
		return emptyAnswer, nil
	}
	if isNew {
		if _, err := changeLocal(r, undo); err == nil {
			return nil, newError(http.StatusRequestEntityTooLarge, rejection)
		}
	}
	return nil, keptAtAgent(rejection)
}

func keptAtAgent(rejection string) error {
	return newError(http.StatusRequestEntityTooLarge, rejection+". This agent keeps the change, and writes it to the catalog when it fits")
}
