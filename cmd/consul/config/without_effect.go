package config

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// reason says why some keys have no effect.
type reason struct {
	keys string // separated by spaces: keys, or what the names of several begin with, up to a dot or an underscore
	why  string // what this agent lacks, and what to use instead
}

// reasons has each key of the table without a flag of [Use].
var reasons = []reason{
	{"disable_host_node_id", "the ID of a new node is random; set node_id to choose it"},
	{"performance.leave_drain_time", "a leaving agent ends as soon as it has answered the requests that it has received"},
	{"ports.proxy_", "Consul has removed managed proxies, too"},
	{"xds.", "one processor core makes no configurations for proxies, whatever changes, so that raft goes on"},
	{"connect.enable_serverless_plugin", "this agent has no such plugin; use the extension builtin/lua or builtin/wasm"},
	{"raft_logstore.backend raft_logstore.boltdb.", "this agent has one format for the log of raft, which is wal"},
	{"cache.", "client agents have no cache that they must fill; servers answer clients that wait for the same data together"},
	{"use_streaming_backend", "a client agent does not subscribe; a server answers clients that wait for the same data together"},
	{"telemetry.circonus_", "this agent sends no metrics to Circonus; use telemetry.prometheus_retention_time, telemetry.statsd_address or telemetry.dogstatsd_addr"},
	{"tls.https.verify_outgoing tls.https.verify_server_hostname tls.grpc.verify_outgoing tls.grpc.verify_server_hostname", "the listeners for HTTPS and gRPC make no connections"},
	{"ui_config.metrics_provider ui_config.metrics_provider_files ui_config.metrics_provider_options_json", "the web interface shows no metrics of proxies; ui_config.metrics_proxy serves other programs. For links to your own dashboards, set ui_config.dashboard_url_templates"},
}

// unnoticed has the values, as text, with which a key asks for nothing but what the agent does. For a
// key that is not here, that is its default.
var unnoticed = map[string][]string{
	"raft_logstore.backend": {"default", "wal"},
	"use_streaming_backend": {"true", "false"}, // clients cannot tell the difference
}

// reasonFor returns why a key has no effect, or nil if it has one.
func reasonFor(path string) *reason {
	for i, r := range reasons {
		if slices.ContainsFunc(strings.Fields(r.keys), func(key string) bool {
			return path == key || strings.HasPrefix(path, key) && strings.ContainsAny(key[len(key)-1:], "._")
		}) {
			return &reasons[i]
		}
	}
	return nil
}

// missed reports whether a value asks for something that the agent does not do.
func (s setting) missed() bool {
	if values, ok := unnoticed[s.key.Path]; ok {
		return !slices.Contains(values, fmt.Sprint(s.value))
	}
	if s.key.Default == "" {
		return !reflect.ValueOf(s.value).IsZero()
	}
	return !equal(s.value, defaults()[s.key.Path].value)
}

// warnWithoutEffect adds a warning for each reason why keys that the user has set have no effect.
func (m *merger) warnWithoutEffect() {
	byReason := map[*reason][]string{}
	for _, path := range sortedKeys(m.unsupported) {
		if m.all[path].missed() {
			why := reasonFor(path)
			byReason[why] = append(byReason[why], path)
		}
	}
	for i := range reasons {
		keys := byReason[&reasons[i]]
		if len(keys) == 0 {
			continue
		}
		from, has := m.all[keys[0]].origin, "has"
		if len(keys) > 1 {
			has = "have"
		}
		for _, path := range keys[1:] {
			if m.all[path].origin.source != from.source {
				from = origin{}
			}
		}
		m.warnings = append(m.warnings, warn(from, "%s %s no effect: %s", strings.Join(keys, ", "), has, reasons[i].why))
	}
}
