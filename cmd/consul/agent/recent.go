package agent

import (
	"context"
	"hash/maphash"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-metrics"

	"github.com/actor-consul/consul/actors/lib/util/metric"
)

// recentMetrics is a sink for /v1/agent/metrics: it has the metrics of the present interval, and of the one before. Its
// answers are those of the in-memory sink of go-metrics. That one builds the name of the metric for each value, which is a
// sixth of the work of a short request.
type recentMetrics struct {
	metrics.BlackholeSink // for EmitKey, which nothing calls
	interval              time.Duration
	first                 int64 // the interval in which the agent has started
	seed                  maphash.Seed

	mu     sync.RWMutex
	series map[uint64]*recentSeries // by the hash of their names and labels
	swept  int64                    // the interval in which unused series were removed
}

type seriesKind uint8

const (
	gaugeKind seriesKind = iota
	counterKind
	sampleKind
)

// recentSeries is a metric with the values of its labels.
type recentSeries struct {
	kind       seriesKind
	key        []string
	labels     []metrics.Label
	name, hash string
	shown      map[string]string // labels, shared by all summaries
	sum        uint64            // the hash by which recentMetrics finds it

	mu        sync.Mutex
	intervals [2]recentValues // of an interval n at n%2
	removed   bool            // from recentMetrics.series
}

// recentValues are the values of one interval.
type recentValues struct {
	interval int64
	gauge    float32
	metrics.AggregateSample
}

func newRecentMetrics(interval time.Duration) *recentMetrics {
	r := &recentMetrics{interval: interval, seed: maphash.MakeSeed(), series: map[uint64]*recentSeries{}}
	r.first = r.now()
	return r
}

// now returns the number of the present interval.
func (r *recentMetrics) now() int64 { return time.Now().UnixNano() / int64(r.interval) }

// SetGauge implements metrics.MetricSink.
func (r *recentMetrics) SetGauge(key []string, v float32) { r.SetGaugeWithLabels(key, v, nil) }

// SetGaugeWithLabels implements metrics.MetricSink.
func (r *recentMetrics) SetGaugeWithLabels(key []string, v float32, labels []metrics.Label) {
	r.update(gaugeKind, key, labels, func(now *recentValues) { now.gauge = v })
}

// IncrCounter implements metrics.MetricSink.
func (r *recentMetrics) IncrCounter(key []string, v float32) { r.IncrCounterWithLabels(key, v, nil) }

// IncrCounterWithLabels implements metrics.MetricSink.
func (r *recentMetrics) IncrCounterWithLabels(key []string, v float32, labels []metrics.Label) {
	r.update(counterKind, key, labels, func(now *recentValues) { now.ingest(float64(v), r.interval) })
}

// AddSample implements metrics.MetricSink.
func (r *recentMetrics) AddSample(key []string, v float32) { r.AddSampleWithLabels(key, v, nil) }

// AddSampleWithLabels implements metrics.MetricSink.
func (r *recentMetrics) AddSampleWithLabels(key []string, v float32, labels []metrics.Label) {
	r.update(sampleKind, key, labels, func(now *recentValues) { now.ingest(float64(v), r.interval) })
}

// Direct implements metric.DirectSink.
func (r *recentMetrics) Direct(kind metric.Type, key []string, labels []metrics.Label) func(float32, time.Time) {
	k := sampleKind
	if kind == metric.TypeCounter {
		k = counterKind
	}
	var found atomic.Pointer[recentSeries]
	return func(value float32, at time.Time) {
		now := at.UnixNano() / int64(r.interval)
		for {
			s := found.Load()
			if s != nil && s.change(now, func(v *recentValues) { v.ingest(float64(value), r.interval) }) {
				return
			}
			found.Store(r.find(k, key, labels, now))
		}
	}
}

func (r *recentMetrics) update(kind seriesKind, key []string, labels []metrics.Label, change func(now *recentValues)) {
	now := r.now()
	for !r.find(kind, key, labels, now).change(now, change) {
	}
}

// change changes the values of an interval. It returns false if the series was removed.
func (s *recentSeries) change(now int64, change func(now *recentValues)) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.removed {
		return false
	}
	change(s.at(now))
	return true
}

// at returns the values of an interval, the present or the one before.
func (s *recentSeries) at(interval int64) *recentValues {
	v := &s.intervals[interval%2]
	if v.interval != interval {
		*v = recentValues{interval: interval}
	}
	return v
}

// ingest is that of AggregateSample without the time of the last value, which nothing shows.
func (v *recentValues) ingest(value float64, interval time.Duration) {
	if v.Count == 0 {
		v.Min, v.Max = value, value
	}
	v.Count++
	v.Sum += value
	v.SumSq += value * value
	v.Min, v.Max = min(v.Min, value), max(v.Max, value)
	v.Rate = v.Sum / interval.Seconds()
}

func (r *recentMetrics) find(kind seriesKind, key []string, labels []metrics.Label, now int64) *recentSeries {
	var h maphash.Hash
	h.SetSeed(r.seed)
	_ = h.WriteByte(byte(kind)) // never fails
	for _, part := range key {
		_, _ = h.WriteString(part) // never fails
	}
	for _, l := range labels {
		_, _ = h.WriteString(l.Value) // never fails
	}
	sum := h.Sum64()
	r.mu.RLock()
	s, _ := r.at(sum, kind, key, labels)
	r.mu.RUnlock()
	if s != nil {
		return s
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.swept != now {
		r.sweep(now)
	}
	s, place := r.at(sum, kind, key, labels)
	if s == nil {
		s = newRecentSeries(kind, key, labels, sum)
		r.series[place] = s
	}
	return s
}

// at returns a series, or nil and its place. Series with the same hash have the places after it.
func (r *recentMetrics) at(place uint64, kind seriesKind, key []string, labels []metrics.Label) (*recentSeries, uint64) {
	for ; ; place++ {
		s := r.series[place]
		if s == nil || s.kind == kind && slices.Equal(s.key, key) && slices.Equal(s.labels, labels) {
			return s, place
		}
	}
}

// sweep removes the series that have no values any more.
func (r *recentMetrics) sweep(now int64) {
	all := r.series
	r.swept, r.series = now, make(map[uint64]*recentSeries, len(all)) // a gap would hide the series after it
	for _, s := range all {
		s.mu.Lock()
		s.removed = max(s.intervals[0].interval, s.intervals[1].interval) < now-1
		s.mu.Unlock()
		if !s.removed {
			_, place := r.at(s.sum, s.kind, s.key, s.labels)
			r.series[place] = s
		}
	}
}

func newRecentSeries(kind seriesKind, key []string, labels []metrics.Label, sum uint64) *recentSeries {
	name := strings.ReplaceAll(strings.Join(key, "."), " ", "_")
	hash, shown := name, make(map[string]string, len(labels))
	for _, l := range labels {
		shown[l.Name] = l.Value
		hash += strings.ReplaceAll(";"+l.Name+"="+l.Value, " ", "_")
	}
	return &recentSeries{kind: kind, key: slices.Clone(key), labels: slices.Clone(labels), name: name, hash: hash, shown: shown, sum: sum}
}

// DisplayMetrics returns the last complete interval, or the present one if there is no other.
func (r *recentMetrics) DisplayMetrics(http.ResponseWriter, *http.Request) (any, error) {
	return r.summary(max(r.now()-1, r.first)), nil
}

// Stream encodes each interval when it ends, until there is an error or ctx ends.
func (r *recentMetrics) Stream(ctx context.Context, encoder metrics.Encoder) {
	for {
		now := r.now()
		select {
		case <-time.After(time.Until(time.Unix(0, (now+1)*int64(r.interval)))):
			if encoder.Encode(r.summary(now)) != nil {
				return
			}
		case <-ctx.Done():
			return
		}
	}
}

func (r *recentMetrics) summary(interval int64) metrics.MetricsSummary {
	all := metrics.MetricsSummary{
		Timestamp: time.Unix(0, interval*int64(r.interval)).Round(time.Second).UTC().String(),
		Gauges:    []metrics.GaugeValue{}, PrecisionGauges: []metrics.PrecisionGaugeValue{}, Points: []metrics.PointValue{},
		Counters: []metrics.SampledValue{}, Samples: []metrics.SampledValue{},
	}
	r.mu.RLock()
	series := slices.AppendSeq(make([]*recentSeries, 0, len(r.series)), maps.Values(r.series))
	r.mu.RUnlock()
	slices.SortFunc(series, func(a, b *recentSeries) int { return strings.Compare(a.hash, b.hash) })
	values := make([]recentValues, len(series))
	for i, s := range series {
		v := &values[i]
		s.mu.Lock()
		*v = s.intervals[interval%2]
		s.mu.Unlock()
		if v.interval != interval {
			continue
		}
		if s.kind == gaugeKind {
			all.Gauges = append(all.Gauges, metrics.GaugeValue{Name: s.name, Hash: s.hash, Value: v.gauge, DisplayLabels: s.shown})
			continue
		}
		value := metrics.SampledValue{
			Name: s.name, Hash: s.hash, AggregateSample: &v.AggregateSample, Mean: v.Mean(), Stddev: v.Stddev(), DisplayLabels: s.shown,
		}
		if s.kind == counterKind {
			all.Counters = append(all.Counters, value)
		} else {
			all.Samples = append(all.Samples, value)
		}
	}
	return all
}
