package telemetry

import (
	"cmp"
	"time"

	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/trafficrpc"
)

// reusePerPair is how long, for each of its pairs, a snapshot of the whole store is reused. This limits the share of time that the
// actor spends on copying to about a hundredth, however many readers there are. It is a second for 50,000 pairs.
const reusePerPair = 20 * time.Microsecond

// snapshot is an immutable copy of some or all pairs. It shares most of their history with the store.
type snapshot struct {
	epoch      time.Time
	since, now time.Duration
	steps      steps
	dropped    uint64
	pairs      []pairCopy
	reporting  *reporting

	faultsSince time.Duration // for Query.Failing: pairs without a fault since then are omitted
}

var _ trafficrpc.Snapshot = (*snapshot)(nil)

type pairCopy struct {
	pairKey
	outbound, inbound                history
	subsets                          []subsetCopy
	first, lastOutbound, lastInbound time.Duration
	lastAllowed, failingSince        time.Duration
	allowedByCallerOnly              bool // the callee has not reported any of the allowed traffic
}

type subsetCopy struct {
	name string
	history
}

// snapshot copies at least the pairs that a query selects.
func (s *store) snapshot(q *trafficrpc.Query, now time.Time) *snapshot {
	s.advance(now)
	snap := &snapshot{epoch: s.epoch, since: s.since, now: s.now, steps: s.steps, dropped: s.dropped, reporting: s.presence.reporting()}
	switch {
	case q.Service != "":
		for _, p := range s.byService[identity.Fold(q.Service)] {
			snap.pairs = append(snap.pairs, p.copy(s.now))
		}
	case q.Failing:
		snap.faultsSince = min(snap.window(q)[0].offset(), s.now-errorsExpire)
		if s.sharedFaulty.reusable(s.now) && s.sharedFaulty.faultsSince <= snap.faultsSince {
			return s.sharedFaulty
		}
		for p, at := range s.faults {
			if at >= snap.faultsSince {
				snap.pairs = append(snap.pairs, p.copy(s.now))
			}
		}
		s.sharedFaulty = snap
	case s.shared.reusable(s.now):
		return s.shared
	default:
		snap.pairs = make([]pairCopy, 0, len(s.pairs))
		for _, p := range s.pairs {
			snap.pairs = append(snap.pairs, p.copy(s.now))
		}
		s.shared = snap
	}
	return snap
}

func (s *snapshot) reusable(now time.Duration) bool {
	return s != nil && now-s.now < time.Duration(len(s.pairs))*reusePerPair
}

// window returns the steps of a query's window, which is extended back to the start of a step.
func (s *snapshot) window(q *trafficrpc.Query) steps {
	from := max(s.now-cmp.Or(q.Window, trafficrpc.DefaultWindow), 0)
	return s.steps[max(s.steps.containing(tick(from/tickLength)), 0):]
}

func (p *pair) copy(now time.Duration) pairCopy {
	c := pairCopy{
		pairKey: p.pairKey, outbound: p.outbound.history(), inbound: p.inbound.history(),
		first: p.first, lastOutbound: p.lastOutbound, lastInbound: p.lastInbound, lastAllowed: p.latestAllowed(), failingSince: p.failingSince(now),
	}
	c.allowedByCallerOnly = c.lastAllowed != 0 && p.lastAllowed == 0
	for _, sub := range p.subsets {
		c.subsets = append(c.subsets, subsetCopy{sub.name, sub.history()})
	}
	return c
}

// Reports implements trafficrpc.Snapshot.
func (s *snapshot) Reports(p trafficrpc.Proxy) bool { return s.reporting.proxies[p] != 0 }

// ReportingSince implements trafficrpc.Snapshot.
func (s *snapshot) ReportingSince(service string) time.Time {
	return s.time(s.reporting.since[identity.Fold(service)])
}

// time converts an offset from the epoch. Zero means never.
func (s *snapshot) time(offset time.Duration) time.Time {
	if offset == 0 {
		return time.Time{}
	}
	return s.epoch.Add(offset).UTC().Truncate(time.Millisecond)
}
