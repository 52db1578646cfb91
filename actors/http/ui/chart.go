package ui

import (
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/actor-consul/consul/messages/telemetry/display"
)

// The size of a chart's SVG coordinate system. The browser stretches it, so the axis labels are HTML.
const (
	chartWidth  = 600
	chartHeight = 100
)

// timeline is the traffic in a period. It has no steps for times that were not measured.
type timeline struct {
	from, to time.Time
	Steps    []timeStep // oldest first
}

// timeStep is the traffic in one step of a timeline.
type timeStep struct {
	Time time.Time
	display.Flow
}

func (s timeStep) end() time.Time { return s.Time.Add(time.Duration(s.Seconds * float64(time.Second))) }

// measure is a quantity that a chart plots as one line.
type measure struct {
	name, class string
	of          func(display.Flow) (value float64, defined bool)
}

// chartKind describes a chart. Its measures share one unit.
type chartKind struct {
	title    string
	format   func(float64) string
	minTop   float64 // the smallest upper bound of the vertical axis
	measures []measure
}

var (
	rateMeasure   = measure{"total", "rate", func(f display.Flow) (float64, bool) { return f.PerSecond(), true }}
	faultMeasures = []measure{
		{"failed", "failed", func(f display.Flow) (float64, bool) { return f.ErrorShare(), f.Attempts() > 0 }},
		{"denied", "denied", func(f display.Flow) (float64, bool) { return f.DeniedShare(), f.Attempts() > 0 }},
	}

	requestCharts = []chartKind{
		{"Requests per second", display.Number, 0.1, []measure{rateMeasure}},
		{"Errors and denials", display.Percent, 0.01, faultMeasures},
		{"Latency", display.Latency, 1, []measure{
			{"p50", "p50", func(f display.Flow) (float64, bool) { return f.P50, f.P50 > 0 }},
			{"p95", "p95", func(f display.Flow) (float64, bool) { return f.P95, f.P95 > 0 }},
			{"p99", "p99", func(f display.Flow) (float64, bool) { return f.P99, f.P99 > 0 }},
		}},
	}
	connectionCharts = []chartKind{
		{"Connections per second", display.Number, 0.1, []measure{rateMeasure}},
		{"Failures and denials", display.Percent, 0.01, faultMeasures},
		{"Bytes per second", display.Bytes, 10, []measure{
			{"sent", "rate", func(f display.Flow) (float64, bool) { return float64(f.BytesSent) / f.Seconds, f.Seconds > 0 }},
			{"received", "received", func(f display.Flow) (float64, bool) { return float64(f.BytesReceived) / f.Seconds, f.Seconds > 0 }},
		}},
	}
)

// chart is a line chart. The template of the same name draws it.
type chart struct {
	Title   string
	Summary string   // the text alternative
	Values  []string // the labels of the vertical axis, from the top
	Times   []string // the labels of the horizontal axis
	Gaps    string   // an SVG path that covers the times that were not measured
	Lines   []chartLine
}

// chartLine is one measure in a chart.
type chartLine struct {
	Name, Class string
	Current     string
	Path        string
}

// draw plots a timeline. The legend shows the current figures.
func (k chartKind) draw(t timeline, current display.Flow) chart {
	c := chart{Title: k.title, Gaps: t.gaps()}
	top, ranges := 0.0, make([]string, len(k.measures))
	for i, m := range k.measures {
		ranges[i] = m.name + " has no values"
		if low, high, at := t.extremes(m); !at.IsZero() {
			top = max(top, high, k.minTop)
			ranges[i] = fmt.Sprintf("%s from %s to %s, highest at %s", m.name, k.format(low), k.format(high), clockTime(at))
		}
	}
	if c.Values = []string{"no data"}; top > 0 {
		top = axisTop(top)
		c.Values = []string{k.format(top), k.format(top / 2), "0"}
	}
	c.Summary = fmt.Sprintf("%s, %s to %s: %s", k.title, clockTime(t.from), clockTime(t.to), strings.Join(ranges, "; "))
	c.Times = []string{t.from.UTC().Format("15:04"), t.from.Add(t.to.Sub(t.from) / 2).UTC().Format("15:04"), clockTime(t.to)}
	for _, m := range k.measures {
		line := chartLine{Name: m.name, Class: m.class, Current: "–", Path: t.path(m, top)}
		if value, defined := m.of(current); defined && current.Seconds > 0 {
			line.Current = k.format(value)
		}
		c.Lines = append(c.Lines, line)
	}
	return c
}

// axisTop rounds a positive number up, so that both the result and its half are round numbers.
func axisTop(value float64) float64 {
	unit := math.Pow10(int(math.Floor(math.Log10(value))))
	for _, factor := range []float64{1, 2, 3, 4, 6, 8} {
		if factor*unit >= value {
			return factor * unit
		}
	}
	return 10 * unit
}

// extremes returns the range of a measure, and the time of its maximum. The time is zero if the measure has no values.
func (t timeline) extremes(m measure) (low, high float64, at time.Time) {
	low, high = math.Inf(1), math.Inf(-1)
	for _, s := range t.Steps {
		if value, defined := m.of(s.Flow); defined {
			if low = min(low, value); value > high {
				high, at = value, s.Time
			}
		}
	}
	return low, high, at
}

// x returns the horizontal position of a time.
func (t timeline) x(at time.Time) int {
	return int(math.Round(chartWidth * min(max(float64(at.Sub(t.from))/float64(t.to.Sub(t.from)), 0), 1)))
}

// path returns the SVG path of a measure. It joins the centres of adjacent steps, and breaks where the measure has no value.
func (t timeline) path(m measure, top float64) string {
	var path strings.Builder
	end := -1 // of the previous step with a value
	finish := func() {
		if end >= 0 {
			fmt.Fprintf(&path, "H%d", end)
		}
	}
	for _, s := range t.Steps {
		value, defined := m.of(s.Flow)
		if !defined {
			continue
		}
		left, right, y := t.x(s.Time), t.x(s.end()), chartHeight*(1-value/top)
		if end < 0 || left > end+1 {
			finish()
			fmt.Fprintf(&path, "M%d %.1f", left, y)
		}
		fmt.Fprintf(&path, "L%d %.1f", (left+right)/2, y)
		end = right
	}
	finish()
	return path.String()
}

// gaps returns an SVG path that covers the times without a step.
func (t timeline) gaps() string {
	var path strings.Builder
	end := 0
	cover := func(until int) {
		if until > end+1 {
			fmt.Fprintf(&path, "M%d 0H%dV%dH%dz", end, until, chartHeight, end)
		}
	}
	for _, s := range t.Steps {
		cover(t.x(s.Time))
		end = t.x(s.end())
	}
	cover(chartWidth)
	return path.String()
}

// sparkline is a small chart of the rate, with the failing part of it.
type sparkline struct{ Rate, Failed, Gaps string }

func (t timeline) sparkline() sparkline {
	_, high, _ := t.extremes(rateMeasure)
	top := max(high, math.SmallestNonzeroFloat32)
	failed := measure{of: func(f display.Flow) (float64, bool) { return f.PerSecond() * f.ErrorShare(), f.Degraded() }}
	return sparkline{Rate: t.path(rateMeasure, top), Failed: t.path(failed, top), Gaps: t.gaps()}
}
