package mesh

import (
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/firewall"
)

func TestRedirectTo(t *testing.T) {
	proxy := func(config map[string]any) *api.AgentService {
		return &api.AgentService{Port: 20000, Proxy: &api.AgentServiceConnectProxyConfig{Config: config}}
	}
	full := proxy(map[string]any{"bind_port": 20001, "envoy_prometheus_bind_addr": "0.0.0.0:9102", "envoy_stats_bind_addr": "0.0.0.0:9103"})
	full.Proxy.TransparentProxy = &api.TransparentProxyConfig{OutboundListenerPort: 15009}
	full.Proxy.Expose.Paths = []api.ExposePath{{ListenerPort: 21500}, {}}
	checks := map[string]*api.AgentCheck{"b": {ExposedPort: 21502}, "a": {ExposedPort: 21501}, "c": {}}
	tests := []struct {
		name    string
		proxy   *api.AgentService
		in, out int
		exclude string
		err     string
	}{
		{name: "plain", proxy: proxy(nil), in: 20000, out: 15001, exclude: "21501 21502"},
		{name: "full", proxy: full, in: 20001, out: 15009, exclude: "9102 9103 21500 21501 21502"},
		{name: "wrong_address", proxy: proxy(map[string]any{"envoy_stats_bind_addr": "9103"}), err: "envoy_stats_bind_addr"},
		{name: "no_port", proxy: &api.AgentService{Proxy: &api.AgentServiceConnectProxyConfig{}}, err: "has no port"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			rules := firewall.Config{ProxyOutboundPort: firewall.DefaultOutboundPort}
			err := redirectTo(&rules, tt.proxy, checks)
			if tt.err != "" {
				if err == nil || !strings.Contains(err.Error(), tt.err) {
					t.Errorf("the error is %v, want %s", err, tt.err)
				}
				return
			}
			if exclude := strings.Join(rules.ExcludeInboundPorts, " "); err != nil || rules.ProxyInboundPort != tt.in || rules.ProxyOutboundPort != tt.out || exclude != tt.exclude {
				t.Errorf("%+v, %v", rules, err)
			}
		})
	}
}
