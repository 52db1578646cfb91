package envoy

import (
	"encoding/json"
	"net/url"
	"strings"

	"github.com/actor-consul/consul/actors/lib/mesh/envoyreport"
	"github.com/actor-consul/consul/actors/lib/mesh/envoyversion"
)

const (
	// reportsCluster is the cluster that carries traffic reports to the agent.
	reportsCluster = "consul_traffic_reports"
	// reportInterval replaces Envoy's stats flush interval of 5 seconds, unless other sinks depend on it.
	reportInterval = "2s"
)

// reportsTraffic reports whether Envoy is to send traffic reports. A template decides about the whole bootstrap. A stats matcher
// may remove the stats that the agent reads, and the traffic would then appear to be zero.
func (b *Bootstrap) reportsTraffic() bool {
	if !b.Version.Has(envoyversion.TrafficReports) {
		return false
	}
	var stats struct {
		Matcher      json.RawMessage `json:"stats_matcher"`
		MatcherCamel json.RawMessage `json:"statsMatcher"`
	}
	_ = json.Unmarshal([]byte(b.Settings.StatsConfig), &stats) // parts reports invalid JSON
	return b.Agent.AcceptsReports && !b.Settings.DisableTrafficReports && b.Settings.Template == "" && stats.Matcher == nil && stats.MatcherCamel == nil
}

// addTrafficReports adds a stats sink that sends to the agent. It sends each counter's increase since the last flush, so neither a
// new stream nor a new process counts anything twice.
func (b *Bootstrap) addTrafficReports(p *parts) {
	if p.flushInterval == "" && len(p.sinks) == 0 {
		p.flushInterval = reportInterval
	}
	p.sinks = append(p.sinks, object{"name": "envoy.stat_sinks.metrics_service", "typed_config": object{
		"@type": typeURL + "config.metrics.v3.MetricsServiceConfig", "transport_api_version": "V3",
		"grpc_service":              object{"envoy_grpc": object{"cluster_name": reportsCluster}},
		"report_counters_as_deltas": true, "histogram_emit_mode": "SUMMARY",
	}})
	protocol := http2With(b.identify(b.Token))
	if b.hidesToken() {
		protocol = http2With(b.identify(""), injectToken)
	}
	p.clusters = append(p.clusters, b.Agent.cluster(reportsCluster, protocol))
}

// identify returns an upstream filter that adds the proxy's name, and a token if there is one, to each call. The access logs that the
// agent configures over xDS use the same cluster, so no listener contains the token.
func (b *Bootstrap) identify(token string) object {
	var mutations []any
	for _, header := range [][2]string{
		{tokenHeader, token}, {envoyreport.IDHeader, url.QueryEscape(b.ID)}, {envoyreport.NodeHeader, url.QueryEscape(b.Node)},
	} {
		if header[1] != "" {
			literal := strings.ReplaceAll(header[1], "%", "%%") // a single % starts a variable
			mutations = append(mutations, object{"append": object{"header": object{"key": header[0], "value": literal}}})
		}
	}
	return object{"name": "envoy.filters.http.header_mutation", "typed_config": object{
		"@type": typeURL + "extensions.filters.http.header_mutation.v3.HeaderMutation", "mutations": object{"request_mutations": mutations},
	}}
}
