package promtraffic

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/telemetry"
	"github.com/actor-consul/consul/messages/telemetry/display"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	// minPeriod is the shortest period for a rate. It holds several scrapes at the usual interval of 15 seconds.
	minPeriod  = time.Minute
	seriesStep = 30 * time.Second
)

// Request describes the summary that a reader has asked for.
type Request struct {
	Server     messages.MetricsProxy
	Datacenter string
	Service    string                                               // one end of each pair; "": any
	Series     bool                                                 // only with Service
	Sees       func(telemetry.Service) bool                         // whether the reader may see a service
	Hide       func(caller, callee telemetry.Service, failing bool) // if set, it is called for the pairs that are omitted because of Sees
	Resolvers  func() ([]wire.ConfigEntry, error)                   // the service resolvers that the reader may see
}

// Complete adds the traffic of callers with proxies that do not report. A pair that already has traffic gains only the failures that
// its reports lack. If a query fails, the summary says so.
func (c *Client) Complete(ctx context.Context, summary *telemetry.Summary, req Request) {
	var callers []string
	for _, cover := range summary.Coverage {
		if cover.Reporting < cover.Proxies {
			callers = append(callers, cover.Service)
		}
	}
	if len(callers) == 0 {
		return
	}
	resolvers, err := req.Resolvers()
	if err != nil {
		summary.PrometheusError = "cannot read the service resolvers: " + err.Error()
		return
	}
	names, wanted := newDirectory(req, resolvers, summary.Coverage), selection{datacenter: req.Datacenter, service: req.Service}
	wanted.subsets = anyOf(names.subsets())
	if len(callers) <= maxNamedCallers {
		wanted.callers = anyOf(callers)
	}
	if req.Service != "" {
		wanted.primaries = anyOf(names.leadingTo(req.Service))
	}
	ctx, cancel := context.WithTimeout(ctx, maxWait)
	defer cancel()
	// The window's exact length changes with each request, and would defeat the cache.
	window := max(time.Duration(summary.Seconds*float64(time.Second)).Round(minPeriod), minPeriod)
	awaitTotals := c.start(req.Server, query{baseURL: req.Server.BaseURL, selection: wanted, period: window})
	var series []row
	var seriesErr error
	if req.Series {
		series, seriesErr = c.start(req.Server, query{req.Server.BaseURL, wanted, minPeriod, window})(ctx)
	}
	totals, err := awaitTotals(ctx)
	if failure := cmp.Or(err, seriesErr); failure != nil {
		summary.PrometheusError = failure.Error()
	}
	m := merger{summary: summary, Request: req, clusters: clustersOf(totals, series), pairs: map[ends]pair{}, reported: map[ends]int{}}
	m.collect(totals, names)
	m.merge()
}

type ends struct{ caller, callee telemetry.Service }

func (e ends) folded() ends {
	e.caller.Name, e.callee.Name = identity.Fold(e.caller.Name), identity.Fold(e.callee.Name)
	return e
}

// pair holds a pair's traffic by subset.
type pair map[string][]part

// merger adds query results to one summary.
type merger struct {
	Request
	summary  *telemetry.Summary
	clusters map[labels]*cluster
	pairs    map[ends]pair
	reported map[ends]int // positions in the summary, by folded names
}

// collect finds the pairs that had traffic or an open connection, and updates the coverage.
func (m *merger) collect(totals []row, names *directory) {
	silent := map[string]*telemetry.Coverage{}
	for i := range m.summary.Coverage {
		if c := &m.summary.Coverage[i]; c.Reporting < c.Proxies {
			silent[c.Service] = c
		}
	}
	for i := range m.summary.Pairs {
		p := &m.summary.Pairs[i]
		m.reported[ends{p.Caller, p.Callee}.folded()] = i
	}
	for i := range totals {
		if l := totals[i].Labels; l.Figure == scraped && silent[l.Caller] != nil {
			silent[l.Caller].Prometheus = true
		}
	}
	for _, c := range m.clusters {
		for position := range c.totals {
			if _, used := (part{c, position}).figures(m.window()); !used || silent[c.labels.Caller] == nil {
				continue
			}
			to := names.member(names.primaryOf(c.labels), position)
			e := ends{telemetry.Service{Name: c.labels.Caller}, to.Service}
			if to.Name == "" || m.Service != "" && e.caller.Name != m.Service && !identity.Equal(to.Name, m.Service) {
				continue
			}
			if m.pairs[e] == nil {
				m.pairs[e] = pair{}
			}
			m.pairs[e][to.subset] = append(m.pairs[e][to.subset], part{c, position})
		}
	}
}

func (m *merger) window() period { return period{seconds: m.summary.Seconds} }

// merge adds the collected pairs that the reader may see.
func (m *merger) merge() {
	s := m.summary
	for e, parts := range m.pairs {
		p := telemetry.Pair{Caller: e.caller, Callee: e.callee, Source: telemetry.SourcePrometheus}
		m.measure(&p, parts)
		if !m.Sees(e.caller) || !m.Sees(e.callee) {
			if m.Hide != nil {
				m.Hide(e.caller, e.callee, display.Flow{Figures: p.Figures}.Failing())
			}
			continue
		}
		// Prometheus' rates do not tell when in the window the traffic occurred, or whether it was denied.
		p.FirstSeen, p.LastSeen, p.LastAllowed = s.Now.Add(-time.Duration(s.Seconds*float64(time.Second))), s.Now, s.Now
		switch at, ok := m.reported[e.folded()]; {
		case !ok:
			s.Pairs = append(s.Pairs, p)
		case s.Pairs[at].Counts == telemetry.Counts{}:
			p.FirstSeen = s.Pairs[at].FirstSeen
			s.Pairs[at] = p
		default:
			p = addFailures(&s.Pairs[at], &p)
		}
		if e.caller.Name == m.Service {
			addTo(s.Outbound, &p)
		}
		if e.callee == (telemetry.Service{Name: m.Service}) {
			addTo(s.Inbound, &p)
		}
	}
	slices.SortStableFunc(s.Pairs, func(a, b telemetry.Pair) int { return cmp.Or(compare(a.Caller, b.Caller), compare(a.Callee, b.Callee)) })
}

func compare(a, b telemetry.Service) int {
	return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Datacenter, b.Datacenter), cmp.Compare(a.Peer, b.Peer))
}

// measure fills in a pair's figures.
func (m *merger) measure(p *telemetry.Pair, subsets pair) {
	var all []part
	for _, name := range slices.Sorted(maps.Keys(subsets)) {
		parts := subsets[name]
		if all = append(all, parts...); name != "" {
			p.Subsets = append(p.Subsets, telemetry.Subset{Name: name, Figures: sum(parts, nil, m.window()), Series: m.seriesOf(parts, nil)})
		}
	}
	var combined *cluster
	if key := all[0].labels.service(); len(all) > 1 && identity.Equal(key.Callee, p.Callee.Name) && !slices.ContainsFunc(all, func(t part) bool { return t.labels.service() != key }) {
		combined = m.clusters[key]
	}
	p.Figures, p.Series = sum(all, combined, m.window()), m.seriesOf(all, combined)
}

// sum adds up some parts. Percentiles cannot be added, so they come from the rows in combined, unless that is nil.
func sum(parts []part, combined *cluster, p period) (total telemetry.Figures) {
	for _, t := range parts {
		f, _ := t.figures(p)
		add(&total, f)
	}
	if combined != nil {
		v, _ := combined.values(0, p)
		total.P50, total.P95, total.P99 = v[p50], v[p95], v[p99]
	}
	return total
}

// seriesOf is sum for each step of the summary's other series.
func (m *merger) seriesOf(parts []part, combined *cluster) (series []telemetry.Point) {
	total := cmp.Or(m.summary.Inbound, m.summary.Outbound)
	if total == nil || !slices.ContainsFunc(parts, func(t part) bool { return len(t.series) > 0 }) {
		return nil
	}
	for _, step := range total.Series {
		step.Figures = sum(parts, combined, period{step.Seconds, float64(step.Time.Unix()) + step.Seconds})
		series = append(series, step)
	}
	return series
}

// at returns the row's value at a Unix time. A row has no points while its value is 0. A cached row ends before the present.
func (r *row) at(unix float64) float64 {
	after, _ := slices.BinarySearchFunc(r.Values, unix, func(p point, t float64) int { return cmp.Compare(p.time, t) })
	if after < len(r.Values) && r.Values[after].time-unix < seriesStep.Seconds() {
		return r.Values[after].value
	}
	if after == len(r.Values) && after > 0 && unix-r.Values[after-1].time < seriesStep.Seconds() {
		return r.Values[after-1].value
	}
	return 0
}

// addTo adds a pair to a total.
func addTo(total *telemetry.Total, p *telemetry.Pair) {
	if total == nil {
		return
	}
	add(&total.Figures, p.Figures)
	for i := range min(len(total.Series), len(p.Series)) {
		add(&total.Series[i].Figures, p.Series[i].Figures)
	}
}

// add adds counts. Percentiles cannot be combined, so the result has the higher ones, which are an upper bound.
func add(to *telemetry.Figures, more telemetry.Figures) {
	to.Add(more.Counts)
	to.P50, to.P95, to.P99 = max(to.P50, more.P50), max(to.P95, more.P95), max(to.P99, more.P99)
}
