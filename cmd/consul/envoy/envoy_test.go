package envoy

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"
)

func sidecar() *Bootstrap {
	return &Bootstrap{
		ID: "web-sidecar-proxy", Cluster: "web", Source: "web", Datacenter: "dc1", Token: "secret",
		Agent: Agent{Address: Address{"127.0.0.1", 8502}}, Admin: Address{"127.0.0.1", 19000},
		Settings: Settings{StatsConfig: "{}"},
	}
}

func TestBootstrap(t *testing.T) {
	text, err := sidecar().JSON()
	if err != nil {
		t.Fatal(err)
	}
	want := `{
  "admin": {
    "access_log": [{"name": "envoy.access_loggers.file", "typed_config": {
      "@type": "type.googleapis.com/envoy.extensions.access_loggers.file.v3.FileAccessLog", "path": "/dev/null"}}],
    "address": {"socket_address": {"address": "127.0.0.1", "port_value": 19000}}
  },
  "dynamic_resources": {
    "ads_config": {"api_type": "DELTA_GRPC", "grpc_services": [{
      "envoy_grpc": {"cluster_name": "local_agent"}, "initial_metadata": [{"key": "x-consul-token", "value": "secret"}]
    }], "transport_api_version": "V3"},
    "cds_config": {"ads": {}, "initial_fetch_timeout": "0s", "resource_api_version": "V3"},
    "lds_config": {"ads": {}, "initial_fetch_timeout": "0s", "resource_api_version": "V3"}
  },
  "layered_runtime": {"layers": [{"name": "base", "static_layer": {"re2.max_program_size.error_level": 1048576}}]},
  "node": {"cluster": "web", "id": "web-sidecar-proxy", "metadata": {"namespace": "default", "partition": "default"}},
  "static_resources": {"clusters": [{
    "connect_timeout": "1s",
    "load_assignment": {"cluster_name": "local_agent", "endpoints": [{"lb_endpoints": [{"endpoint": {"address":
      {"socket_address": {"address": "127.0.0.1", "port_value": 8502}}}}]}]},
    "name": "local_agent", "type": "STATIC",
    "typed_extension_protocol_options": {"envoy.extensions.upstreams.http.v3.HttpProtocolOptions": {
      "@type": "type.googleapis.com/envoy.extensions.upstreams.http.v3.HttpProtocolOptions",
      "explicit_http_config": {"http2_protocol_options": {}}}}
  }], "listeners": [], "secrets": []},
  "stats_config": {}
}`
	if got := compact(t, string(text)); got != compact(t, want) {
		t.Errorf("got\n%s\nwant\n%s", got, compact(t, want))
	}
}

// compact returns JSON without spaces, with sorted keys.
func compact(t *testing.T, text string) string {
	t.Helper()
	var v any
	if err := json.Unmarshal([]byte(text), &v); err != nil {
		t.Fatalf("%s: %s", err, text)
	}
	short, err := encode(v, "")
	if err != nil {
		t.Fatal(err)
	}
	return string(short)
}

// TestParts changes one input at a time and checks the resulting part of the bootstrap.
func TestParts(t *testing.T) {
	t.Setenv("HOST_IP", "10.0.0.9")
	t.Setenv("STATSD", "udp://10.0.0.8:8125")
	tests := []struct {
		name   string
		change func(*Bootstrap)
		parts  []string
	}{
		{"node of the catalog", func(b *Bootstrap) { b.Node = "vm1" }, []string{`"node_name":"vm1"`}},
		{"unix socket", func(b *Bootstrap) { b.Agent = Agent{Socket: "/run/grpc.sock"} }, []string{`"address":{"pipe":{"path":"/run/grpc.sock"}}`}},
		{"tls", func(b *Bootstrap) { b.Agent.TLS, b.Agent.CAs = true, "PEM\n" }, []string{`"trusted_ca":{"inline_string":"PEM\n"}`, `UpstreamTlsContext`}},
		{"log of the admin interface", func(b *Bootstrap) { b.AdminLogPath = "/tmp/log" }, []string{`"path":"/tmp/log"`}},
		{"hostile name", func(b *Bootstrap) { b.ID = `a"},"x":{"b<` }, []string{`"id":"a\"},\"x\":{\"b<"`}},
		{"prometheus", func(b *Bootstrap) { b.Settings.Prometheus = "0.0.0.0:20200" }, []string{
			`"match":{"path":"/metrics"},"route":{"cluster":"self_admin","prefix_rewrite":"/stats/prometheus"}`,
			`"name":"self_admin","type":"STATIC"`, `"direct_response":{"status":404}`, `"port_value":20200`,
		}},
		{"prometheus elsewhere", func(b *Bootstrap) {
			b.Settings.Prometheus, b.Prometheus = "0.0.0.0:20200", Prometheus{BackendPort: 20100, Path: "/m", CertFile: "c", KeyFile: "k", CAFile: "ca"}
		}, []string{`"match":{"path":"/m"}`, `"port_value":20100`, `"name":"prometheus_backend"`, `"private_key":{"filename":"k"}`, `DownstreamTlsContext`}},
		{"ready", func(b *Bootstrap) { b.Ready = "0.0.0.0:20999" }, []string{`"match":{"path":"/ready"}`, `"envoy_ready_listener"`}},
		{"statsd", func(b *Bootstrap) { b.Settings.Statsd = "$STATSD" }, []string{`"address":"10.0.0.8","port_value":8125`, `StatsdSink`}},
		{"dogstatsd of the host", func(b *Bootstrap) { b.Settings.Dogstatsd = "udp://${HOST_IP}:8125" }, []string{`"address":"10.0.0.9"`, `DogStatsdSink`}},
		{"dogstatsd socket", func(b *Bootstrap) { b.Settings.Dogstatsd = "unix:///run/dsd" }, []string{`{"pipe":{"path":"/run/dsd"}}`}},
		{"collector", func(b *Bootstrap) { b.Settings.CollectorDir = "/run" }, []string{
			`"path":"/run/gqmuzdHCUPAEY5mbF8vgkZCNI14.sock"`, `"stats_flush_interval":"60s"`, `MetricsServiceConfig`,
		}},
		{"raw parts", func(b *Bootstrap) {
			b.Settings.Clusters, b.Settings.Listeners = `{"name": "self_admin"}, {"name": "b"}`, `{"name": "l"}`
			b.Settings.Sinks, b.Settings.Tracing, b.Settings.Stats = `{"name": "s"}`, `{"http": {}}`, "127.0.0.1:1"
		}, []string{`{"name":"self_admin"},{"name":"b"}]`, `[{"name":"l"},`, `"stats_sinks":[{"name":"s"}]`, `"tracing":{"http":{}}`}},
		{"template", func(b *Bootstrap) {
			b.ID = `a"b`
			b.Settings.Template = `{"id": "{{ .ProxyID }}", "port": {{ .AgentPort }}, "stats": {{ .StatsConfigJSON }}, "tls": {{ .AgentTLS }}}`
		}, []string{`{"id":"a\"b","port":8502,"stats":{},"tls":false}`}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			b := sidecar()
			tt.change(b)
			text, err := b.JSON()
			if err != nil {
				t.Fatal(err)
			}
			got := compact(t, string(text))
			for _, part := range tt.parts {
				if !strings.Contains(got, part) {
					t.Errorf("it has no %s:\n%s", part, got)
				}
			}
		})
	}
}

func TestWrongSettings(t *testing.T) {
	tests := []struct {
		settings map[string]any
		err      string
	}{
		{map[string]any{"envoy_stats_tags": map[string]any{"a": 1}}, "failed parsing Proxy.Config"},
		{map[string]any{"envoy_extra_static_clusters_json": `{"name": "a"} {`}, `envoy_extra_static_clusters_json is not JSON after "{\"name\": \"a\"} "`},
		{map[string]any{"envoy_extra_static_listeners_json": `{"name"`}, "envoy_extra_static_listeners_json is not JSON after"},
		{map[string]any{"envoy_tracing_json": `{}, {}`}, "several values in envoy_tracing_json"},
		{map[string]any{"envoy_prometheus_bind_addr": "20200"}, "invalid envoy_prometheus_metrics bind address"},
		{map[string]any{"envoy_stats_bind_addr": "127.0.0.1:http"}, `"127.0.0.1:http" has no port number`},
		{map[string]any{"envoy_statsd_url": "127.0.0.1:9125"}, "envoy.stat_sinks.statsd: "},
		{map[string]any{"envoy_statsd_url": "$NO_SUCH_NAME"}, "$NO_SUCH_NAME, which is not set"},
		{map[string]any{"envoy_statsd_url": "$PATH"}, `the address "$PATH"`}, // not its value, which may be a secret
		{map[string]any{"envoy_dogstatsd_url": "udp://127.0.0.1"}, "needs an IP address and a port"},
		{map[string]any{"envoy_bootstrap_json_tpl": "{{ .Nothing }}"}, "envoy_bootstrap_json_tpl"},
		{map[string]any{"envoy_bootstrap_json_tpl": "{{"}, "envoy_bootstrap_json_tpl"},
		{map[string]any{"envoy_bootstrap_json_tpl": "{"}, "does not produce JSON"},
	}
	for _, tt := range tests {
		b, err := sidecar(), error(nil)
		if b.Settings, err = ReadSettings(tt.settings); err == nil {
			_, err = b.JSON()
		}
		if err == nil || !strings.Contains(err.Error(), tt.err) {
			t.Errorf("%v: %v, want %s", tt.settings, err, tt.err)
		}
	}
}

// TestTags applies the tag patterns to metric names as Envoy does: the first group is removed, and the second is the value.
func TestTags(t *testing.T) {
	const (
		plain       = "cluster.v2.db.default.dc2.internal.e5b08d03.consul.bind_errors"
		passthrough = "cluster.passthrough~db.default.dc2.internal.e5b08d03.consul.bind_errors"
		peer        = "cluster.db.default.cloud.external.e5b08d03.consul.bind_errors"
		longest     = "cluster.ab12~v2.db.default.team.dc2.internal-v1.e5b08d03.consul.ssl.handshake"
		upstream    = "tcp.upstream.db.default.default.dc1.downstream_cx_total"
	)
	tests := []struct{ metric, tag, value string }{
		{plain, "consul.destination.service", "db"},
		{plain, "consul.destination.service_subset", "v2"},
		{plain, "consul.destination.datacenter", "dc2"},
		{plain, "consul.destination.target", "v2.db.default.dc2"},
		{plain, "consul.destination.full_target", "v2.db.default.dc2.internal.e5b08d03"},
		{plain, "consul.destination.trust_domain", "e5b08d03"},
		{plain, "consul.service", "db"},
		{passthrough, "consul.destination.service", "db"},
		{passthrough, "consul.destination.routing_type", "internal"},
		{passthrough, "consul.destination.service_subset", ""},
		{passthrough, "consul.destination.namespace", "default"},
		{plain, "consul.destination.namespace", "default"},
		{plain, "consul.destination.partition", ""},
		{longest, "consul.destination.custom_hash", "ab12"},
		{longest, "consul.destination.service_subset", "v2"},
		{longest, "consul.destination.service", "db"},
		{longest, "consul.destination.namespace", "default"},
		{longest, "consul.destination.partition", "team"},
		{longest, "consul.destination.datacenter", "dc2"},
		{longest, "consul.destination.target", "ab12~v2.db.default.team.dc2"},
		{peer, "consul.destination.peer", "cloud"},
		{upstream, "consul.upstream.service", "db"},
		{upstream, "consul.upstream.datacenter", "dc1"},
		{upstream, "consul.upstream.partition", "default"},
	}
	tags := sidecar().tags()
	for _, tt := range tests {
		i := slices.IndexFunc(tags, func(tag any) bool { return tag.(object)["tag_name"] == tt.tag })
		if i < 0 {
			t.Errorf("there is no tag %s", tt.tag)
			continue
		}
		found := regexp.MustCompile(tags[i].(object)["regex"].(string)).FindStringSubmatch(tt.metric)
		if len(found) < 3 || found[2] != tt.value {
			t.Errorf("%s of %s is %q, want %q", tt.tag, tt.metric, found, tt.value)
		}
	}
}

func TestFixedTags(t *testing.T) {
	b := sidecar()
	b.OmitDeprecatedTags = true
	b.Settings.Tags = []string{"Env=prod", "canary", "local_cluster=mine"}
	fixed := map[string]any{}
	for _, tag := range b.tags() {
		switch name := tag.(object)["tag_name"].(string); {
		case name == "consul.service":
			t.Error("an old tag is still there")
		case tag.(object)["fixed_value"] != nil:
			fixed[name] = tag.(object)["fixed_value"]
		}
	}
	want := `{"canary":"1","consul.source.datacenter":"dc1","consul.source.namespace":"default","consul.source.partition":"default",` +
		`"consul.source.service":"web","env":"prod","local_cluster":"mine"}`
	if got, _ := encode(fixed, ""); string(got) != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestAccessLogs(t *testing.T) {
	tests := []struct {
		config *api.AccessLogsConfig
		part   string
	}{
		{nil, "null"},
		{&api.AccessLogsConfig{Type: api.StdErrLogSinkType}, "null"},
		{&api.AccessLogsConfig{Enabled: true}, `"response_code":"%RESPONSE_CODE%"`},
		{&api.AccessLogsConfig{Enabled: true, Type: api.StdErrLogSinkType, TextFormat: "%PROTOCOL%"}, `{"inline_string":"%PROTOCOL%\n"}`},
		{&api.AccessLogsConfig{Enabled: true, Type: api.FileLogSinkType, Path: "/log", JSONFormat: `{"a": "b"}`}, `"json_format":{"a":"b"}},"path":"/log"`},
	}
	for _, tt := range tests {
		logs, err := AccessLogs(tt.config)
		if text, _ := encode(logs, ""); err != nil || !strings.Contains(string(text), tt.part) {
			t.Errorf("%+v: %s, %v; it has no %s", tt.config, text, err, tt.part)
		}
	}
	for _, c := range []*api.AccessLogsConfig{{Enabled: true, JSONFormat: "{"}, {Enabled: true, Type: "syslog"}} {
		if _, err := AccessLogs(c); err == nil {
			t.Errorf("%+v is accepted", c)
		}
	}
}

func TestCheckVersion(t *testing.T) {
	tests := []struct {
		version     string
		noted, fine bool
	}{
		{"1.36.0", false, true}, {"1.40.9", false, true}, {"1.41.0", true, true}, {"2.0.0", true, true},
		{"1.35.9", false, false}, {"0.9.1", false, false}, {"nonsense", false, false},
	}
	for _, tt := range tests {
		note, err := CheckVersion(tt.version)
		if (note != "") != tt.noted || (err == nil) != tt.fine {
			t.Errorf("%s: %q, %v", tt.version, note, err)
		}
	}
}

func TestArguments(t *testing.T) {
	tests := []struct{ args, want string }{
		{"", "envoy --config-path /c --disable-hot-restart --drain-strategy immediate"},
		{"--disable-hot-restart", "envoy --config-path /c --drain-strategy immediate --disable-hot-restart"},
		{"-l debug", "envoy --config-path /c --disable-hot-restart --drain-strategy immediate -l debug"},
		{"--restart-epoch=1", "envoy --config-path /c --drain-strategy immediate --restart-epoch=1"},
		{"--drain-time-s 1", "envoy --config-path /c --drain-strategy immediate --drain-time-s 1"},
		{"--drain-strategy gradual", "envoy --config-path /c --disable-hot-restart --drain-strategy gradual"},
	}
	for _, tt := range tests {
		if got := strings.Join(arguments("envoy", "/c", strings.Fields(tt.args)), " "); got != tt.want {
			t.Errorf("%s: %s, want %s", tt.args, got, tt.want)
		}
	}
}
