package promtraffic

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/lib/identity"
	"github.com/actor-consul/consul/messages/mesh/telemetry"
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
}

// Complete adds the pairs whose caller has proxies that do not report, unless the summary already has their traffic. It records a
// failure in the summary.
func (c *Client) Complete(ctx context.Context, summary *telemetry.Summary, req Request) {
	wanted := selection{datacenter: req.Datacenter, service: req.Service}
	for _, cover := range summary.Coverage {
		if cover.Reporting < cover.Proxies {
			wanted.callers = append(wanted.callers, cover.Service)
		}
	}
	if len(wanted.callers) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, maxWait)
	defer cancel()
	// The window's exact length changes with each request, and would defeat the cache.
	period := max(time.Duration(summary.Seconds*float64(time.Second)).Round(minPeriod), minPeriod)
	awaitTotals := c.start(req.Server, query{baseURL: req.Server.BaseURL, promQL: wanted.promQL(period)})
	var series []row
	var seriesErr error
	if req.Series {
		series, seriesErr = c.start(req.Server, query{req.Server.BaseURL, wanted.promQL(minPeriod), period})(ctx)
	}
	totals, err := awaitTotals(ctx)
	if failure := cmp.Or(err, seriesErr); failure != nil {
		summary.PrometheusError = failure.Error()
	}
	m := merger{summary: summary, Request: req, pairs: map[ends]*pair{}, idle: map[ends]int{}}
	m.collect(totals, series)
	m.merge()
}

type ends struct{ caller, callee telemetry.Service }

func (e ends) folded() ends {
	e.caller.Name, e.callee.Name = identity.Fold(e.caller.Name), identity.Fold(e.callee.Name)
	return e
}

// pair holds a pair's rows by subset. The subset "" also holds the whole pair's percentiles.
type pair struct{ totals, series map[string][]*row }

// merger adds query results to one summary.
type merger struct {
	Request
	summary *telemetry.Summary
	pairs   map[ends]*pair
	idle    map[ends]int // the positions of the reported pairs without traffic in the window, which a result replaces
}

// collect groups the rows of the pairs to add, and updates the coverage.
func (m *merger) collect(totals, series []row) {
	silent, reported := map[string]*telemetry.Coverage{}, map[ends]bool{}
	for i := range m.summary.Coverage {
		if c := &m.summary.Coverage[i]; c.Reporting < c.Proxies {
			silent[c.Service] = c
		}
	}
	for i := range m.summary.Pairs {
		p := &m.summary.Pairs[i]
		e := ends{p.Caller, p.Callee}.folded()
		if reported[e] = p.Counts != (telemetry.Counts{}); !reported[e] {
			m.idle[e] = i
		}
	}
	for i := range totals {
		r := &totals[i]
		switch e := m.endsOf(r); {
		case silent[e.caller.Name] == nil:
		case r.Labels.Figure == scraped:
			silent[e.caller.Name].Prometheus = true
		case e.callee.Name == "" || reported[e.folded()]:
		case !m.Sees(e.caller) || !m.Sees(e.callee):
			if m.Hide != nil {
				m.Hide(e.caller, e.callee, false)
			}
		default:
			if m.pairs[e] == nil {
				m.pairs[e] = &pair{map[string][]*row{}, map[string][]*row{}}
			}
			m.pairs[e].totals[r.Labels.Subset] = append(m.pairs[e].totals[r.Labels.Subset], r)
		}
	}
	for i := range series {
		if r, p := &series[i], m.pairs[m.endsOf(&series[i])]; p != nil {
			p.series[r.Labels.Subset] = append(p.series[r.Labels.Subset], r)
		}
	}
}

func (m *merger) endsOf(r *row) ends {
	callee := telemetry.Service{Name: r.Labels.Callee, Datacenter: r.Labels.Datacenter, Peer: r.Labels.Peer}
	if callee.Peer != "" || callee.Datacenter == m.Datacenter {
		callee.Datacenter = ""
	}
	return ends{telemetry.Service{Name: r.Labels.Caller}, callee}
}

// merge adds the collected pairs that had traffic or an open connection.
func (m *merger) merge() {
	s := m.summary
	for e, rows := range m.pairs {
		p := telemetry.Pair{Caller: e.caller, Callee: e.callee, Source: telemetry.SourcePrometheus}
		if !m.measure(&p, rows) {
			continue
		}
		// Prometheus' rates do not tell when in the window the traffic occurred, or whether it was denied.
		p.FirstSeen, p.LastSeen, p.LastAllowed = s.Now.Add(-time.Duration(s.Seconds*float64(time.Second))), s.Now, s.Now
		if at, ok := m.idle[e.folded()]; ok {
			p.FirstSeen = s.Pairs[at].FirstSeen
			s.Pairs[at] = p
		} else {
			s.Pairs = append(s.Pairs, p)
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

// measure fills in a pair's figures, and reports whether it is in use.
func (m *merger) measure(p *telemetry.Pair, rows *pair) (used bool) {
	whole := valuesOf(slices.Concat(slices.Collect(maps.Values(rows.totals))...), false, current)
	p.Figures = whole.figures(m.summary.Seconds)
	p.Series = m.seriesOf(slices.Concat(slices.Collect(maps.Values(rows.series))...), false)
	for _, name := range slices.Sorted(maps.Keys(rows.totals)) {
		if name != "" {
			figures := valuesOf(rows.totals[name], true, current).figures(m.summary.Seconds)
			p.Subsets = append(p.Subsets, telemetry.Subset{Name: name, Figures: figures, Series: m.seriesOf(rows.series[name], true)})
		}
	}
	if whole[isHTTP] > 0 {
		return whole[responses] > 0
	}
	return whole[connections]+whole[unavailable]+whole[open] > 0
}

// seriesOf returns a series with the same steps as the summary's other series.
func (m *merger) seriesOf(rows []*row, subset bool) (series []telemetry.Point) {
	total := cmp.Or(m.summary.Inbound, m.summary.Outbound)
	if len(rows) == 0 || total == nil {
		return nil
	}
	for _, step := range total.Series {
		end := float64(step.Time.Unix()) + step.Seconds
		step.Figures = valuesOf(rows, subset, func(r *row) float64 { return r.at(end) }).figures(step.Seconds)
		series = append(series, step)
	}
	return series
}

func current(r *row) float64 { return r.Value.value }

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

// values holds the figures of a pair or subset at one time.
type values map[figure]float64

// valuesOf adds up the rows of one subset, or of a whole pair. Percentiles cannot be added, so a pair has its own rows for them.
func valuesOf(rows []*row, subset bool, read func(*row) float64) values {
	v := values{}
	for _, r := range rows {
		if f := r.Labels.Figure; subset || r.Labels.Subset == "" || f != p50 && f != p95 && f != p99 {
			v[f] += read(r)
		}
	}
	return v
}

// figures converts rates to the counts for a period.
func (v values) figures(seconds float64) (f telemetry.Figures) {
	count := func(rate float64) uint64 { return uint64(math.Round(rate * seconds)) }
	if v[isHTTP] > 0 {
		f.Requests = count(v[responses])
		f.Errors = min(f.Requests, count(max(v[serverErrors], v[grpcErrors]))) // Envoy's own errors for gRPC requests are in both
		f.P50, f.P95, f.P99 = v[p50], v[p95], v[p99]
		return f
	}
	f.Connections, f.FailedConnections = count(v[connections]+v[unavailable]), count(v[failures]+v[unavailable])
	f.BytesSent, f.BytesReceived = count(v[sent]), count(v[received])
	return f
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
