package telemetry

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/telemetry"
	"github.com/actor-consul/consul/messages/trafficrpc"
)

// The approximate sizes of a telemetry.Pair and a telemetry.Point.
const pairSize, pointSize = 384, 128

// summarizer builds one summary. Its slices of tallies have one element for each point of a series, and are reused for each pair.
type summarizer struct {
	*snapshot
	service string
	points  steps // the start of each point; without series, the whole window is one point
	series  bool

	allReport func(service string) bool

	caller, callee, part []tally
	inbound, outbound    []tally // the service's totals
	inboundSubsets       map[string]*tally
}

// Summarize implements trafficrpc.Snapshot.
func (s *snapshot) Summarize(q *trafficrpc.Query, r trafficrpc.Reader) (telemetry.Summary, error) {
	z := s.summarizer(q)
	visible, size := s.visible(r), 0
	for _, p := range visible {
		size += (1 + len(p.subsets)) * (pairSize + (len(z.points)-1)*pointSize)
	}
	z.allReport = r.AllReport
	if err := r.Reserve(int64(size)); err != nil {
		return telemetry.Summary{}, err
	}
	summary := telemetry.Summary{
		Since: s.time(s.since), Now: s.time(s.now), Seconds: seconds(s.now - z.start(0)), Dropped: s.dropped,
		Pairs: make([]telemetry.Pair, len(visible)),
	}
	for i, p := range visible {
		summary.Pairs[i] = z.pair(p)
	}
	if q.Failing {
		summary.Pairs = trafficrpc.OnlyFailing(summary.Pairs)
	}
	if q.Service != "" {
		summary.Inbound, summary.Outbound = z.total(z.inbound), z.total(z.outbound)
		for _, name := range slices.Sorted(maps.Keys(z.inboundSubsets)) {
			summary.Inbound.Subsets = append(summary.Inbound.Subsets, telemetry.Subset{Name: name, Figures: z.inboundSubsets[name].figures()})
		}
	}
	return summary, nil
}

func (s *snapshot) summarizer(q *trafficrpc.Query) *summarizer {
	z := &summarizer{snapshot: s, service: q.Service, series: q.Series && q.Service != "", inboundSubsets: map[string]*tally{}}
	z.points = s.window(q)
	if !z.series {
		z.points = z.points[:1]
	} else if len(z.points) > 1 && s.now-z.points.current().offset() < tickLength {
		z.points = z.points[:len(z.points)-1] // the open step joins the previous one: it has too few reports for a rate
	}
	for _, tallies := range []*[]tally{&z.caller, &z.callee, &z.part, &z.inbound, &z.outbound} {
		*tallies = make([]tally, len(z.points))
	}
	return z
}

// visible returns the pairs of which the reader sees both ends, sorted by caller and callee.
func (s *snapshot) visible(r trafficrpc.Reader) []*pairCopy {
	decided := map[*party]bool{}
	seen := func(p *party) bool {
		ok, known := decided[p]
		if !known {
			ok = r.Sees(p.Service)
			decided[p] = ok
		}
		return ok
	}
	var found []*pairCopy
	for i := range s.pairs {
		if p := &s.pairs[i]; seen(p.caller) && seen(p.callee) {
			found = append(found, p)
		} else if seen(p.caller) || seen(p.callee) {
			r.Hide(p.caller.Service, p.callee.Service, p.failingSince != 0)
		}
	}
	slices.SortFunc(found, func(a, b *pairCopy) int {
		if a.caller != b.caller {
			return compareServices(&a.caller.Service, &b.caller.Service)
		}
		return compareServices(&a.callee.Service, &b.callee.Service)
	})
	return found
}

func compareServices(a, b *telemetry.Service) int {
	if order := strings.Compare(a.Name, b.Name); order != 0 {
		return order
	}
	return cmp.Or(strings.Compare(a.Datacenter, b.Datacenter), strings.Compare(a.Peer, b.Peer))
}

// pair summarizes one pair, and adds it to the service's totals.
func (z *summarizer) pair(p *pairCopy) telemetry.Pair {
	out := telemetry.Pair{
		Caller: p.caller.Service, Callee: p.callee.Service,
		FirstSeen: z.time(p.first), LastSeen: z.time(max(p.lastOutbound, p.lastInbound)),
		LastAllowed: z.time(p.lastAllowed), FailingSince: z.time(p.failingSince),
	}
	clear(z.caller)
	clear(z.callee)
	p.inbound.addTo(z.callee, z.points)
	if len(p.subsets) == 0 {
		p.outbound.addTo(z.caller, z.points)
	} else {
		out.Subsets = z.subsets(p)
	}
	caller, callee := totalOf(z.caller), totalOf(z.callee)
	out.Source = sourceOf(!caller.empty(), !callee.empty())
	if out.Source == "" {
		out.Source = sourceOf(p.lastOutbound != 0, p.lastInbound != 0)
	}
	if out.Source == telemetry.SourceBoth && p.allowedByCallerOnly {
		out.Source = telemetry.SourceCaller // clients take SourceBoth with LastAllowed as the callee's confirmation
	}
	chosen := chooseSides(&caller, &callee, p.caller.local() && z.allReport(p.caller.Name))
	merged := chosen.merge(&caller, &callee)
	out.Figures = merged.figures()
	if z.service == "" {
		return out
	}
	for i := range z.part {
		z.part[i] = chosen.merge(&z.caller[i], &z.callee[i])
	}
	out.Series = z.seriesOf(z.part)
	if z.isService(p.callee) {
		addEach(z.inbound, z.part)
	}
	if z.isService(p.caller) {
		addEach(z.outbound, z.part)
	}
	return out
}

// subsets summarizes a pair's subsets, and adds all of the caller's traffic to z.caller. Traffic that went to no subset is listed
// without a name, if there is any.
func (z *summarizer) subsets(p *pairCopy) (all []telemetry.Subset) {
	for _, sub := range append([]subsetCopy{{history: p.outbound}}, p.subsets...) {
		clear(z.part)
		sub.addTo(z.part, z.points)
		total := totalOf(z.part)
		if sub.name == "" && total.empty() {
			continue
		}
		addEach(z.caller, z.part)
		all = append(all, telemetry.Subset{Name: sub.name, Figures: total.figures(), Series: z.seriesOf(z.part)})
		if z.isService(p.callee) {
			if z.inboundSubsets[sub.name] == nil {
				z.inboundSubsets[sub.name] = new(tally)
			}
			z.inboundSubsets[sub.name].add(&total)
		}
	}
	slices.SortFunc(all, func(a, b telemetry.Subset) int { return strings.Compare(a.Name, b.Name) })
	return all
}

func (z *summarizer) isService(p *party) bool {
	return z.service != "" && p.local() && identity.Equal(p.Name, z.service)
}

func (z *summarizer) total(tallies []tally) *telemetry.Total {
	total := totalOf(tallies)
	return &telemetry.Total{Figures: total.figures(), Series: z.seriesOf(tallies)}
}

// seriesOf returns nil unless series were requested.
func (z *summarizer) seriesOf(tallies []tally) []telemetry.Point {
	if !z.series {
		return nil
	}
	series := make([]telemetry.Point, len(tallies))
	for i := range series {
		series[i] = telemetry.Point{Time: z.time(z.start(i)), Seconds: seconds(z.start(i+1) - z.start(i)), Figures: tallies[i].figures()}
	}
	return series
}

// start returns when a point begins. The point after the last one begins now.
func (z *summarizer) start(point int) time.Duration {
	if point == len(z.points) {
		return z.now
	}
	return max(z.points[point].offset(), z.since)
}

// seconds returns at least a millisecond, so that clients never divide by zero.
func seconds(d time.Duration) float64 { return float64(max(d.Milliseconds(), 1)) / 1000 }

func sourceOf(caller, callee bool) string {
	switch {
	case caller && callee:
		return telemetry.SourceBoth
	case caller:
		return telemetry.SourceCaller
	case callee:
		return telemetry.SourceCallee
	}
	return ""
}

func totalOf(tallies []tally) tally {
	total := tallies[0]
	for i := 1; i < len(tallies); i++ {
		total.add(&tallies[i])
	}
	return total
}

func addEach(to, more []tally) {
	for i := range to {
		to[i].add(&more[i])
	}
}
