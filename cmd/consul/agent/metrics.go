package agent

import (
	"strings"
	"time"

	"github.com/hashicorp/go-metrics"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/util/metric"
	"github.com/actor-consul/consul/actors/lib/util/tick"
	"github.com/actor-consul/consul/cmd/consul/config"
)

// metricsInterval is how long the agent collects metrics before it shows them, as in Consul.
const metricsInterval = 10 * time.Second

// metricsStore gives the HTTP API access to the metrics.
type metricsStore struct {
	*recentMetrics
	prometheus metric.Exporter // nil if disabled
}

// Prometheus returns the exporter for metrics in the format of Prometheus, or nil if it is
// disabled.
func (s *metricsStore) Prometheus() metric.Exporter { return s.prometheus }

// newMetrics sets up the global registry of go-metrics, which the agent and its libraries
// use, with the sinks in the configuration.
func newMetrics(rt *config.Runtime, log *zap.Logger) (*metricsStore, error) {
	cfg := metrics.DefaultConfig(rt.Telemetry.MetricsPrefix)
	cfg.EnableHostname = !rt.Telemetry.DisableHostname
	cfg.EnableRuntimeMetrics = false // see reportRuntime
	cfg.FilterDefault = rt.Telemetry.FilterDefault
	cfg.AllowedPrefixes, cfg.BlockedPrefixes = filters(rt.Telemetry.PrefixFilter)
	store := &metricsStore{recentMetrics: newRecentMetrics(metricsInterval)}
	sinks := []metrics.MetricSink{metric.ValuesOnly(store.recentMetrics)}
	if retention := rt.Telemetry.PrometheusRetentionTime; retention > 0 {
		sink, exporter, err := newPrometheus(metric.InstalledConfig, retention)
		if err != nil {
			return nil, err
		}
		store.prometheus = exporter
		sinks = append(sinks, sink)
	}
	remote, err := remoteSinks(rt.Telemetry, log)
	if err != nil {
		return nil, err
	}
	for _, sink := range remote {
		sinks = append(sinks, metric.ValuesOnly(sink))
	}
	period := max(rt.Telemetry.PrometheusRetentionTime, time.Hour) // the sink for Prometheus has at most the series of two periods
	if err := metric.Install(cfg, period, sinks...); err != nil {
		return nil, err
	}
	reportRuntime(metrics.Default())
	return store, nil
}

// reportRuntime reports the Go runtime's metrics now, and twice in each interval. Each report stops all goroutines for a moment.
func reportRuntime(registry *metrics.Metrics) {
	registry.EmitRuntimeStats()
	time.AfterFunc(tick.Align(metricsInterval/2), func() { reportRuntime(registry) })
}

// filters splits the rules of prefix_filter. The configuration has checked that each begins
// with + or -.
func filters(rules []string) (allowed, blocked []string) {
	for _, rule := range rules {
		if prefix, ok := strings.CutPrefix(rule, "+"); ok {
			allowed = append(allowed, prefix)
		} else {
			blocked = append(blocked, strings.TrimPrefix(rule, "-"))
		}
	}
	return allowed, blocked
}
