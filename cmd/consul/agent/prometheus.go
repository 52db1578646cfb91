package agent

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-metrics"
	promsink "github.com/hashicorp/go-metrics/prometheus"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"

	"github.com/actor-consul/consul/actors/lib/util/metric"
)

// newPrometheus returns a sink, and the exporter that shows its metrics in the format of Prometheus, with
// those of the process and of the Go runtime.
func newPrometheus(current func() metrics.Config, retention time.Duration) (metrics.MetricSink, metric.Exporter, error) {
	registry := prometheus.NewRegistry() // not the default one: any linked package may add metrics there
	registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	sink, err := promsink.NewPrometheusSinkFrom(promsink.PrometheusOpts{Expiration: retention, Registerer: registry})
	if err != nil {
		return nil, nil, err
	}
	sink.RunBackgroundCleanup(context.Background()) // also while nobody reads the metrics
	var latest atomic.Pointer[declaredMetrics]
	return sink, func(r *http.Request) ([]byte, string) {
		cfg, declared := current(), latest.Load()
		if declared == nil || !reflect.DeepEqual(declared.cfg, cfg) { // a reload can change the filter
			declared = newDeclaredMetrics(cfg)
			latest.Store(declared)
		}
		reported, _ := registry.Gather() // an invalid metric must not hide the others
		format := expfmt.NegotiateAccept(r.Header, expfmt.DefaultAcceptedFormats()...)
		return declared.scrape(reported, format, r.URL.Query()["name[]"]), string(format)
	}, nil
}

// scrape encodes the reported metrics with their declared help texts. It adds the counters and summaries without a value as 0, or an
// alert on their growth would miss the first event. If only is not empty, it selects the metrics by name.
func (d *declaredMetrics) scrape(reported []*dto.MetricFamily, format expfmt.Format, only []string) []byte {
	reported = slices.AppendSeq(reported, maps.Values(familiesOf(d.cfg, metric.ServiceInstances.Collect)))
	values, zeros := d.encode(reported, format), d.encodedZeros(format)
	parts := make([][]byte, 0, len(values)+len(zeros))
	for len(values)+len(zeros) > 0 {
		var next encodedFamily
		if len(values) == 0 || len(zeros) > 0 && zeros[0].name < values[0].name {
			next, zeros = zeros[0], zeros[1:]
		} else if next, values = values[0], values[1:]; len(zeros) > 0 && zeros[0].name == next.name {
			zeros = zeros[1:]
		}
		if len(only) == 0 || slices.Contains(only, next.name) {
			parts = append(parts, next.bytes)
		}
	}
	return bytes.Join(parts, nil)
}

// encodedZeros returns the metrics with the value 0. They are most of a scrape, so each format is encoded once.
func (d *declaredMetrics) encodedZeros(format expfmt.Format) []encodedFamily {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.zeros[format] == nil {
		d.zeros[format] = d.encode(slices.Collect(maps.Values(familiesOf(d.cfg, reportZeros))), format)
	}
	return d.zeros[format]
}

type encodedFamily struct {
	name  string
	bytes []byte
}

// encode returns the valid metrics, sorted by name.
func (d *declaredMetrics) encode(families []*dto.MetricFamily, format expfmt.Format) []encodedFamily {
	var out bytes.Buffer
	all, encoder := make([]encodedFamily, 0, len(families)), expfmt.NewEncoder(&out, format)
	for _, family := range families {
		family.Help = cmp.Or(d.help[family.GetName()], family.Help)
		if out.Reset(); encoder.Encode(family) == nil {
			all = append(all, encodedFamily{family.GetName(), bytes.Clone(out.Bytes())})
		}
	}
	slices.SortFunc(all, func(a, b encodedFamily) int { return cmp.Compare(a.name, b.name) })
	return all
}

func prometheusName(parts ...string) string {
	return metric.Declaration{Name: strings.Join(parts, ".")}.Prometheus()
}

// declaredMetrics is what the declarations add to each scrape under one configuration.
type declaredMetrics struct {
	cfg  metrics.Config
	help map[string]*string

	mu    sync.Mutex
	zeros map[expfmt.Format][]encodedFamily // see encodedZeros
}

func newDeclaredMetrics(cfg metrics.Config) *declaredMetrics {
	declared := &declaredMetrics{cfg: cfg, help: map[string]*string{}, zeros: map[expfmt.Format][]encodedFamily{}}
	for _, d := range metric.All() {
		declared.help[prometheusName(cfg.ServiceName, d.Name)] = &d.Meaning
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
