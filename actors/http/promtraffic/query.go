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
	"github.com/actor-consul/consul/messages/telemetry"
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
	subsets    string // a pattern for the subsets that resolvers define, such as v1.api; "": none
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

// clusters applies a template, in which $ stands for a selector, to the selected clusters' series that have some labels.
func (s selection) clusters(matchers, template string) string {
	parts := []string{""}
	if s.service != "" {
		parts = []string{",consul_source_service=" + literal(s.service), ",consul_destination_full_target=~" + literal(`(.*[.~])?(`+s.primaries+`)\.default\..*`)}
	}
	for i, more := range parts {
		selector := fmt.Sprintf(`{%s,consul_destination_routing_type=~"internal.*|external",%s%s}`, matchers, s.sources(), more)
		parts[i] = strings.Replace(template, "$", selector, 1)
	}
	return "(" + strings.Join(parts, " or ") + ")"
}

// metric returns the matcher for one cluster stat.
func metric(stat string) string { return "__name__=" + literal("envoy_cluster_"+stat) }

// matching is clusters for the stats that match a pattern. Operators remove a metric's name, so it is copied to the label "stat".
func (s selection) matching(stats, template string) string {
	return s.clusters(`__name__=~"envoy_cluster_(`+stats+`)",envoy_response_code_class=~"5|"`, "label_replace("+template+`,"stat","$1","__name__","envoy_cluster_(.+)")`)
}

// stepOf returns the interval at which counters are compared. It is whole seconds, and divides a period of whole minutes.
func stepOf(period time.Duration) time.Duration {
	if period <= minPeriod {
		return 15 * time.Second
	}
	const maxSteps = 15
	return max(time.Minute, period/maxSteps)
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
	beforeGap := s.matching(stats, latest("$", lookback, offset+step)+" unless"+sameEnvoy+live+atStart)
	start := "((" + s.matching(stats, "$"+atStart+">0") + " or " + beforeGap + ") unless" + sameEnvoy + restarted + ")"
	end := s.matching(stats, latest("$", step, offset)+">0")
	return "(" + end + "-" + start + ">=0) or (" + end + " and" + sameEnvoy + watched + ")"
}

// exactStats holds patterns for the counters that are compared step by step, which is expensive. Envoy creates the first three on
// demand. Errors are also derived from differences between these counters, so PromQL's extrapolation would invent some.
var exactStats = map[figure]string{
	clusterstats.Responses:    "upstream_rq_completed",
	clusterstats.ServerErrors: "upstream_rq_xx", // the class is a label
	clusterstats.GRPCErrors:   "grpc_(.+_)?(" + grpcErrorCodes() + ")",
	clusterstats.Attempts:     "upstream_rq_total|upstream_rq_pending_failure_eject",
	clusterstats.Retries:      "upstream_rq_retry",
	clusterstats.RemoteResets: "upstream_rq_rx_reset",
}

// stats returns an expression for all cluster stats.
func (s selection) stats(period, offset time.Duration) string {
	patterns, step := strings.Join(slices.Sorted(maps.Values(exactStats)), "|"), stepOf(period)
	// Before Prometheus 3, a range includes its start, which would add a step.
	exact := fmt.Sprintf("sum_over_time(sum by(stat,%s)(%s)[%s:%s])", clusterLabels, s.increase(patterns, step, offset), duration(period-time.Millisecond), duration(step))
	for _, f := range slices.Sorted(maps.Keys(exactStats)) {
		exact = fmt.Sprintf(`label_replace(%s,"figure",%q,"stat",%q)`, exact, f, exactStats[f])
	}
	var all []string
	for _, name := range slices.Sorted(maps.Keys(clusterstats.ByName)) {
		f, template := clusterstats.ByName[name], "increase($["+duration(period)+"] offset "+duration(offset)+")>0"
		if f == clusterstats.ServerErrors || slices.Contains(strings.Split(exactStats[f], "|"), name) {
			continue
		}
		if f.IsGauge() {
			template = "$ offset " + duration(offset) + ">0"
		}
		sum := labeled(f, "sum by("+clusterLabels+")"+s.clusters(metric(name), template))
		all = append(all, fmt.Sprintf(`label_replace(%s,"stat",%q,"","")`, sum, name)) // a figure can have several stats
	}
	return fmt.Sprintf("sum by(figure,%s)(%s or %s)/%.0f>0", clusterLabels, strings.Join(all, " or "), exact, period.Seconds())
}

// promQL returns a query for all figures in a period, which ends a positive offset before the evaluation time. It omits the clusters
// of mesh gateways and terminating gateways, which carry traffic that the caller's proxy measures.
func (s selection) promQL(period, offset time.Duration) string {
	atEnd := " offset " + duration(offset)
	var all []string
	buckets := func(matchers string) string {
		return s.clusters(metric("upstream_rq_time_bucket")+",consul_destination_service_subset"+matchers, "rate($["+duration(period)+"]"+atEnd+")")
	}
	// Envoy labels the service my.dot as the subset "my" of dot, so a service's percentiles include only the subsets that are defined.
	ofService := buckets(`=""`)
	if s.subsets != "" {
		ofService = "(" + ofService + " or " + buckets(`!="",consul_destination_full_target=~`+literal(`(?i)(.*~)?(`+s.subsets+`)\.default\..*`)) + ")"
	}
	// Buckets are the most numerous series. Only subsets get their own percentiles, so that other clusters are read once for each.
	for _, level := range [][2]string{{pairLabels, ofService}, {clusterLabels, buckets(`!=""`)}} {
		for _, q := range []figure{p50, p95, p99} {
			all = append(all, labeled(q, fmt.Sprintf("histogram_quantile(%s,sum by(le,%s)%s)>0", q, level[0], level[1])))
		}
	}
	carriedHTTP := s.matching("upstream_rq_completed|upstream_cx_http[12]_total", "last_over_time($["+duration(period)+"]"+atEnd+")>0")
	all = append(all, labeled(isHTTP, "sum by("+clusterLabels+")"+carriedHTTP), s.stats(period, offset))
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
