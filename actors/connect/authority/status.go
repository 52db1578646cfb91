package authority

import (
	"errors"
	"time"

	"github.com/actor-consul/consul/actors/connect/authority/vault"
	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/statusrpc"
	"github.com/actor-consul/consul/messages/wire"
)

// health is what a leader knows about whether its CA works.
type health struct {
	checkErr error // of the last check
	suspect  bool  // Vault has failed to sign since the last check began

	// CheckCA requests wait for a check to start, and then for its result.
	awaitCheck, awaitResult []*messages.CheckCA
}

// signed is sent to the actor after each request to Vault for a signature.
type signed struct {
	leadership *leadership
	err        error
}

func (h *health) status() wire.CAStatus {
	if h.checkErr != nil {
		return wire.CAStatus{Error: h.checkErr.Error()}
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

// signed schedules a check after a failure. Only the check's test certificate can tell a broken CA from an
// invalid CSR, because Vault responds to both with 400.
func (a *authorityActor) signed(msg *signed) {
	if msg.err == nil || vault.IsRateLimited(msg.err) || errors.Is(msg.err, errNotInVault) || errors.Is(msg.err, endpoint.ErrIsolated) {
		return
	}
	l := msg.leadership
	l.health.suspect = true
	l.due = l.due || l.health.checkErr == nil // a failed check is retried anyway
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
	if h.checkErr != nil {
		all = append(all, statusrpc.Condition{Cause: condition.MeshCAFailing, Detail: causeOf(h.checkErr)})
	}
	a.cfg.Conditions.Set("ca", all...)
	return nextCheck
}
