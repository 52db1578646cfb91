// Package envoy generates Envoy's bootstrap configuration for a sidecar or gateway, and starts Envoy.
//
// The bootstrap is short: it identifies the proxy and points to the agent's xDS server, which supplies the rest. Settings in the
// proxy's registration add metrics and tracing to it.
package envoy

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/actor-consul/consul/actors/lib/mesh/envoyreport"
	"github.com/actor-consul/consul/actors/lib/mesh/envoyversion"
	"github.com/actor-consul/consul/messages/identity"
)

// Bootstrap holds the inputs of the bootstrap configuration.
type Bootstrap struct {
	ID         string // of the proxy
	Node       string // where the proxy is registered, or "" for the node of the agent
	Cluster    string // the service that the proxy represents
	Source     string // its name in metrics. A gateway represents itself
	Datacenter string
	Token      string

	Agent        Agent
	Admin        Address // of Envoy's admin interface
	AdminLog     []any   // its access logs, instead of AdminLogPath
	AdminLogPath string  // the file for its access log
	Prometheus   Prometheus
	Ready        string // the address of a listener that serves only /ready, or ""

	OmitDeprecatedTags bool
	Version            envoyversion.Version // of Envoy; "": unknown

	Settings Settings
}

// Agent is the address of the xDS server.
type Agent struct {
	Address
	Socket string // the path of a unix socket, instead of an address
	TLS    bool
	CAs    string // certificates in PEM, with TLS
	// CASecretPath is the file with an SDS secret that replaces CAs, or "". See WatchCA.
	CASecretPath string

	AcceptsReports bool // it serves Envoy's metrics service and access log service
}

// Address is an IP address with a port.
type Address struct {
	IP   string
	Port int
}

// object is a JSON object. Its keys are sorted when it is encoded.
type object = map[string]any

// agentCluster is the name of the agent's cluster.
const agentCluster = "local_agent"

// JSON returns the configuration.
func (b *Bootstrap) JSON() ([]byte, error) {
	p, err := b.parts()
	if err != nil {
		return nil, err
	}
	if b.Settings.Template != "" {
		return b.render(p)
	}
	protocol := http2
	if b.hidesToken() {
		protocol, p.secrets = http2With(injectToken), append(p.secrets, b.tokenSecret())
	}
	config := object{
		"admin": object{"access_log": b.adminLog(), "address": b.Admin.json()},
		"node":  b.node(),
		"layered_runtime": object{"layers": []any{object{
			"name": "base", "static_layer": object{"re2.max_program_size.error_level": 1 << 20},
		}}},
		"static_resources":  object{"clusters": append([]any{b.Agent.cluster(agentCluster, protocol)}, p.clusters...), "listeners": p.listeners, "secrets": p.secrets},
		"stats_config":      p.statsConfig,
		"dynamic_resources": b.dynamic(),
	}
	if len(p.sinks) > 0 {
		config["stats_sinks"] = p.sinks
	}
	if p.flushInterval != "" {
		config["stats_flush_interval"] = p.flushInterval
	}
	if p.tracing != nil {
		config["tracing"] = p.tracing
	}
	return encode(config, "  ")
}

// encode returns v as JSON. Unlike json.Marshal it leaves <, > and & as they are.
func encode(v any, indent string) ([]byte, error) {
	var text bytes.Buffer
	e := json.NewEncoder(&text)
	e.SetEscapeHTML(false)
	e.SetIndent("", indent)
	if err := e.Encode(v); err != nil {
		return nil, fmt.Errorf("encode the Envoy configuration: %w", err)
	}
	return bytes.TrimSpace(text.Bytes()), nil
}

func (b *Bootstrap) node() object {
	metadata := object{"namespace": identity.Default, "partition": identity.Default}
	if b.Node != "" {
		metadata["node_name"] = b.Node
	}
	if b.reportsTraffic() {
		metadata[envoyreport.ClusterKey] = reportsCluster
	}
	return object{"id": b.ID, "cluster": b.Cluster, "metadata": metadata}
}

// adminLog returns the access logs of the admin interface.
func (b *Bootstrap) adminLog() []any {
	if len(b.AdminLog) > 0 {
		return b.AdminLog
	}
	return []any{object{"name": "envoy.access_loggers.file", "typed_config": object{
		"@type": typeURL + "extensions.access_loggers.file.v3.FileAccessLog", "path": cmp.Or(b.AdminLogPath, NoLog),
	}}}
}

// NoLog is the path that disables a log.
const NoLog = "/dev/null"

// dynamic makes Envoy get its listeners and clusters from the agent over delta ADS.
func (b *Bootstrap) dynamic() object {
	fromAgent := object{"ads": object{}, "initial_fetch_timeout": "0s", "resource_api_version": "V3"}
	agent := object{"envoy_grpc": object{"cluster_name": agentCluster}}
	if !b.hidesToken() {
		agent["initial_metadata"] = []any{object{"key": tokenHeader, "value": b.Token}}
	}
	return object{
		"lds_config": fromAgent,
		"cds_config": fromAgent,
		"ads_config": object{"api_type": "DELTA_GRPC", "transport_api_version": "V3", "grpc_services": []any{agent}},
	}
}

// cluster returns the agent as one of Envoy's clusters.
func (a Agent) cluster(name string, protocol object) object {
	address := a.json()
	if a.Socket != "" {
		address = object{"pipe": object{"path": a.Socket}}
	}
	c := object{
		"name": name, "type": "STATIC", "connect_timeout": "1s",
		"typed_extension_protocol_options": protocol,
		"load_assignment":                  assignment(name, address),
	}
	if a.TLS {
		c["transport_socket"] = object{"name": "tls", "typed_config": object{
			"@type":              typeURL + "extensions.transport_sockets.tls.v3.UpstreamTlsContext",
			"common_tls_context": a.trust(),
		}}
	}
	return c
}

// caSecret is the name of the SDS secret with the agent's CAs.
const caSecret = "local_agent_ca"

// trust returns the TLS context that verifies the agent.
func (a Agent) trust() object {
	if a.CASecretPath == "" {
		return object{"validation_context": object{"trusted_ca": object{"inline_string": a.CAs}}}
	}
	return object{"validation_context_sds_secret_config": object{"name": caSecret, "sds_config": object{
		"path_config_source": object{"path": a.CASecretPath}, "resource_api_version": "V3",
	}}}
}

// typeURL is the prefix of Envoy's type URLs.
const typeURL = "type.googleapis.com/envoy."

// http2 makes a cluster use HTTP/2, which gRPC requires.
var http2 = http2With()

// http2With is http2 with upstream HTTP filters.
func http2With(filters ...object) object {
	options := object{
		"@type":                typeURL + "extensions.upstreams.http.v3.HttpProtocolOptions",
		"explicit_http_config": object{"http2_protocol_options": object{}},
	}
	if len(filters) > 0 {
		options["http_filters"] = append(slices.Clip(filters), object{
			"name": "envoy.filters.http.upstream_codec", "typed_config": object{"@type": typeURL + "extensions.filters.http.upstream_codec.v3.UpstreamCodec"},
		})
	}
	return object{"envoy.extensions.upstreams.http.v3.HttpProtocolOptions": options}
}

func (a Address) json() object {
	return object{"socket_address": object{"address": cmp.Or(a.IP, "127.0.0.1"), "port_value": a.Port}}
}

// assignment returns the only endpoint of a cluster.
func assignment(cluster string, address object) object {
	return object{"cluster_name": cluster, "endpoints": []any{object{
		"lb_endpoints": []any{object{"endpoint": object{"address": address}}},
	}}}
}
