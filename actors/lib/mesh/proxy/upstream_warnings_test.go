package proxy

import (
	"strings"
	"testing"

	"github.com/actor-consul/consul/messages/wire"
)

func TestUpstreamWarnings(t *testing.T) {
	const loops, listens = "loops back", "only one listener"
	for name, tt := range map[string]struct {
		upstream wire.Upstream
		bindPort int
		want     string
	}{
		"free port":          {upstream: wire.Upstream{LocalBindPort: 9191}},
		"service's port":     {upstream: wire.Upstream{LocalBindPort: 8080}, want: loops},
		"wildcard":           {upstream: wire.Upstream{LocalBindAddress: "::", LocalBindPort: 8080}, want: loops},
		"different address":  {upstream: wire.Upstream{LocalBindAddress: "127.0.0.2", LocalBindPort: 8080}},
		"named port":         {upstream: wire.Upstream{LocalBindPort: 8081}, want: loops},
		"service's socket":   {upstream: wire.Upstream{LocalBindSocketPath: "/run//web"}, want: loops},
		"different socket":   {upstream: wire.Upstream{LocalBindSocketPath: "/run/db"}},
		"sidecar's port":     {upstream: wire.Upstream{LocalBindPort: 21000}, want: listens},
		"bound port":         {upstream: wire.Upstream{LocalBindPort: 22000}, bindPort: 22000, want: listens},
		"port that's mapped": {upstream: wire.Upstream{LocalBindPort: 21000}, bindPort: 22000},
		"no listener":        {},
	} {
		got := UpstreamWarnings(&wire.NodeService{Kind: wire.ServiceKindConnectProxy, Port: 21000, Proxy: wire.ConnectProxyConfig{
			LocalServicePort: 8080, LocalServicePorts: wire.ServicePorts{{Name: "admin", Port: 8081}}, LocalServiceSocketPath: "/run/web",
			Config: map[string]any{"bind_port": tt.bindPort}, Upstreams: []wire.Upstream{tt.upstream},
		}})
		if len(got) != min(len(tt.want), 1) || tt.want != "" && !strings.Contains(got[0], tt.want) {
			t.Errorf("%s: the warnings are %q, want %q", name, got, tt.want)
		}
	}
}
