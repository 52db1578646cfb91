package quota

import (
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/statusrpc"
	"github.com/actor-consul/consul/messages/toprpc"
)

const (
	// rejectionShown is how long a rejected write is reported, unless it would fit before then.
	rejectionShown = 5 * time.Minute
	// maxRejections limits the remembered services, because clients choose their names.
	maxRejections = 8
)

// rejection is the latest write that a quota has rejected.
type rejection struct {
	growth amount
	at     time.Time
}

// exceededError carries the growth of a write that does not fit.
type exceededError struct {
	error
	growth amounts
}

// Unwrap returns the error for the client.
func (e *exceededError) Unwrap() error { return e.error }

// recordRejection remembers the quotas that a rejected write exceeds. A write that is larger than the whole quota is only its
// client's problem.
func (l *Ledger) recordRejection(err error) {
	exceeded, ok := err.(*exceededError) //nolint:errorlint // it is never wrapped
	if !ok {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for s, a := range exceeded.growth {
		_, known := l.rejected[s]
		tracked := known || s.kind != toprpc.ServiceQuota || len(l.rejected) < maxRejections
		if tracked && l.rules.check(s, l.used[s], a, 0) != nil && (l.rules.check(s, amount{}, a, 0) == nil || l.full(s)) {
			l.rejected[s] = rejection{a, time.Now()}
		}
	}
}

func (l *Ledger) full(s scope) bool { return l.rules.check(s, l.used[s], amount{1, 1}, 0) != nil }

// Conditions reports the quotas that have recently rejected a write, and would do so again. It omits key prefixes, because reading
// a condition does not require key:read.
func (l *Ledger) Conditions(cfg *messages.Quotas, view func() *state.View) (all []statusrpc.Condition) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.rejected) > 0 {
		l.update(cfg, view())
	}
	for s, r := range l.rejected {
		switch {
		case time.Since(r.at) > rejectionShown || l.rules.check(s, l.used[s], r.growth, 0) == nil:
			delete(l.rejected, s)
		case s.kind == toprpc.KVQuota:
			all = append(all, statusrpc.Condition{Cause: condition.QuotaReached, Subject: "limits.quotas.kv"})
		case s.kind == toprpc.ServiceQuota:
			all = append(all, statusrpc.Condition{Cause: condition.QuotaReached, Subject: "limits.quotas.services", Service: s.name})
		default:
			all = append(all, statusrpc.Condition{Cause: condition.StateFull, Subject: "limits.quotas.state_max_bytes"})
		}
	}
	return all
}
