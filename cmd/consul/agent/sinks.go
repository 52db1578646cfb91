package agent

import (
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-metrics"
	"github.com/hashicorp/go-metrics/datadog"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/util/backoff"
	"github.com/actor-consul/consul/actors/lib/util/throttle"
	"github.com/actor-consul/consul/cmd/consul/config"
)

// remoteSinks returns the sinks that send metrics to servers. They connect in the background. As in Consul, only a DogStatsD name
// that does not resolve is an error, and only if telemetry.retry_failed_connection is false.
func remoteSinks(t config.Telemetry, log *zap.Logger) (sinks metrics.FanoutSink, err error) {
	for _, s := range []struct {
		key, address string
		open         func(address string, log *sinkLog) (metrics.MetricSink, error)
	}{
		{"statsite_address", t.StatsiteAddress, func(a string, l *sinkLog) (metrics.MetricSink, error) { return metrics.NewStatsiteSinkWithLogger(a, l) }},
		{"statsd_address", t.StatsdAddress, func(a string, l *sinkLog) (metrics.MetricSink, error) { return metrics.NewStatsdSinkWithLogger(a, l) }},
		{"dogstatsd_addr", t.DogstatsdAddr, func(a string, l *sinkLog) (metrics.MetricSink, error) { return newDogstatsd(a, t.DogstatsdTags, l) }},
	} {
		if s.address == "" {
			continue
		}
		failures := &sinkLog{log: log.With(zap.String("key", "telemetry."+s.key)), lines: throttle.Share(throttle.Lines[struct{}]{Every: maxReopen})}
		sink, err := s.open(s.address, failures)
		if err != nil && !t.RetryFailedConnection {
			return nil, fmt.Errorf("cannot reach telemetry.%s: %w; correct it, or set telemetry.retry_failed_connection to start without it", s.key, err)
		}
		if err != nil {
			failures.unreachable(err)
			sink = openLater(func() (metrics.MetricSink, error) { return s.open(s.address, failures) })
		}
		sinks = append(sinks, sink)
	}
	return sinks, nil
}

// sinkLog warns that a metrics server is unreachable, but not at each attempt to connect.
type sinkLog struct {
	log   *zap.Logger
	lines *throttle.Shared[struct{}]
}

func (l *sinkLog) unreachable(err error) {
	_, due := l.lines.Allow(struct{}{})
	if due {
		l.log.Warn("metrics are not sent until the server can be reached", zap.Error(err))
	}
}

// Warn implements metrics.SinkLogger.
func (l *sinkLog) Warn(text string, keysAndValues ...any) { l.Error(text, keysAndValues...) }

// Error implements metrics.SinkLogger.
func (l *sinkLog) Error(_ string, keysAndValues ...any) {
	for _, value := range keysAndValues {
		if err, ok := value.(error); ok {
			l.unreachable(err)
		}
	}
}

// newDogstatsd returns a sink for DogStatsD, which receives the name of the host as a tag, not as a
// part of names.
func newDogstatsd(address string, tags []string, log *sinkLog) (metrics.MetricSink, error) {
	if path, ok := strings.CutPrefix(address, "unix://"); ok {
		_, err := os.Stat(path) // the client connects later, and reports no failure
		if err != nil {
			log.unreachable(err)
		}
	}
	host, _ := os.Hostname() // without it, the server sets the tag
	sink, err := datadog.NewDogStatsdSink(address, host)
	if err != nil {
		return nil, err
	}
	sink.SetTags(tags)
	return sink, nil
}

// lateSink drops metrics until its server can be reached.
type lateSink struct {
	sink atomic.Pointer[metrics.MetricSink]
}

// The pause between two attempts to open a sink doubles from the first value to the second.
const (
	minReopen = time.Second
	maxReopen = 5 * time.Minute
)

func openLater(open func() (metrics.MetricSink, error)) *lateSink {
	s := &lateSink{}
	nothing := metrics.MetricSink(&metrics.BlackholeSink{})
	s.sink.Store(&nothing)
	var try func(failures int)
	try = func(failures int) {
		time.AfterFunc(backoff.Delay(failures, minReopen, maxReopen), func() {
			sink, err := open()
			if err != nil {
				try(failures + 1)
				return
			}
			s.sink.Store(&sink)
		})
	}
	try(1)
	return s
}

func (s *lateSink) now() metrics.MetricSink { return *s.sink.Load() }

// The methods of metrics.MetricSink.
func (s *lateSink) SetGauge(key []string, val float32)    { s.now().SetGauge(key, val) }
func (s *lateSink) EmitKey(key []string, val float32)     { s.now().EmitKey(key, val) }
func (s *lateSink) IncrCounter(key []string, val float32) { s.now().IncrCounter(key, val) }
func (s *lateSink) AddSample(key []string, val float32)   { s.now().AddSample(key, val) }
func (s *lateSink) SetGaugeWithLabels(key []string, val float32, labels []metrics.Label) {
	s.now().SetGaugeWithLabels(key, val, labels)
}
func (s *lateSink) IncrCounterWithLabels(key []string, val float32, labels []metrics.Label) {
	s.now().IncrCounterWithLabels(key, val, labels)
}
func (s *lateSink) AddSampleWithLabels(key []string, val float32, labels []metrics.Label) {
	s.now().AddSampleWithLabels(key, val, labels)
}
