package ui

import (
	"cmp"
	"net/url"
	"slices"
	"time"

	"github.com/actor-consul/consul/actors/lib/rules/servicehealth"
	"github.com/actor-consul/consul/messages/telemetry"
	"github.com/actor-consul/consul/messages/telemetry/display"
)

// maxTrafficRows is how many callers or callees a table shows, unless the user asks for all.
const maxTrafficRows = 25

// trafficPeriod is a period that the user can choose.
type trafficPeriod struct {
	param, name string
	length      time.Duration
}

// trafficPeriods is sorted by length.
var trafficPeriods = []trafficPeriod{{"5m", "5 minutes", 5 * time.Minute}, {"15m", "15 minutes", 15 * time.Minute}, {"1h", "1 hour", time.Hour}}

// defaultPeriod returns the shortest period that contains all of a service's traffic, so that new figures do not leave the charts empty.
func defaultPeriod(t *trafficFigures) (period trafficPeriod) {
	for _, period = range trafficPeriods {
		start := t.Now.Add(-period.length)
		older := func(p telemetry.Pair) bool {
			return p.Source == telemetry.SourcePrometheus || p.FirstSeen.Before(start) && t.Since.Before(start)
		}
		if len(t.Pairs) > 0 && !slices.ContainsFunc(t.Pairs, older) {
			break
		}
	}
	return period
}

// serviceTrafficView is the measured traffic to and from a service.
type serviceTrafficView struct {
	Head     serviceHead
	Findings []finding
	Periods  []menuEntry
	Period   string
	Figures  *trafficFigures // for the chosen period
	Coverage telemetry.Coverage
	Sections []*trafficSection
}

// trafficSection is the traffic in one direction that is counted in one unit: requests or TCP connections.
type trafficSection struct {
	Title, Other string // "Inbound requests", "Caller"
	TCP          bool
	Rows         []*trafficRow
	More         more
	Total        *trafficRow
	Charted      *trafficRow // the row that the user has chosen, or Total
	Charts       []chart
}

// trafficRow is the traffic with one caller or callee, or the total of a section.
type trafficRow struct {
	Name     string
	Service  string // the name of the other service, if it is local
	Link     string // the address of this page with the row's charts
	Measured bool   // a proxy that measures this traffic reports now
	Current  display.Flow
	Period   display.Flow
	Timeline timeline
}

// Sparkline returns the row's small chart.
func (row *trafficRow) Sparkline() sparkline { return row.Timeline.sparkline() }

// serviceTraffic shows the rates, errors and latencies between a service and its callers and callees.
func serviceTraffic(r *pageRequest) (any, error) {
	head, err := r.serviceHead()
	if err != nil {
		return nil, err
	}
	period := defaultPeriod(head.traffic)
	if i := slices.IndexFunc(trafficPeriods, func(p trafficPeriod) bool { return p.param == r.Param("period") }); i >= 0 {
		period = trafficPeriods[i]
	}
	view := &serviceTrafficView{Head: head, Findings: head.calls.findings(), Period: period.name, Figures: head.traffic}
	if !head.traffic.involves(head.Name) {
		return view, nil
	}
	for _, p := range trafficPeriods {
		view.Periods = append(view.Periods, menuEntry{p.name, r.With("period", p.param), p == period})
	}
	view.Figures = r.traffic(head.Name, period.length, true)
	view.Coverage = view.Figures.coverage[head.Name]
	for _, inbound := range []bool{true, false} {
		d := trafficDirection{r: r, service: telemetry.Service{Name: head.Name}, inbound: inbound, length: period.length, period: view.Figures, current: head.traffic}
		view.Sections = append(view.Sections, d.sections()...)
	}
	return view, nil
}

// FromPrometheus reports that some of the figures were read from Prometheus.
func (v *serviceTrafficView) FromPrometheus() bool {
	return slices.ContainsFunc(v.Figures.Pairs, func(p telemetry.Pair) bool { return p.Source == telemetry.SourcePrometheus })
}

// trafficDirection builds the sections for a service's callers or for its callees.
type trafficDirection struct {
	r               *pageRequest
	service         telemetry.Service
	inbound         bool
	length          time.Duration
	period, current *trafficFigures
}

// sections returns a section for requests and one for TCP connections, if the direction has such traffic.
func (d trafficDirection) sections() (all []*trafficSection) {
	name, other := "Outbound", "Callee"
	if d.inbound {
		name, other = "Inbound", "Caller"
	}
	requests := &trafficSection{Title: name + " requests", Other: other}
	connections := &trafficSection{Title: name + " TCP connections", Other: other, TCP: true}
	var idle []*trafficRow // their protocol is unknown
	current := d.current.flows()
	for _, p := range d.period.Pairs {
		if own, _ := d.ends(p); own != d.service {
			continue
		}
		switch row := d.row(p, current[pairID{p.Caller, p.Callee}]); {
		case row.Period.Idle():
			idle = append(idle, row)
		case row.Period.TCP():
			connections.Rows = append(connections.Rows, row)
		default:
			requests.Rows = append(requests.Rows, row)
		}
	}
	if len(requests.Rows) == 0 && len(connections.Rows) > 0 {
		connections.Rows = append(connections.Rows, idle...)
	} else {
		requests.Rows = append(requests.Rows, idle...)
	}
	for _, s := range []*trafficSection{requests, connections} {
		if len(s.Rows) > 0 {
			d.complete(s)
			all = append(all, s)
		}
	}
	return all
}

func (d trafficDirection) ends(p telemetry.Pair) (own, other telemetry.Service) {
	if d.inbound {
		return p.Callee, p.Caller
	}
	return p.Caller, p.Callee
}

// param returns the URL parameter that selects the row to chart.
func (d trafficDirection) param() string {
	if d.inbound {
		return "caller"
	}
	return "callee"
}

func (d trafficDirection) row(p telemetry.Pair, current display.Flow) *trafficRow {
	_, other := d.ends(p)
	row := &trafficRow{Name: endTitle(other), Current: current, Period: d.period.Flow(p.Figures), Timeline: d.timeline()}
	if isLocalService(other) {
		row.Service = other.Name
	}
	since, measured := d.period.coverage.MeasuredSince(p)
	if row.Measured = measured || !current.Idle(); !row.Measured {
		row.Current = display.Flow{}
	}
	for _, point := range p.Series {
		step := timeStep{point.Time, display.Flow{Figures: point.Figures, Seconds: point.Seconds}}
		if step.Seconds > 0 && (!step.Idle() || measured && step.end().After(since)) {
			row.Timeline.Steps = append(row.Timeline.Steps, step)
		}
	}
	return row
}

func (d trafficDirection) timeline() timeline {
	return timeline{from: d.period.Now.Add(-d.length), to: d.period.Now}
}

// AllReport reports whether every proxy in the mesh reports, so that a missing pair had no traffic.
func (t *trafficFigures) AllReport() bool {
	return len(t.Coverage) > 0 && !slices.ContainsFunc(t.Coverage, func(c telemetry.Coverage) bool { return c.Reporting < c.Proxies })
}

// complete adds the total and the charts to a section, and sorts and limits its rows.
func (d trafficDirection) complete(s *trafficSection) {
	s.Total = d.total(s.Rows)
	s.Total.Link, s.Charted = d.r.With(d.param(), ""), s.Total
	for _, row := range s.Rows {
		if row.Link = d.r.With(d.param(), row.Name) + "#" + url.PathEscape(s.ID()); row.Name == d.r.Param(d.param()) {
			s.Charted = row
		}
	}
	kinds := requestCharts
	if s.TCP {
		kinds = connectionCharts
	}
	for _, k := range kinds {
		s.Charts = append(s.Charts, k.draw(s.Charted.Timeline, s.Charted.Current))
	}
	// Sorting by rate would reorder similar rows on every update, so the rate only selects the rows to show.
	failingFirst := func(a, b *trafficRow) int {
		return cmp.Compare(servicehealth.Badness(flowStatus(a.Current)), servicehealth.Badness(flowStatus(b.Current)))
	}
	slices.SortStableFunc(s.Rows, func(a, b *trafficRow) int {
		return cmp.Or(failingFirst(a, b), cmp.Compare(b.Period.Attempts(), a.Period.Attempts()))
	})
	if s.More = (more{len(s.Rows), len(s.Rows)}); d.r.Param("all") == "" && len(s.Rows) > maxTrafficRows {
		s.Rows, s.More.Shown = s.Rows[:maxTrafficRows], maxTrafficRows
	}
	slices.SortStableFunc(s.Rows, func(a, b *trafficRow) int { return cmp.Or(failingFirst(a, b), cmp.Compare(a.Name, b.Name)) })
}

// ID returns the section's HTML ID.
func (s *trafficSection) ID() string { return s.Other + "-" + attemptNoun(s.TCP) + "s" }

// total returns the sum of rows.
func (d trafficDirection) total(rows []*trafficRow) *trafficRow {
	mergedPeriod, mergedCurrent := d.period.Outbound, d.current.Outbound
	if d.inbound {
		mergedPeriod, mergedCurrent = d.period.Inbound, d.current.Inbound
	}
	mergedPeriod, mergedCurrent = cmp.Or(mergedPeriod, &telemetry.Total{}), cmp.Or(mergedCurrent, &telemetry.Total{})
	total := &trafficRow{Name: "Total", Timeline: d.timeline()}
	var period, current []display.Flow
	steps, mergedSteps := map[int64][]display.Flow{}, map[int64]telemetry.Figures{} // by start time
	for _, row := range rows {
		total.Measured = total.Measured || row.Measured
		period, current = append(period, row.Period), append(current, row.Current)
		for _, s := range row.Timeline.Steps {
			steps[s.Time.UnixNano()] = append(steps[s.Time.UnixNano()], s.Flow)
		}
	}
	for _, p := range mergedPeriod.Series {
		mergedSteps[p.Time.UnixNano()] = p.Figures
	}
	total.Period, total.Current = sumFlows(period, mergedPeriod.Figures), sumFlows(current, mergedCurrent.Figures)
	for start, flows := range steps {
		total.Timeline.Steps = append(total.Timeline.Steps, timeStep{time.Unix(0, start), sumFlows(flows, mergedSteps[start])})
	}
	slices.SortFunc(total.Timeline.Steps, func(a, b timeStep) int { return a.Time.Compare(b.Time) })
	return total
}

// sumFlows adds up flows of the same period. Percentiles cannot be added or averaged, so the sum has them only if a single flow has
// requests, or if merged, which the leader computed from histograms, covers the same requests.
func sumFlows(flows []display.Flow, merged telemetry.Figures) (sum display.Flow) {
	for _, f := range flows {
		sum.Add(f.Counts)
		sum.Seconds = max(sum.Seconds, f.Seconds)
	}
	if i := slices.IndexFunc(flows, func(f display.Flow) bool { return f.Requests == sum.Requests }); i >= 0 {
		merged = flows[i].Figures
	}
	if merged.Requests == sum.Requests {
		sum.P50, sum.P95, sum.P99 = merged.P50, merged.P95, merged.P99
	}
	return sum
}
