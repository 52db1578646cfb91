package metric

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-metrics"
)

// Install makes the sinks receive all metrics, those of the libraries included, after boundedSink has made their text safe. A second
// call replaces the sinks.
func Install(cfg *metrics.Config, period time.Duration, sinks ...metrics.MetricSink) error {
	bounded := newBounded(metrics.FanoutSink(sinks), period)
	if _, err := metrics.NewGlobal(cfg, bounded); err != nil {
		return err
	}
	naming := *cfg
	naming.EnableRuntimeMetrics = false // the global registry reports them
	installed.Store(&installation{naming: naming, bounded: bounded, sinks: sinks})
	return nil
}

// SetFilter replaces the prefix filter that Install has set. Calls must not overlap.
func SetFilter(allowed, blocked []string) {
	in := installed.Load()
	if in == nil || slices.Equal(in.naming.AllowedPrefixes, allowed) && slices.Equal(in.naming.BlockedPrefixes, blocked) {
		return
	}
	metrics.UpdateFilter(allowed, blocked)
	next := *in // a new installation makes each series look up its sinks again
	next.naming.AllowedPrefixes, next.naming.BlockedPrefixes = allowed, blocked
	installed.Store(&next)
}

// InstalledConfig returns the configuration in effect, which includes the latest filter. It is zero before Install.
func InstalledConfig() metrics.Config {
	if in := installed.Load(); in != nil {
		return in.naming
	}
	return metrics.Config{}
}

// installation is what a metric needs to find its way to the sinks by itself.
type installation struct {
	naming  metrics.Config
	bounded *boundedSink
	sinks   []metrics.MetricSink
}

var installed atomic.Pointer[installation]

// DirectSink is a sink that looks a series up once, and not for each of its values.
type DirectSink interface {
	// Direct returns the function that receives the values of a counter or a summary, each with the present time.
	Direct(kind Type, key []string, labels []metrics.Label) func(value float32, now time.Time)
}

// direct is the way of a metric to the sinks. Each request reports several metrics. For a short request, go-metrics takes a
// seventh of the time: it builds the name, searches the filters, and each sink searches its series.
type direct struct {
	of    *installation
	sinks []func(value float32, now time.Time) // empty if the configuration excludes the metric
}

// send passes a value on directly. It returns false if nothing is installed, as in tests, or if the metric is not kept.
func (s *series) send(kind Type, value float32, now time.Time) bool {
	in := installed.Load()
	if in == nil || s.way == nil {
		return false
	}
	way := s.way.Load()
	if way == nil || way.of != in {
		way = &direct{of: in, sinks: in.find(kind, s)}
		s.way.Store(way)
	}
	for _, sink := range way.sinks {
		sink(value, now)
	}
	return true
}

// find returns the ways to the sinks of a metric. The limit of boundedSink counts the series once, and not again in later periods.
func (in *installation) find(kind Type, s *series) (ways []func(float32, time.Time)) {
	found := nameSink{}
	registry, err := metrics.New(&in.naming, &found)
	if err != nil {
		return nil
	}
	if kind == TypeCounter {
		registry.IncrCounterWithLabels(s.name, 0, s.labels)
	} else {
		registry.AddSampleWithLabels(s.name, 0, s.labels)
	}
	if found.key == nil {
		return nil
	}
	key, labels := in.bounded.safe(found.key, found.labels)
	for _, sink := range in.sinks {
		ways = append(ways, directTo(sink, kind, key, labels))
	}
	return ways
}

// directTo returns the function that passes the values of a series on to a sink of any kind.
func directTo(sink metrics.MetricSink, kind Type, key []string, labels []metrics.Label) func(float32, time.Time) {
	if d, ok := sink.(DirectSink); ok {
		return d.Direct(kind, key, labels)
	}
	if kind == TypeCounter {
		return func(v float32, _ time.Time) { sink.IncrCounterWithLabels(key, v, labels) }
	}
	return func(v float32, _ time.Time) { sink.AddSampleWithLabels(key, v, labels) }
}

// nameSink records the name and the labels that go-metrics gives to a metric.
type nameSink struct {
	metrics.BlackholeSink
	key    []string
	labels []metrics.Label
}

// IncrCounterWithLabels implements metrics.MetricSink.
func (s *nameSink) IncrCounterWithLabels(key []string, _ float32, labels []metrics.Label) {
	s.key, s.labels = key, labels
}

// AddSampleWithLabels implements metrics.MetricSink.
func (s *nameSink) AddSampleWithLabels(key []string, _ float32, labels []metrics.Label) {
	s.key, s.labels = key, labels
}
