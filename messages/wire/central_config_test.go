package wire

import (
	"reflect"
	"testing"

	"github.com/hashicorp/consul/api"
)

// TestComplete checks that a registration's own values take precedence, and that a transparent proxy also gets the upstreams from
// config entries.
func TestCompleteProxy(t *testing.T) {
	name := func(service string) PeeredServiceName {
		return PeeredServiceName{ServiceName: ServiceName{Name: service}}
	}
	registered := ConnectProxyConfig{
		Mode: "transparent", Config: map[string]any{"protocol": "grpc"},
		Upstreams: []Upstream{{DestinationName: "db", Config: map[string]any{"protocol": "tcp"}}, {DestinationName: "q", DestinationType: "prepared_query"}},
	}
	if got := UpstreamServices(&registered); !reflect.DeepEqual(got, []PeeredServiceName{name("db")}) {
		t.Errorf("services %v", got)
	}
	proxy := registered
	CompleteProxy(&proxy, &ServiceConfigResponse{
		ProxyConfig: map[string]any{"protocol": "http", "x": 1}, Mode: api.ProxyModeDirect, MeshGateway: api.MeshGatewayConfig{Mode: "local"},
		UpstreamConfigs: []UpstreamSettings{
			{Upstream: name("db"), Config: map[string]any{"protocol": "http", "y": 2, GatewayKey: api.MeshGatewayConfig{Mode: "remote"}}},
			{Upstream: name("api"), Config: map[string]any{"z": 3}},
		},
	})
	want := ConnectProxyConfig{
		Mode: "transparent", Config: map[string]any{"protocol": "grpc", "x": 1}, MeshGateway: MeshGatewayConfig{Mode: "local"},
		Upstreams: []Upstream{
			{DestinationName: "db", Config: map[string]any{"protocol": "tcp", "y": 2}, MeshGateway: MeshGatewayConfig{Mode: "remote"}},
			{DestinationName: "q", DestinationType: "prepared_query"},
			{DestinationNamespace: "default", DestinationPartition: "default", DestinationName: "api", Config: map[string]any{"z": 3}, CentrallyConfigured: true},
		},
	}
	if !reflect.DeepEqual(proxy, want) {
		t.Errorf("%+v, want %+v", proxy, want)
	}
	if len(registered.Upstreams[0].Config) != 1 {
		t.Errorf("the registration has changed: %+v", registered)
	}
}
