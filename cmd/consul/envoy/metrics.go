package envoy

import (
	"cmp"
	"crypto/sha1"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net"
	"net/url"
	"os"
	"path"
	"slices"
	"strconv"

	"github.com/actor-consul/consul/actors/lib/mesh/envoyversion"
	"github.com/actor-consul/consul/messages/identity"
)

// Prometheus configures the Prometheus listener. Its address is in Settings.
type Prometheus struct {
	Path        string // the scrape path
	BackendPort int    // a local port to serve metrics from, instead of Envoy's own
	CAFile      string
	CAPath      string
	CertFile    string // enables TLS
	KeyFile     string
}

// parts are the values of the configuration that depend on settings.
type parts struct {
	clusters, listeners, secrets, sinks []any

	statsConfig, tracing any
	flushInterval        string
}

func (b *Bootstrap) parts() (p *parts, err error) {
	s := &b.Settings
	p = &parts{flushInterval: s.FlushInterval, listeners: []any{}, secrets: []any{}}
	if p.sinks, err = s.sinks(); err != nil {
		return nil, err
	}
	for _, raw := range []struct {
		key, text string
		to        *[]any
	}{
		{"envoy_extra_static_clusters_json", s.Clusters, &p.clusters},
		{"envoy_extra_static_listeners_json", s.Listeners, &p.listeners},
	} {
		list, err := values(raw.key, raw.text)
		if err != nil {
			return nil, err
		}
		*raw.to = append(*raw.to, list...)
	}
	if p.tracing, err = value("envoy_tracing_json", s.Tracing); err != nil {
		return nil, err
	}
	if p.statsConfig, err = value("envoy_stats_config_json", s.StatsConfig); err != nil {
		return nil, err
	}
	if p.statsConfig == nil {
		p.statsConfig = object{"stats_tags": b.tags(), "use_all_default_tags": true}
	}
	if err := b.addListeners(p); err != nil {
		return nil, err
	}
	if s.CollectorDir != "" {
		if p.flushInterval == "" && len(p.sinks) == 0 {
			p.flushInterval = "60s"
		}
		b.addCollector(p)
	}
	if b.reportsTraffic() {
		b.addTrafficReports(p)
	}
	return p, nil
}

// adminListener is a listener that exposes a single endpoint of Envoy's admin interface.
type adminListener struct {
	name, address string
	match         object
	page          string
	backend       int // a local port that serves the endpoint, or 0 for the admin interface
}

// addListeners adds the metrics and readiness listeners, with their clusters and certificates.
func (b *Bootstrap) addListeners(p *parts) error {
	listeners := []adminListener{
		{"envoy_prometheus_metrics", b.Settings.Prometheus, object{"path": cmp.Or(b.Prometheus.Path, "/metrics")}, "/stats/prometheus", b.Prometheus.BackendPort},
		{"envoy_metrics", b.Settings.Stats, object{"prefix": "/stats"}, "/stats", 0},
		{"envoy_ready", b.Ready, object{"path": "/ready"}, "/ready", 0},
	}
	listeners = slices.DeleteFunc(listeners, func(w adminListener) bool { return w.address == "" })
	for _, w := range listeners {
		host, portText, err := net.SplitHostPort(w.address)
		if err != nil {
			return fmt.Errorf("invalid %s bind address: %w", w.name, err)
		}
		port, err := strconv.ParseUint(portText, 10, 16)
		if err != nil {
			return fmt.Errorf("invalid %s bind address: %q has no port number", w.name, w.address)
		}
		cluster, at := "self_admin", b.Admin
		if w.backend != 0 {
			cluster, at.Port = "prometheus_backend", w.backend
		}
		if !slices.ContainsFunc(p.clusters, func(c any) bool { return nameOf(c) == cluster }) {
			p.clusters = append(p.clusters, object{
				"name": cluster, "type": "STATIC", "connect_timeout": "5s", "load_assignment": assignment(cluster, at.json()),
			})
		}
		p.listeners = append(p.listeners, object{
			"name": w.name + "_listener", "address": Address{host, int(port)}.json(), "filter_chains": []any{b.Prometheus.chain(w, cluster, b.http1Options())},
		})
	}
	if b.Prometheus.CertFile != "" && len(listeners) > 0 {
		p.secrets = append(p.secrets, b.Prometheus.secrets()...)
	}
	return nil
}

// http1Options returns the HTTP/1 options of those listeners. An old Envoy does not start with them, so the version must be known.
func (b *Bootstrap) http1Options() object {
	if b.Version == "" || !b.Version.Has(envoyversion.IgnoredUpgrades) {
		return object{}
	}
	return object{"ignore_http_11_upgrade": []any{object{"safe_regex": object{"regex": envoyversion.IgnoredUpgradePattern}}}}
}

// nameOf returns the name of a user-defined or generated cluster.
func nameOf(cluster any) string {
	switch c := cluster.(type) {
	case json.RawMessage:
		var named struct {
			Name string `json:"name"`
		}
		_ = json.Unmarshal(c, &named) // Envoy reports invalid JSON
		return named.Name
	case object:
		name, _ := c["name"].(string)
		return name
	}
	return ""
}

// chain returns the listener's filter chain: the endpoint is routed to a cluster, and any other path gets 404.
func (p Prometheus) chain(w adminListener, cluster string, http1 object) object {
	chain := object{"filters": []any{object{
		"name": "envoy.filters.network.http_connection_manager",
		"typed_config": object{
			"@type":       typeURL + "extensions.filters.network.http_connection_manager.v3.HttpConnectionManager",
			"stat_prefix": w.name, "codec_type": "HTTP1", "http_protocol_options": http1,
			"route_config": object{"name": "self_admin_route", "virtual_hosts": []any{object{
				"name": "self_admin", "domains": []any{"*"},
				"routes": []any{
					object{"match": w.match, "route": object{"cluster": cluster, "prefix_rewrite": w.page}},
					object{"match": object{"prefix": "/"}, "direct_response": object{"status": 404}},
				},
			}}},
			"http_filters": []any{object{
				"name": "envoy.filters.http.router", "typed_config": object{"@type": typeURL + "extensions.filters.http.router.v3.Router"},
			}},
		},
	}}}
	if p.CertFile != "" {
		chain["transport_socket"] = object{"name": "tls", "typed_config": object{
			"@type": typeURL + "extensions.transport_sockets.tls.v3.DownstreamTlsContext",
			"common_tls_context": object{
				"tls_certificate_sds_secret_configs":   []any{object{"name": "prometheus_cert"}},
				"validation_context_sds_secret_config": object{"name": "prometheus_validation_context"},
			},
		}}
	}
	return chain
}

func (p Prometheus) secrets() []any {
	validation := object{"trusted_ca": object{"filename": p.CAFile}}
	if p.CAPath != "" {
		validation = object{"watched_directory": object{"path": p.CAPath}}
	}
	return []any{
		object{"name": "prometheus_cert", "tls_certificate": object{
			"certificate_chain": object{"filename": p.CertFile}, "private_key": object{"filename": p.KeyFile},
		}},
		object{"name": "prometheus_validation_context", "validation_context": validation},
	}
}

// sinks returns where Envoy sends its metrics.
func (s *Settings) sinks() (sinks []any, err error) {
	for _, to := range []struct{ name, kind, address string }{
		{"envoy.stat_sinks.statsd", "StatsdSink", s.Statsd},
		{"envoy.stat_sinks.dog_statsd", "DogStatsdSink", s.Dogstatsd},
	} {
		if to.address == "" {
			continue
		}
		address, err := sinkAddress(to.address)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", to.name, err)
		}
		sinks = append(sinks, object{
			"name": to.name, "typed_config": object{"@type": typeURL + "config.metrics.v3." + to.kind, "address": address},
		})
	}
	raw, err := values("envoy_extra_stats_sinks_json", s.Sinks)
	return append(sinks, raw...), err
}

// sinkAddress parses udp://IP:PORT or unix://PATH. It expands a whole-value $NAME, and ${HOST_IP} within an address, from the
// environment. Errors do not quote the result, because a registration can name a variable that holds a secret.
func sinkAddress(given string) (object, error) {
	text := given
	if len(text) > 2 && text[0] == '$' && text[1] != '{' {
		name := text[1:]
		if text = os.Getenv(name); text == "" {
			return nil, fmt.Errorf("the address refers to $%s, which is not set in the environment", name)
		}
	}
	text = os.Expand(text, func(name string) string {
		if name == "HOST_IP" {
			return os.Getenv(name)
		}
		return "${" + name + "}"
	})
	u, err := url.Parse(text)
	if err != nil {
		return nil, fmt.Errorf("failed to parse the address %q", given)
	}
	switch u.Scheme {
	case "udp":
		port, err := strconv.ParseUint(u.Port(), 10, 16)
		if err != nil || u.Hostname() == "" {
			return nil, fmt.Errorf("the address %q needs an IP address and a port, as in udp://127.0.0.1:9125", given)
		}
		return Address{u.Hostname(), int(port)}.json(), nil
	case "unix":
		return object{"pipe": object{"path": u.Path}}, nil
	}
	return nil, fmt.Errorf("the address %q has an unsupported protocol: use udp://IP:PORT or unix://PATH", given)
}

// addCollector sends metrics to a Unix socket, where an Envoy listener forwards them to the telemetry collector. The socket's
// name is a hash, because socket paths must be short.
func (b *Bootstrap) addCollector(p *parts) {
	const cluster = "consul_telemetry_collector_loopback"
	hash := sha1.Sum([]byte(identity.Default + "_" + b.ID)) // the agent computes the same name
	socket := path.Join(b.Settings.CollectorDir, base64.RawURLEncoding.EncodeToString(hash[:])+".sock")
	p.sinks = append(p.sinks, object{"name": "envoy.stat_sinks.metrics_service", "typed_config": object{
		"@type": typeURL + "config.metrics.v3.MetricsServiceConfig", "transport_api_version": "V3",
		"grpc_service": object{"envoy_grpc": object{"cluster_name": cluster}}, "emit_tags_as_labels": true,
	}})
	p.clusters = append(p.clusters, object{
		"name": cluster, "type": "STATIC", "typed_extension_protocol_options": http2,
		"load_assignment": assignment(cluster, object{"pipe": object{"path": socket}}),
	})
}
