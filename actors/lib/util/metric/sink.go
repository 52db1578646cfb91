package metric

import (
	"math"
	"time"

	"github.com/hashicorp/go-metrics"
)

// ValuesOnly returns a sink that drops withdrawn gauges. Of all formats only that of Prometheus knows NaN.
func ValuesOnly(sink metrics.MetricSink) metrics.MetricSink { return valuesOnly{sink} }

type valuesOnly struct{ metrics.MetricSink }

// SetGauge implements metrics.MetricSink.
func (s valuesOnly) SetGauge(key []string, value float32) { s.SetGaugeWithLabels(key, value, nil) }

// SetGaugeWithLabels implements metrics.MetricSink.
func (s valuesOnly) SetGaugeWithLabels(key []string, value float32, labels []metrics.Label) {
	if !math.IsNaN(float64(value)) {
		s.MetricSink.SetGaugeWithLabels(key, value, labels)
	}
}

// Direct implements DirectSink.
func (s valuesOnly) Direct(kind Type, key []string, labels []metrics.Label) func(float32, time.Time) {
	return directTo(s.MetricSink, kind, key, labels)
}
