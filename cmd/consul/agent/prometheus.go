package agent

import (
	"bufio"
	"cmp"
	"context"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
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
	handler := promhttp.HandlerFor(completed(registry, cfg), promhttp.HandlerOpts{ErrorHandling: promhttp.ContinueOnError})
	return sink, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		out := bufferedResponse{w, bufio.NewWriterSize(w, 32<<10)}
		handler.ServeHTTP(out, r)
		_ = out.Flush() // the client may have disconnected
	}), nil
}

// bufferedResponse has the methods of bufio.Writer. Without them, the encoder writes each metric to the response separately.
type bufferedResponse struct {
	http.ResponseWriter
	*bufio.Writer
}

// Write implements io.Writer.
func (b bufferedResponse) Write(p []byte) (int, error) { return b.Writer.Write(p) }

// completed adds what the declarations say: the meanings of metrics as their help texts, and counters and summaries of
// what has not happened yet, with 0. An alert about their growth would miss the first event otherwise.
func completed(from prometheus.Gatherer, current func() metrics.Config) prometheus.Gatherer {
	var latest atomic.Pointer[declaredMetrics]
	return prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) {
		cfg, declared := current(), latest.Load()
		if declared == nil || !reflect.DeepEqual(declared.cfg, cfg) { // a reload can change the filter
			declared = newDeclaredMetrics(cfg)
			latest.Store(declared)
		}
		families := maps.Clone(declared.zeros)
		reported, err := from.Gather()
		for _, family := range slices.Concat(slices.Collect(maps.Values(familiesOf(cfg, metric.ServiceInstances.Collect))), reported) {
			if help := declared.help[family.GetName()]; help != nil {
				family.Help = help
			}
			families[family.GetName()] = family
		}
		all := slices.Collect(maps.Values(families))
		slices.SortFunc(all, func(a, b *dto.MetricFamily) int { return cmp.Compare(a.GetName(), b.GetName()) })
		return all, err
	})
}

func prometheusName(parts ...string) string {
	return metric.Declaration{Name: strings.Join(parts, ".")}.Prometheus()
}

// declaredMetrics is what the declarations add to each scrape under one configuration. It is immutable.
type declaredMetrics struct {
	cfg   metrics.Config
	help  map[string]*string
	zeros map[string]*dto.MetricFamily
}

func newDeclaredMetrics(cfg metrics.Config) *declaredMetrics {
	declared := &declaredMetrics{cfg: cfg, help: map[string]*string{}, zeros: familiesOf(cfg, reportZeros)}
	for _, d := range metric.All() {
		declared.help[prometheusName(cfg.ServiceName, d.Name)] = &d.Meaning
	}
	for name, family := range declared.zeros {
		family.Help = declared.help[name]
	}
	return declared
}

// familiesOf returns the metrics that a function reports, by name.
func familiesOf(cfg metrics.Config, report func(*metrics.Metrics)) map[string]*dto.MetricFamily {
	sink := &familySink{families: map[string]*dto.MetricFamily{}}
	cfg.EnableRuntimeMetrics = false
	cfg.EnableHostname = false            // the gauges describe the datacenter, so their names must not change with the leader
	named, err := metrics.New(&cfg, sink) // it adds the prefix, and drops what the configuration excludes
	if err == nil {
		report(named)
	}
	return sink.families
}

// reportZeros reports all counters and summaries with the value 0.
func reportZeros(named *metrics.Metrics) {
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
