package agent

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/go-metrics"
	promsink "github.com/hashicorp/go-metrics/prometheus"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	dto "github.com/prometheus/client_model/go"

	"github.com/actor-consul/consul/actors/lib/util/metric"
)

// newPrometheus returns a sink, and the handler that shows its metrics in the format of Prometheus, with
// those of the process and of the Go runtime.
func newPrometheus(cfg func() metrics.Config, retention time.Duration) (metrics.MetricSink, http.Handler, error) {
	registry := prometheus.NewRegistry() // not the default one: any linked package may add metrics there
	registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	sink, err := promsink.NewPrometheusSinkFrom(promsink.PrometheusOpts{Expiration: retention, Registerer: registry})
	if err != nil {
		return nil, nil, err
	}
	sink.RunBackgroundCleanup(context.Background()) // also while nobody reads the metrics
	// A metric that cannot be shown must not hide the others.
	return sink, promhttp.HandlerFor(completed(registry, cfg), promhttp.HandlerOpts{ErrorHandling: promhttp.ContinueOnError}), nil
}

// completed adds what the declarations say: the meanings of metrics as their help texts, and counters and summaries of
// what has not happened yet, with 0. An alert about their growth would miss the first event otherwise.
func completed(from prometheus.Gatherer, current func() metrics.Config) prometheus.Gatherer {
	return prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) {
		cfg := current() // a reload can change the filter
		families := map[string]*dto.MetricFamily{}
		maps.Copy(families, computedMetrics(cfg))
		reported, err := from.Gather()
		for _, family := range reported {
			families[family.GetName()] = family
		}
		for _, d := range metric.All() {
			if family := families[prometheusName(cfg.ServiceName, d.Name)]; family != nil {
				family.Help = &d.Meaning
			}
		}
		all := slices.Collect(maps.Values(families))
		slices.SortFunc(all, func(a, b *dto.MetricFamily) int { return cmp.Compare(a.GetName(), b.GetName()) })
		return all, err
	})
}

func prometheusName(parts ...string) string {
	return metric.Declaration{Name: strings.Join(parts, ".")}.Prometheus()
}

// computedMetrics returns all counters and summaries with the value 0, and the gauges that are computed for each scrape, by name.
func computedMetrics(cfg metrics.Config) map[string]*dto.MetricFamily {
	sink := &familySink{families: map[string]*dto.MetricFamily{}}
	cfg.EnableRuntimeMetrics = false
	cfg.EnableHostname = false            // the gauges describe the datacenter, so their names must not change with the leader
	named, err := metrics.New(&cfg, sink) // it adds the prefix, and drops what the configuration excludes
	if err != nil {
		return nil
	}
	for _, d := range metric.All() {
		var labels []metrics.Label
		if slices.Equal(d.Labels, []string{"network"}) { // every agent is in the LAN pool
			labels = []metrics.Label{{Name: "network", Value: "lan"}}
		}
		switch name := strings.Split(d.Name, "."); {
		case d.Varies():
		case d.Type == metric.TypeCounter:
			named.IncrCounterWithLabels(name, 0, labels)
		case d.Type == metric.TypeSummary:
			named.AddSampleWithLabels(name, 0, labels)
		}
	}
	metric.ServiceInstances.Collect(named)
	return sink.families
}

// familySink makes a metric of each name that it gets.
type familySink struct {
	metrics.BlackholeSink
	families map[string]*dto.MetricFamily
}

func (s *familySink) add(key []string, labels []metrics.Label, kind dto.MetricType, m *dto.Metric) {
	for _, l := range labels {
		m.Label = append(m.Label, &dto.LabelPair{Name: &l.Name, Value: &l.Value})
	}
	name := prometheusName(key...)
	if family := s.families[name]; family != nil && kind == dto.MetricType_GAUGE {
		family.Metric = append(family.Metric, m)
		return
	}
	s.families[name] = &dto.MetricFamily{Name: &name, Type: &kind, Metric: []*dto.Metric{m}}
}

// IncrCounterWithLabels implements metrics.MetricSink.
func (s *familySink) IncrCounterWithLabels(key []string, _ float32, labels []metrics.Label) {
	s.add(key, labels, dto.MetricType_COUNTER, &dto.Metric{Counter: &dto.Counter{Value: new(float64)}})
}

// AddSampleWithLabels implements metrics.MetricSink.
func (s *familySink) AddSampleWithLabels(key []string, _ float32, labels []metrics.Label) {
	s.add(key, labels, dto.MetricType_SUMMARY, &dto.Metric{Summary: &dto.Summary{SampleCount: new(uint64), SampleSum: new(float64)}})
}

// SetGaugeWithLabels implements metrics.MetricSink.
func (s *familySink) SetGaugeWithLabels(key []string, value float32, labels []metrics.Label) {
	s.add(key, labels, dto.MetricType_GAUGE, &dto.Metric{Gauge: &dto.Gauge{Value: new(float64(value))}})
}
