package authority

import (
	"errors"
	"fmt"
	"time"

	"github.com/actor-consul/consul/actors/connect/authority/vault"
	"github.com/actor-consul/consul/actors/lib/condition"
	"github.com/actor-consul/consul/actors/lib/endpoint"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/statusrpc"
	"github.com/actor-consul/consul/messages/wire"
)

// signErrorTTL is how long a failed signature counts against the CA, unless a later one succeeds. It covers what a check cannot
// see, such as a Vault policy that lacks the signing path.
const signErrorTTL = time.Minute

// health is what a leader knows about whether its CA works.
type health struct {
	checkErr   error // of the last check
	signErr    error // of the last request to Vault for a signature
	signFailed time.Time

	// CheckCA requests wait for a check to start, and then for its result.
	awaitCheck, awaitResult []*messages.CheckCA
}

// signed is sent to the actor after each request to Vault for a signature.
type signed struct {
	leadership *leadership
	err        error
}

func (h *health) status() wire.CAStatus {
	switch {
	case h.checkErr != nil:
		return wire.CAStatus{Error: h.checkErr.Error()}
	case h.signErr != nil && time.Since(h.signFailed) < signErrorTTL:
		return wire.CAStatus{Error: fmt.Sprint("the last certificate could not be signed: ", h.signErr)}
	}
	return wire.CAStatus{}
}

func (a *authorityActor) checkCA(msg *messages.CheckCA) {
	a.terms.Sync()
	switch l := a.leadership; {
	case l == nil:
		msg.Refuse(messages.ErrNotLeader)
	case msg.Cached:
		msg.Answer(l.health.status())
	default:
		l.health.awaitCheck, l.due = append(l.health.awaitCheck, msg), true
	}
}

// signed schedules a check if the result changes the status. An invalid CSR says nothing about the CA.
func (a *authorityActor) signed(msg *signed) {
	if vault.IsBadRequest(msg.err) || errors.Is(msg.err, errNotInVault) || errors.Is(msg.err, endpoint.ErrIsolated) {
		return
	}
	l := msg.leadership
	worked := l.health.status().Error == ""
	l.health.signErr, l.health.signFailed = msg.err, time.Now()
	l.due = l.due || worked != (l.health.status().Error == "")
}

// publish records the result of a check, and answers the requests that waited for it.
func (a *authorityActor) publish(checkErr error) {
	h := &a.leadership.health
	h.checkErr = checkErr
	status := h.status()
	a.cfg.Published.Publish(&messages.CAHealth{Failing: status.Error != ""})
	for _, request := range h.awaitResult {
		request.Answer(status)
	}
	h.awaitResult = nil
}

// reportConditions reports the result of a check. It returns nextCheck, moved forward if a condition begins or ends before then.
func (a *authorityActor) reportConditions(nextCheck time.Time) time.Time {
	h := &a.leadership.health
	all, nextCheck := expiryConditions(endpoint.CAState(a.cfg.View()), time.Now(), nextCheck)
	if detail := h.status().Error; detail != "" {
		if forgotten := h.signFailed.Add(signErrorTTL); h.checkErr != nil {
			detail = causeOf(h.checkErr)
		} else if forgotten.Before(nextCheck) {
			nextCheck = forgotten
		}
		all = append(all, statusrpc.Condition{Cause: condition.MeshCAFailing, Detail: detail})
	}
	a.cfg.Conditions.Set("ca", all...)
	return nextCheck
}
