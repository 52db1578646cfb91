package envoy

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
	"text/template"

	"github.com/actor-consul/consul/messages/identity"
)

// templateArgs holds the values available to envoy_bootstrap_json_tpl, named as in Consul. Strings are JSON-escaped, without the quotes.
type templateArgs struct {
	AgentAddress, AgentPort, AgentSocket string
	AgentTLS                             bool
	AgentCAPEM, LocalAgentClusterName    string

	ProxyCluster, ProxyID, ProxySourceService  string
	NodeName, Namespace, Partition, Datacenter string
	Token                                      string

	AdminAccessLogConfig                                []string
	AdminAccessLogPath, AdminBindAddress, AdminBindPort string

	StaticClustersJSON, StaticListenersJSON, StaticSecretsJSON             string
	StatsSinksJSON, StatsConfigJSON, StatsFlushInterval, TracingConfigJSON string

	PrometheusBackendPort, PrometheusScrapePath                               string
	PrometheusCAFile, PrometheusCAPath, PrometheusCertFile, PrometheusKeyFile string
}

// render fills in the user's template.
func (b *Bootstrap) render(p *parts) ([]byte, error) {
	const key = "envoy_bootstrap_json_tpl"
	t, err := template.New(key).Parse(b.Settings.Template)
	if err != nil {
		return nil, fmt.Errorf("Proxy.Config: %w", err)
	}
	var text, pretty bytes.Buffer
	if err := t.Execute(&text, b.templateArgs(p)); err != nil {
		return nil, fmt.Errorf("Proxy.Config: %w", err)
	}
	if err := json.Indent(&pretty, text.Bytes(), "", "  "); err != nil {
		return nil, fmt.Errorf("Proxy.Config: %s does not produce JSON: %w", key, err)
	}
	return pretty.Bytes(), nil
}

func (b *Bootstrap) templateArgs(p *parts) *templateArgs {
	args := &templateArgs{
		AgentAddress: escape(b.Agent.IP), AgentPort: port(b.Agent.Port), AgentSocket: escape(b.Agent.Socket), AgentTLS: b.Agent.TLS,
		AgentCAPEM: escape(b.Agent.CAs), LocalAgentClusterName: agentCluster,
		ProxyCluster: escape(b.Cluster), ProxyID: escape(b.ID), ProxySourceService: escape(b.Source), NodeName: escape(b.Node),
		Namespace: identity.Default, Partition: identity.Default, Datacenter: escape(b.Datacenter), Token: escape(b.Token),
		AdminAccessLogPath: escape(cmp.Or(b.AdminLogPath, NoLog)), AdminBindAddress: escape(b.Admin.IP), AdminBindPort: port(b.Admin.Port),
		StaticClustersJSON: list(p.clusters), StaticListenersJSON: list(p.listeners), StaticSecretsJSON: list(p.secrets),
		StatsSinksJSON: list(p.sinks), StatsConfigJSON: list([]any{p.statsConfig}), StatsFlushInterval: escape(p.flushInterval),
		PrometheusBackendPort: port(b.Prometheus.BackendPort), PrometheusScrapePath: escape(b.Prometheus.Path),
		PrometheusCAFile: escape(b.Prometheus.CAFile), PrometheusCAPath: escape(b.Prometheus.CAPath),
		PrometheusCertFile: escape(b.Prometheus.CertFile), PrometheusKeyFile: escape(b.Prometheus.KeyFile),
	}
	if p.tracing != nil {
		args.TracingConfigJSON = list([]any{p.tracing})
	}
	for _, log := range b.AdminLog {
		args.AdminAccessLogConfig = append(args.AdminAccessLogConfig, list([]any{log}))
	}
	return args
}

// escape returns a JSON-escaped string, without the quotes.
func escape(text string) string {
	quoted, _ := encode(text, "") // a string can be encoded
	return string(quoted[1 : len(quoted)-1])
}

func port(n int) string {
	if n == 0 {
		return ""
	}
	return fmt.Sprint(n)
}

// list returns values as JSON, separated by commas.
func list(values []any) string {
	texts := make([]string, len(values))
	for i, v := range values {
		text, _ := encode(v, "") // all were parsed or built here
		texts[i] = string(text)
	}
	return strings.Join(texts, ",\n")
}
