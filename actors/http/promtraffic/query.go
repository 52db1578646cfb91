package promtraffic

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/mesh/clusterstats"
	"github.com/actor-consul/consul/messages/mesh/telemetry"
)

// figure names one value of a cluster. Each row of a result has it in the label "figure". Stats are divided by the period's seconds.
type figure = clusterstats.Stat

// The figures besides the cluster stats. Latencies are in milliseconds.
const (
	scraped figure = "scraped" // the caller's Envoys that Prometheus scrapes; this row has no callee
	isHTTP  figure = "http"    // positive if the cluster has ever carried HTTP
	p50     figure = "0.5"
	p95     figure = "0.95"
	p99     figure = "0.99"
)

const (
	pairLabels    = "consul_source_service,consul_destination_service,consul_destination_datacenter,consul_destination_peer"
	clusterLabels = pairLabels + ",consul_destination_service_subset,consul_destination_full_target"
	// sameEnvoy matches the series of one Envoy.
	sameEnvoy = " on(job,instance,consul_source_service) "
	// maxNamedCallers limits the names in a query. With more, it selects all callers.
	maxNamedCallers = 100
)

// selection describes the clusters to query.
type selection struct {
	datacenter string
	callers    string // a pattern; "": any
	service    string // one end of each pair; "": any
	primaries  string // with service: a pattern for the services whose clusters may lead to it
}

// literal returns a PromQL string, which has Go's escape sequences.
func literal(s string) string { return strconv.Quote(s) }

// anyOf returns a pattern that matches some names.
func anyOf(names []string) string {
	patterns := make([]string, len(names))
	for i, name := range names {
		patterns[i] = regexp.QuoteMeta(name)
	}
	return strings.Join(patterns, "|")
}

func labeled(name figure, expr string) string {
	return fmt.Sprintf(`label_replace(%s,"figure",%q,"","")`, expr, name)
}

func duration(d time.Duration) string { return strconv.FormatInt(d.Milliseconds(), 10) + "ms" }

// sources returns the label matchers for the callers' Envoys.
func (s selection) sources() string {
	matchers := "consul_source_datacenter=" + literal(s.datacenter)
	if s.callers == "" {
		return matchers
	}
	return matchers + ",consul_source_service=~" + literal(s.callers)
}

// clusters returns an expression for some stats of the selected clusters. In the template, $ stands for a selector. Operators remove a
// metric's name, so it is copied to the label "stat".
func (s selection) clusters(stats, template string) string {
	parts := []string{""}
	if s.service != "" {
		parts = []string{",consul_source_service=" + literal(s.service), ",consul_destination_full_target=~" + literal(`(.*[.~])?(`+s.primaries+`)\.default\..*`)}
	}
	for i, more := range parts {
		selector := fmt.Sprintf(`{__name__=~"envoy_cluster_(%s)",envoy_response_code_class=~"5|",consul_destination_routing_type=~"internal.*|external",%s%s}`,
			stats, s.sources(), more)
		parts[i] = fmt.Sprintf(`label_replace(%s,"stat","$1","__name__","envoy_cluster_(.+)")`, strings.Replace(template, "$", selector, 1))
	}
	return "(" + strings.Join(parts, " or ") + ")"
}

// stepOf returns the interval at which counters are compared. It divides the period.
func stepOf(period time.Duration) time.Duration {
	if period <= 5*time.Minute {
		return 15 * time.Second
	}
	return time.Minute
}

// increase returns an expression for the increase of some counters in one step, which ends an offset before the evaluation time.
//
// PromQL's rate would lose a counter's first value, and Envoy creates its error counters at the first error. So a new counter counts
// in full, unless Prometheus has only just begun to scrape an Envoy that was already running.
func (s selection) increase(stats string, step, offset time.Duration) string {
	const lookback = 5 * time.Minute // bridges failed scrapes
	latest := func(selector string, within, offset time.Duration) string {
		return fmt.Sprintf("last_over_time(%s[%s] offset %s)", selector, duration(within), duration(offset))
	}
	live, uptime, atStart := "envoy_server_live{"+s.sources()+"}", "envoy_server_uptime{"+s.sources()+"}", " offset "+duration(offset+step)
	restarted := "(" + latest(uptime, step, offset) + "<" + latest(uptime, lookback, offset+step) + ")"
	watched := fmt.Sprintf("(%s or %s<=%.0f)", latest(live, lookback, offset+step), latest(uptime, step, offset), (step + time.Minute).Seconds())
	beforeGap := s.clusters(stats, latest("$", lookback, offset+step)+" unless"+sameEnvoy+live+atStart)
	start := "((" + s.clusters(stats, "$"+atStart+">0") + " or " + beforeGap + ") unless" + sameEnvoy + restarted + ")"
	end := s.clusters(stats, latest("$", step, offset)+">0")
	return "(" + end + "-" + start + ">=0) or (" + end + " and" + sameEnvoy + watched + ")"
}

// statPatterns returns a pattern for the metric names of each figure, without the prefix envoy_cluster_.
func statPatterns() map[figure]string {
	patterns := map[figure]string{clusterstats.GRPCErrors: "grpc_(.+_)?(" + grpcErrorCodes() + ")"}
	for _, name := range slices.Sorted(maps.Keys(clusterstats.ByName)) {
		stat := clusterstats.ByName[name]
		patterns[stat] = strings.TrimPrefix(patterns[stat]+"|"+strings.Replace(name, "5xx", "xx", 1), "|") // the class is a label
	}
	return patterns
}

// stats returns an expression for all cluster stats.
func (s selection) stats(period, offset time.Duration) string {
	patterns, step := statPatterns(), stepOf(period)
	figures := slices.Sorted(maps.Keys(patterns))
	var counters, gauges []string
	for _, f := range figures {
		if f.IsGauge() {
			gauges = append(gauges, patterns[f])
		} else {
			counters = append(counters, patterns[f])
		}
	}
	// Before Prometheus 3, a range includes its start, which would add a step.
	expr := fmt.Sprintf("sum_over_time(sum by(stat,%s)(%s)[%s:%s]) or %s", clusterLabels, s.increase(strings.Join(counters, "|"), step, offset),
		duration(period-time.Millisecond), duration(step), s.clusters(strings.Join(gauges, "|"), "$ offset "+duration(offset)))
	for _, f := range figures {
		expr = fmt.Sprintf(`label_replace(%s,"figure",%q,"stat",%q)`, expr, f, patterns[f])
	}
	return fmt.Sprintf("sum by(figure,%s)(%s)/%.0f>0", clusterLabels, expr, period.Seconds())
}

// promQL returns a query for all figures in a period, which ends a positive offset before the evaluation time. It omits the clusters
// of mesh gateways and terminating gateways, which carry traffic that the caller's proxy measures.
func (s selection) promQL(period, offset time.Duration) string {
	atEnd := " offset " + duration(offset)
	all := []string{
		s.stats(period, offset),
		labeled(isHTTP, "sum by("+clusterLabels+")"+s.clusters("upstream_rq_completed|upstream_cx_http[12]_total", "last_over_time($["+duration(period)+"]"+atEnd+")>0")),
	}
	buckets := s.clusters("upstream_rq_time_bucket", "rate($["+duration(period)+"]"+atEnd+")")
	for _, q := range []figure{p50, p95, p99} {
		for _, by := range []string{pairLabels, clusterLabels} {
			all = append(all, labeled(q, fmt.Sprintf("histogram_quantile(%s,sum by(le,%s)%s)>0", q, by, buckets)))
		}
	}
	forwarders := "envoy_tcp_downstream_cx_total{" + s.sources() + `,envoy_tcp_prefix=~"(mesh|terminating)_gateway.*"}` + atEnd
	return fmt.Sprintf("((%s) unless on(consul_source_service) %s) or %s", strings.Join(all, " or "), forwarders,
		labeled(scraped, "count by(consul_source_service)(envoy_server_live{"+s.sources()+"}"+atEnd+")"))
}

// grpcErrorCodes returns a pattern for the gRPC statuses that count as errors.
func grpcErrorCodes() string {
	const lastCode = 16
	var codes []string
	for code := range lastCode + 1 {
		if telemetry.IsGRPCError(code) {
			codes = append(codes, strconv.Itoa(code))
		}
	}
	return strings.Join(codes, "|")
}
