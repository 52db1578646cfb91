package fields

import (
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/configentry"
	"github.com/actor-consul/consul/actors/lib/mesh/ignored"
)

// field is a leaf of one of the client's types.
type field struct {
	subject string
	steps   []string // field names, and eachElement or eachValue
	sample  any      // a non-zero JSON value
}

// The steps into a list and into a map.
const eachElement, eachValue = "[]", "*"

func (f field) name() string { return f.steps[len(f.steps)-1] }

func (f field) path() string {
	return strings.Join(slices.DeleteFunc(slices.Clone(f.steps), func(step string) bool { return step == eachElement }), ".")
}

func (f field) String() string { return f.subject + " " + f.path() }

// ofMesh reports whether the field configures proxies. Expose.Checks acts through the agent, which assigns the ports.
func (f field) ofMesh() bool {
	switch path := f.path(); {
	case strings.HasSuffix(path, "Expose.Checks"):
		return false
	case strings.Contains(path, "Locality."):
		return true
	case strings.HasSuffix(path, "TaggedAddresses.*.Port"): // within one datacenter, only gateways use it
		return true
	}
	return f.subject != ignored.Check && f.subject != ignored.Catalog && (f.subject != ignored.Service || f.steps[0] == "Proxy")
}

// The documented keys of the free-form Config maps, with sample values.
var (
	proxyConfig = parse(`{
		"protocol": "grpc", "bind_address": "10.9.9.9", "bind_port": 7, "local_connect_timeout_ms": 7, "local_request_timeout_ms": 7,
		"local_idle_timeout_ms": 7, "max_inbound_connections": 7, "balance_inbound_connections": "exact_balance", "max_request_headers_kb": 90,
		"xds_fetch_timeout_ms": 7, "handshake_timeout_ms": 7, "local_service_address": "10.9.9.9:7", "connect_timeout_ms": 7,
		"local_limits": {"max_connections": 7, "max_pending_requests": 7, "max_concurrent_requests": 7},
		"envoy_statsd_url": "udp://10.9.9.9:7", "envoy_dogstatsd_url": "udp://10.9.9.9:7", "envoy_stats_tags": ["a=b"], "envoy_stats_flush_interval": "7s",
		"envoy_prometheus_bind_addr": "10.9.9.9:7", "envoy_stats_bind_addr": "10.9.9.9:7", "envoy_telemetry_collector_bind_socket_dir": "/run",
		"envoy_disable_traffic_reports": true, "mesh_gateway_connection_age_ms": 7000,
		"envoy_hcp_metrics_bind_socket_dir": "/run", "envoy_bootstrap_json_tpl": "{}", "envoy_extra_static_clusters_json": "{}",
		"envoy_extra_static_listeners_json": "{}", "envoy_extra_stats_sinks_json": "{}", "envoy_stats_config_json": "{}", "envoy_tracing_json": "{}",
		"envoy_public_listener_json": ` + customListener + `, "envoy_local_cluster_json": ` + customCluster + `,
		"envoy_listener_tracing_json": "{\"@type\": \"type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager.Tracing\", \"verbose\": true}",
		"envoy_gateway_bind_tagged_addresses": true, "envoy_gateway_bind_addresses": [{"b": {"address": "10.9.9.9", "port": 7}}], "envoy_gateway_no_default_bind": true,
		"envoy_dns_discovery_type": "STRICT_DNS", "envoy_gateway_remote_tcp_enable_keepalive": true, "envoy_gateway_remote_tcp_keepalive_time": 7,
		"envoy_gateway_remote_tcp_keepalive_interval": 7, "envoy_gateway_remote_tcp_keepalive_probes": 7}`)
	upstreamConfig = parse(`{
		"protocol": "grpc", "connect_timeout_ms": 7, "balance_outbound_connections": "exact_balance",
		"limits": {"max_connections": 7, "max_pending_requests": 7, "max_concurrent_requests": 7},
		"passive_health_check": {"interval": "7s", "max_failures": 7, "enforcing_consecutive_5xx": 7, "max_ejection_percent": 70, "base_ejection_time": "7s",
			"consecutive_5xx": 7, "consecutive_gateway_failure": 7, "enforcing_consecutive_gateway_failure": 7},
		"envoy_listener_json": ` + customListener + `, "envoy_cluster_json": ` + customCluster + `}`)
)

const (
	customListener = `"{\"@type\": \"type.googleapis.com/envoy.config.listener.v3.Listener\", \"name\": \"custom\", \"filter_chains\": [{}]}"`
	customCluster  = `"{\"@type\": \"type.googleapis.com/envoy.config.cluster.v3.Cluster\", \"name\": \"custom\"}"`
)

// samples holds a valid value, by field name, where the default for the field's type is not one.
var samples = parse(`{
	"EnvoyListenerJSON": ` + customListener + `, "EnvoyClusterJSON": ` + customCluster + `, "MaxRequestHeadersKB": 90, "MaxEjectionPercent": 70,
	"BalanceInboundConnections": "exact_balance", "BalanceOutboundConnections": "exact_balance", "Protocol": "grpc",
	"TLSMinVersion": "TLSv1_1", "TLSMaxVersion": "TLSv1_2", "MinVersion": "TLSv1_1", "MaxVersion": "TLSv1_2",
	"CipherSuites": ["TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256"], "ECDHCurves": ["P-384"], "RetryOn": ["reset"], "RetryOnStatusCodes": [503], "Methods": ["PUT"],
	"EnvoyVersion": "< 1.0.0", "ConsulVersion": "< 1.0.0", "Arguments": {"a": "b"}, "Check": {"TTL": "1h"}, "Checks": [{"TTL": "1h"}],
	"SidecarService": {"Port": 21000, "Check": {"TTL": "1h"}}, "Proxy": {"DestinationServiceName": "other"}}`)

// repeated lists the fields whose types are walked elsewhere. Each counts as a leaf.
var repeated = []string{"service Check", "service Checks", "service Connect.SidecarService", "catalog Service.Proxy", "catalog Service.Connect.SidecarService"}

// allFields returns the fields of every kind of config entry that clients can write, and of all registrations.
func allFields(t *testing.T) []field {
	all := slices.Concat(
		leaves(field{subject: ignored.Service}, reflect.TypeFor[api.AgentServiceRegistration]()),
		leaves(field{subject: ignored.Check}, reflect.TypeFor[api.AgentCheckRegistration]()),
		leaves(field{subject: ignored.Catalog}, reflect.TypeFor[api.CatalogRegistration]()),
	)
	for _, kind := range configentry.WritableKinds {
		entry, err := api.MakeConfigEntry(kind, "")
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, slices.DeleteFunc(leaves(field{subject: kind}, reflect.TypeOf(entry)), func(f field) bool { return f.path() == "Kind" })...)
	}
	return all
}

func (f field) child(step string) field {
	return field{subject: f.subject, steps: append(slices.Clone(f.steps), step)}
}

// leaves returns the leaves at and below a field of the given type.
func leaves(f field, t reflect.Type) (all []field) {
	t = deref(t)
	switch {
	case slices.Contains(repeated, f.String()):
		f.sample = samples[f.name()]
		return []field{f}
	case t == reflect.TypeFor[map[string]any]() && f.name() == "Config" && slices.Contains(f.steps, "Upstreams"):
		return keysOf(f, upstreamConfig)
	case t == reflect.TypeFor[map[string]any]() && f.name() == "Config":
		return keysOf(f, proxyConfig)
	case hasFields(t):
		for _, sub := range reflect.VisibleFields(t) {
			if sub.IsExported() && !sub.Anonymous && sub.Tag.Get("json") != "-" {
				all = append(all, leaves(f.child(sub.Name), sub.Type)...)
			}
		}
		return all
	case t.Kind() == reflect.Slice && hasFields(deref(t.Elem())):
		return leaves(f.child(eachElement), t.Elem())
	case t.Kind() == reflect.Map && hasFields(deref(t.Elem())):
		return leaves(f.child(eachValue), t.Elem())
	}
	if f.sample = samples[f.name()]; f.sample == nil || t.Kind() == reflect.Bool {
		f.sample = sampleOf(t)
	}
	return []field{f}
}

func keysOf(f field, keys object) (all []field) {
	for _, key := range sortedKeys(keys) {
		sub := f.child(key)
		if nested, ok := keys[key].(object); ok {
			all = append(all, keysOf(sub, nested)...)
		} else {
			sub.sample = keys[key]
			all = append(all, sub)
		}
	}
	return all
}

func deref(t reflect.Type) reflect.Type {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t
}

func hasFields(t reflect.Type) bool {
	return t.Kind() == reflect.Struct && t != reflect.TypeFor[time.Time]()
}

func sampleOf(t reflect.Type) any {
	switch {
	case t == reflect.TypeFor[time.Duration](), t == reflect.TypeFor[api.ReadableDuration]():
		return "7s"
	case t == reflect.TypeFor[time.Time]():
		return "2020-01-01T00:00:00Z"
	case t.Kind() == reflect.Bool:
		return true
	case t.Kind() == reflect.String:
		return "other"
	case t.Kind() == reflect.Slice:
		return []any{sampleOf(t.Elem())}
	case t.Kind() == reflect.Map:
		return object{"key": sampleOf(t.Elem())}
	}
	return 7.0
}
