// Package metric declares every metric that the agent reports: its name, type and labels, what it
// means, and when an operator should worry. docs/reference/metrics.md and the help texts for Prometheus are
// made of the declarations, so a metric cannot be reported without them.
//
// The names are Consul's where Consul has the metric:
// https://developer.hashicorp.com/consul/docs/agent/telemetry
package metric

import (
	"math"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-metrics"
)

// Type is what the values of a metric are.
type Type string

// The types, with the names that Prometheus has for them.
const (
	TypeCounter Type = "counter" // only grows, and starts at 0 with the agent
	TypeGauge   Type = "gauge"   // the present value
	TypeSummary Type = "summary" // quantiles, sum and count of many values
)

// Declaration describes a metric.
type Declaration struct {
	Name    string // without the prefix; a part in angle brackets differs between metrics
	Type    Type
	Unit    string
	Meaning string // metrics with the same text before a colon are one row of docs/reference/metrics.md
	Worry   string // when an operator should act; empty if the metric alone does not say
	Labels  []string
}

// Prometheus returns the name of the metric for Prometheus, without the prefix.
func (d Declaration) Prometheus() string {
	return strings.NewReplacer(".", "_", "-", "_").Replace(d.Name)
}

// Varies reports whether the declaration stands for several metrics.
func (d Declaration) Varies() bool { return strings.Contains(d.Name, "<") }

// declared has the metrics of the agent itself. The variables of this package add to it.
var declared []Declaration

// All returns the declarations of all metrics, those of the libraries included.
func All() []Declaration { return append(declared[:len(declared):len(declared)], libraries...) }

// series is a metric with the values of its labels.
type series struct {
	name   []string
	keys   []string // the names of the labels
	labels []metrics.Label
	way    *atomic.Pointer[direct] // nil unless the series is kept
}

func declare(d Declaration) series {
	declared = append(declared, d)
	s := series{name: strings.Split(d.Name, "."), keys: d.Labels}
	if len(d.Labels) == 0 && !d.Varies() {
		return s.kept()
	}
	return s
}

// with sets the labels in the order of their declaration. A missing value is empty.
func (s series) with(values []string) series {
	s.way = nil
	s.labels = make([]metrics.Label, len(s.keys))
	for i, key := range s.keys {
		s.labels[i].Name = key
		if i < len(values) {
			s.labels[i].Value = values[i]
		}
	}
	return s
}

// kept returns the series with a way of its own to the sinks.
func (s series) kept() series {
	s.way = &atomic.Pointer[direct]{}
	return s
}

// of returns the metric in whose name part replaces what differs.
func (s series) of(part string) series {
	name := make([]string, len(s.name))
	for i, p := range s.name {
		if name[i] = p; strings.HasPrefix(p, "<") {
			name[i] = part
		}
	}
	s.name = name
	return s
}

// Counter counts events, or adds up amounts.
type Counter struct{ series }

func counter(name, meaning, worry string, labels ...string) Counter {
	return Counter{declare(Declaration{Name: name, Type: TypeCounter, Meaning: meaning, Worry: worry, Labels: labels})}
}

// counters declares counters whose names differ in one part, and returns the one for a part.
func counters(name, meaning, worry string, labels ...string) func(part string) Counter {
	c := counter(name, meaning, worry, labels...)
	return func(part string) Counter { return Counter{c.of(part)} }
}

// With returns the counter for these values of its labels.
func (c Counter) With(values ...string) Counter { return Counter{c.with(values)} }

// Kept returns the counter for code that keeps it and adds to it often. Its way to the sinks is searched only once.
func (c Counter) Kept() Counter { return Counter{c.kept()} }

// Add adds n, which is not negative.
func (c Counter) Add(n int) {
	if c.way == nil || !c.send(TypeCounter, float32(n), time.Now()) {
		metrics.IncrCounterWithLabels(c.name, float32(n), c.labels)
	}
}

// Gauge has one value at a time.
type Gauge struct{ series }

func gauge(name, unit, meaning, worry string, labels ...string) Gauge {
	return Gauge{declare(Declaration{Name: name, Type: TypeGauge, Unit: unit, Meaning: meaning, Worry: worry, Labels: labels})}
}

// gauges declares gauges whose names differ in one part, and returns the one for a part.
func gauges(name, unit, meaning, worry string, labels ...string) func(part string) Gauge {
	g := gauge(name, unit, meaning, worry, labels...)
	return func(part string) Gauge { return Gauge{g.of(part)} }
}

// With returns the gauge for these values of its labels.
func (g Gauge) With(values ...string) Gauge { return Gauge{g.with(values)} }

// Set reports the present value.
func (g Gauge) Set(value float64) { metrics.SetGaugeWithLabels(g.name, float32(value), g.labels) }

// SetBool reports 1 for true and 0 for false.
func (g Gauge) SetBool(value bool) {
	if value {
		g.Set(1)
	} else {
		g.Set(0)
	}
}

// Withdraw reports that there is no value any more, such as on a server that does not lead any more.
// Prometheus then shows NaN, as with Consul.
func (g Gauge) Withdraw() { g.Set(math.NaN()) }

// String returns the name and the values of the labels, for tests.
func (s series) String() string {
	text := strings.Join(s.name, ".")
	for _, l := range s.labels {
		text += "{" + l.Value + "}"
	}
	return text
}

// Timer measures durations.
type Timer struct{ series }

func timer(name, meaning, worry string, labels ...string) Timer {
	return Timer{declare(Declaration{Name: name, Type: TypeSummary, Unit: "ms", Meaning: meaning, Worry: worry, Labels: labels})}
}

// With returns the timer for these values of its labels.
func (t Timer) With(values ...string) Timer { return Timer{t.with(values)} }

// Kept returns the timer for code that keeps it and reports often. Its way to the sinks is searched only once.
func (t Timer) Kept() Timer { return Timer{t.kept()} }

// Since reports the time that has passed since a moment.
func (t Timer) Since(start time.Time) {
	if t.way != nil {
		now := time.Now()
		if t.send(TypeSummary, float32(now.Sub(start).Nanoseconds())/float32(time.Millisecond), now) {
			return
		}
	}
	metrics.MeasureSinceWithLabels(t.name, start, t.labels)
}
