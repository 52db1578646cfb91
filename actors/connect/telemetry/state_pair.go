package telemetry

import (
	"cmp"
	"time"

	"github.com/actor-consul/consul/messages/telemetry"
)

// maxSubsets limits the subsets of one pair that have traffic in the last hour.
const maxSubsets = 32

// reportSkew is how far apart the two sides' reports of the same traffic may arrive.
const reportSkew = 10 * time.Second

// party is a service at one end of at least one pair. Service is never modified, so snapshots may read it.
type party struct {
	telemetry.Service
	key     string // the packed Service
	pairs   int
	creator *account // pays for the party
}

func (p *party) local() bool { return p.Datacenter == "" && p.Peer == "" }

type pairKey struct{ caller, callee *party }

// pair is all that the store knows about the traffic from one service to another. Its times are offsets from the store's epoch, and
// zero means never.
type pair struct {
	pairKey
	creator *account // pays for the pair itself

	outbound, inbound track // outbound excludes the traffic to subsets
	subsets           []*subset

	first, lastOutbound, lastInbound time.Duration
	lastAllowed                      time.Duration // according to the callee
	aloneSince                       time.Duration // the caller's first report since the callee fell silent
	lastAlone                        time.Duration // the caller's last report before the callee broke such a silence
	lastClosed                       time.Duration // when the callee last denied a whole connection
	outboundErrors, inboundErrors    *errorRun
	succeeded                        bool // the caller has reported a success or an open connection
}

// subset is the caller's traffic to one subset of the callee.
type subset struct {
	name string
	track
}

func (p *pair) subset(name []byte) *subset {
	for _, s := range p.subsets {
		if s.name == string(name) {
			return s
		}
	}
	return nil
}

// observe updates the times and the error runs for a sample.
func (p *pair) observe(side telemetry.Side, sample *tally, now time.Duration) {
	if side == telemetry.Outbound {
		if p.lastOutbound = now; p.aloneSince == 0 && p.calleeSilent() {
			p.aloneSince = now
		}
		p.succeeded = p.succeeded || sample.worked(side)
		if p.lastClosed == 0 || now-p.lastClosed > reportSkew {
			p.outboundErrors = p.outboundErrors.after(sample.attempts(), sample.failures(), now)
		}
		return
	}
	// Envoy reports only the HTTP requests that it denies, so the caller's traffic was allowed until this report.
	if p.aloneSince != 0 && now-p.aloneSince > reportSkew {
		p.lastAlone = p.lastOutbound
	}
	p.lastInbound, p.aloneSince = now, 0
	if sample.worked(side) {
		p.lastAllowed = now
	}
	if deniedConnections(sample) > 0 {
		p.lastClosed, p.outboundErrors = now, nil
	}
	p.inboundErrors = p.inboundErrors.after(less(sample.attempts(), sample.counts[denied]), sample.failures(), now)
}

// deniedConnections returns how many of a callee's denials closed a connection. The caller cannot tell these from failures.
func deniedConnections(callee *tally) uint64 {
	return min(callee.counts[denied], callee.counts[connections])
}

// latestAllowed returns the time of the latest traffic that is not known to have been denied. It is zero if no attempt is known to
// have reached the callee.
func (p *pair) latestAllowed() time.Duration {
	if p.lastInbound == 0 && !p.succeeded {
		return 0
	}
	if p.calleeSilent() {
		return p.lastOutbound
	}
	return max(p.lastAllowed, p.lastAlone)
}

// calleeSilent reports whether the callee has not reported the caller's latest traffic.
func (p *pair) calleeSilent() bool {
	return p.lastInbound == 0 || p.lastOutbound-p.lastInbound > silence
}

// failingSince returns the start of the earlier error run of the two sides, or 0 if neither is failing.
func (p *pair) failingSince(now time.Duration) time.Duration {
	out, in := p.outboundErrors.failingSince(now), p.inboundErrors.failingSince(now)
	return cmp.Or(min(out, in), out, in)
}

// idle reports whether the pair has no history left, and has not been seen for an hour.
func (p *pair) idle(now time.Duration) bool {
	return len(p.outbound.data)+len(p.inbound.data)+len(p.subsets) == 0 && now-max(p.lastOutbound, p.lastInbound) > hour.offset()
}
