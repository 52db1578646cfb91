package envoy

import (
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

func TestLuaAtAPIGateway(t *testing.T) {
	for _, direction := range []string{"inbound", "outbound"} {
		snap := apiOf(api.APIGatewayListener{Name: "l", Port: 80, Protocol: "grpc"}, &api.HTTPRouteConfigEntry{Name: "r", Rules: []api.HTTPRouteRule{{Services: []api.HTTPService{{Name: "a"}}}}})
		snap.Service.Proxy.EnvoyExtensions = []wire.EnvoyExtension{
			{Name: api.BuiltinLuaExtension, Required: true, Arguments: map[string]any{"ProxyType": "api-gateway", "Listener": direction, "Script": "x"}},
		}
		built, err := new(Builder).Build(snap)
		if got := plain(t, built.Of[Listener]["grpc:10.0.0.5:80"]); err != nil || !strings.Contains(got, `"inlineString":"x"}}},{"name":"envoy.filters.http.router"`) {
			t.Errorf("%s: %v, the listener is %s", direction, err, got)
		}
		if snap.BuiltIn().Inbound.Connections == nil {
			t.Errorf("%s: the built-in proxy serves without the required script", direction)
		}
	}
}

func TestHostNamesBehindTerminatingGateway(t *testing.T) {
	for discovery, want := range map[string]int{"": 1, "STRICT_DNS": 2} {
		snap := gatewayOf(wire.ServiceKindTerminatingGateway, map[string]any{"envoy_dns_discovery_type": discovery, "max_request_headers_kb": 70})
		web := outsider("web", &wire.GatewayService{}, "http",
			instanceOf("web", "dc1", "down.example.com", 80, "critical"), instanceOf("web", "dc1", "a.example.com", 80, "passing"), instanceOf("web", "dc1", "b.example.com", 80, "passing"))
		web.Behind.Settings.ProxyConfig["max_request_headers_kb"] = 96
		snap.Inbound = []*proxy.Inbound{outsider("api", &wire.GatewayService{}, "http"), web}
		built, err := new(Builder).Build(snap)
		if got := plain(t, built.Of[Cluster]["web.default.dc1.internal.td"]); err != nil || strings.Count(got, ".example.com") != want || strings.Contains(got, "down") {
			t.Errorf("%q: %v, the cluster is %s", discovery, err, got)
		}
		expect(t, built, Listener, map[string][]string{"default:10.0.0.5:8443": {`"maxRequestHeadersKb":70`, `"maxRequestHeadersKb":96`}})
	}
}

func TestLambdaWithInvalidARNIsReported(t *testing.T) {
	snap := httpSidecar(upstreamTo("db", 9191))
	snap.Upstreams[0].Chain.EnvoyExtensions = []api.EnvoyExtension{{Name: api.BuiltinAWSLambdaExtension, Arguments: map[string]any{"ARN": "some-arn"}}}
	built, err := new(Builder).Build(snap)
	if err == nil || !strings.Contains(err.Error(), `invalid ARN "some-arn"`) || strings.Contains(plain(t, built.Of[Listener][toDB]), "lambda") {
		t.Errorf("the problem is %v", err)
	}
}
