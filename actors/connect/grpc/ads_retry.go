package grpc

import (
	"time"

	"github.com/actor-consul/consul/actors/connect/grpc/delta"
	"github.com/actor-consul/consul/actors/lib/util/backoff"
	"github.com/actor-consul/consul/messages"
)

const minNACKBackoff, maxNACKBackoff = 2 * time.Second, time.Minute

// nackRetry is the state of resending rejected resources. The cause may be on Envoy's machine, such as a missing file or a port in use,
// so only another attempt shows whether it is gone.
type nackRetry struct {
	due      <-chan time.Time // nil unless an attempt is scheduled
	attempts int
	inFlight bool // Envoy has not yet responded to all updates of the attempt

	reasons, previous map[string]bool // of the NACKs in this attempt, and in the one before
	last              *delta.NACK
}

// record remembers a NACK, and reports whether it only repeats one from the previous attempt.
func (r *nackRetry) record(nack *delta.NACK) (repeated bool) {
	if r.reasons == nil {
		r.reasons = map[string]bool{}
	}
	r.reasons[nack.Text], r.last = true, nack
	return r.inFlight && r.previous[nack.Text]
}

// retryRejected offers the rejected resources again. Envoy keeps what it runs unless it accepts them.
func (p *envoyStream) retryRejected() error {
	p.nacks.due = nil
	if !p.state.Idle() || p.latest == nil {
		return nil
	}
	p.nacks = nackRetry{attempts: p.nacks.attempts + 1, inFlight: true, previous: p.nacks.reasons}
	p.state.Retry()
	if !p.builder.HasRejections() {
		return nil
	}
	p.builder.Retry()
	return p.rebuild()
}

// trackRejections publishes whether Envoy rejects resources, and schedules their next attempt. It ignores an attempt's intermediate
// states, so that the status changes only with the result.
func (p *envoyStream) trackRejections() {
	r, nacked, idle := &p.nacks, p.state.HasNACK(), p.state.Idle()
	if r.inFlight && !idle {
		return
	}
	published := p.status.Load()
	if r.inFlight && r.last != nil && !r.reasons[published.LastRefusal.Reason] { // that cause is gone, but another remains
		p.publishNACK(r.last)
	}
	r.inFlight = false
	if nacked != published.Refusing {
		p.updateStatus(func(s *messages.ProxyStream) { s.Refusing = nacked })
	}
	switch {
	case !idle:
	case !nacked && !p.builder.HasRejections():
		*r = nackRetry{}
	case r.due == nil:
		r.due = time.After(backoff.Random(r.attempts+1, minNACKBackoff, maxNACKBackoff))
	}
}
