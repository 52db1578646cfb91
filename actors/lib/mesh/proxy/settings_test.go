package proxy_test

import (
	"reflect"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
)

func TestSettings(t *testing.T) {
	thirty, fifty, three := 30, uint32(50), 3*time.Second
	upstream, err := proxy.ToUpstreamOf(map[string]any{
		"protocol": "HTTP2", "connect_timeout_ms": "7", "limits": &api.UpstreamLimits{MaxConnections: &thirty}, // as service-defaults has it
		"passive_health_check": map[string]any{"interval": "3s", "max_failures": 4.0, "max_ejection_percent": 50, "BaseEjectionTime": int64(three)},
	})
	want := proxy.ToUpstream{
		Protocol: "http2", ConnectTimeoutMs: 7, Limits: proxy.Limits{MaxConnections: &thirty},
		PassiveHealthCheck: proxy.PassiveHealthCheck{Interval: three, MaxFailures: 4, MaxEjectionPercent: &fifty, BaseEjectionTime: &three},
	}
	if err != nil || !reflect.DeepEqual(upstream, want) {
		t.Errorf("ToUpstreamOf = %+v, %v; want %+v", upstream, err, want)
	}
	sidecar, err := proxy.SidecarOf(map[string]any{"Bind_Port": "x", "max_inbound_connections": 5, "local_limits": map[string]any{"max_concurrent_requests": 30}})
	if err == nil || sidecar.LocalLimits.MaxConcurrentRequests == nil || *sidecar.LocalLimits.MaxConcurrentRequests != 30 || sidecar.MaxInboundConnections != 5 || sidecar.Protocol != "tcp" || sidecar.LocalConnectTimeoutMs != 5000 {
		t.Errorf("SidecarOf = %+v, %v; want an error, and the rest with its defaults", sidecar, err)
	}
	gateway, err := proxy.GatewayOf(map[string]any{
		"envoy_mesh_gateway_bind_addresses": map[string]any{"lan": map[string]any{"address": "127.0.0.1", "port": 1}}, "envoy_dns_discovery_type": "STRICT_DNS",
	})
	if err != nil || gateway.BindAddresses["lan"] != (proxy.BindAddress{Address: "127.0.0.1", Port: 1}) || gateway.DNSDiscoveryType != "strict_dns" {
		t.Errorf("GatewayOf = %+v, %v; want the address under the old name of its key", gateway, err)
	}
}
