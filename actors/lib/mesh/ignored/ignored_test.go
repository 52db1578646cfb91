package ignored

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/wire"
)

func TestFind(t *testing.T) {
	for _, tt := range []struct{ subject, body, want string }{
		{"service-defaults", `{"Protocol": "HTTP", "Namespace": "default", "Meta": {"namespace": "a"}, "CreateIndex": 1}`, ""},
		{"service-defaults", `{"Protocol": "htpp"}`, `Protocol has the unknown value "htpp", so the traffic is proxied as tcp; the valid values are tcp, http, http2, grpc`},
		{"service-defaults", `{"Protocol": "udp"}`, `Protocol has the unknown value "udp"`},
		{"service-defaults", `{"Mode": "Transparent"}`, `Mode has the unknown value "Transparent"`},
		{"service-defaults", `{"BalanceInboundConnections": "exact_balance"}`, "BalanceInboundConnections has no effect in the built-in proxy: "},
		{"service-router", `{"Routes": [{"Destination": {"Namespace": "a"}}, {"Destination": {"Namespace": "b"}}]}`, "Routes.Destination.Namespace has no effect: "},
		{"service-router", `{"Routes": [{"Destination": {"RequestHeaders": {"Set": {"Namespace": "a"}}}}]}`, ""},
		{"proxy-defaults", `{"Config": {"envoy_tracing_json": "{}"}}`, ""},
		{"proxy-defaults", `{"Config": {"a\r\nb": {"namespace": "a"}}}`, `Config.a\r\nb.namespace has no effect: `},
		{"api-gateway", `{"TLS": {"CipherSuites": ["TLS_RSA_WITH_AES_128_CBC_SHA", "AES"]}}`, `TLS.CipherSuites has the unknown value "AES"`},
		{Service, `{"connect": [{"sidecar_service": {"proxy": {"upstreams": [{"mesh_gateway": {"mode": "near"}}]}}}]}`, "connect.sidecar_service.proxy.upstreams.mesh_gateway.mode has the unknown"},
		{"service-defaults", `{"MaxRequestHeadersKB": 9000}`, "MaxRequestHeadersKB is not a number from 1 to 8192"},
		{"service-defaults", `{"MaxInboundConnections": -1}`, "MaxInboundConnections has no effect: it is negative"},
		{Service, `{"Proxy": {"Config": {"max_inbound_connections": -1}}}`, "Proxy.Config.max_inbound_connections has no effect: it is negative"},
		{"api-gateway", `{"Defaults": {"MaxConnections": -1}}`, "Defaults.MaxConnections has no effect: it is negative"},
		{"api-gateway", `{"Listeners": [{"Protocol": "tcp", "MaxRequestHeadersKB": 9}]}`, "Listeners.MaxRequestHeadersKB has no effect"},
		{"api-gateway", `{"Defaults": {"MaxConnections": 1}, "Listeners": [{"Protocol": "http", "MaxRequestHeadersKB": 9}]}`, ""},
		{"proxy-defaults", `{"Config": {"forwarded_headers": "replace", "trusted_proxies": ["10.0.0.0/8"], "max_request_headers_kb": "96"}}`, ""},
		{"proxy-defaults", `{"Config": {"trusted_proxies": null}}`, ""},
		{Service, `{"Proxy": {"Config": {"forwarded_headers": "replce"}}}`, "Proxy.Config.forwarded_headers has the unknown value"},
		{Service, `{"Proxy": {"Config": {"trusted_proxies": ["10.0.0.0/33"]}}}`, "Proxy.Config.trusted_proxies has an entry that is ignored"},
		{"proxy-defaults", `{"Config": {"mesh_gateway_connection_age_ms": 120000}}`, ""},
		{"proxy-defaults", `{"Config": {"mesh_gateway_connection_age_ms": 120}}`, "Config.mesh_gateway_connection_age_ms is not a number from 1000"},
		{Service, `{"Proxy": {"Config": {"max_request_headers_kb": "abc"}}}`, "Proxy.Config.max_request_headers_kb is not a number"},
		{Catalog, `{"Check": {"Type": "session"}}`, "Check.Type is session, but"},
		{Catalog, `{"Check": {"Type": "session", "Definition": {"SessionName": "s"}}}`, ""},
		{Catalog, `{"Service": {"Ports": [{"Name": "a", "Port": 2}]}}`, "Service.Ports needs unique names"},
		{Service, `{"Port": 2, "Ports": [{"Name": "a", "Port": 2, "Default": true}]}`, ""},
		{Service, `{"Port": 1, "Ports": [{"Name": "a", "Port": 2, "Default": true}]}`, "Ports has a default that differs"},
		{Service, `{"Ports": [{"Name": "a.b", "Port": 2, "Default": true}]}`, "Ports has a name that DNS"},
		{Service, `{"Ports": [{"Name": "a", "Port": 2, "Default": true}, {"Name": "A", "Port": 3}]}`, "Ports has a name that DNS"},
		{Service, `{"AI": {"Role": "", "Agent": null}}`, ""},
	} {
		var body map[string]any
		if err := json.Unmarshal([]byte(tt.body), &body); err != nil {
			t.Fatal(err)
		}
		found := Find(tt.subject, body)
		if len(found) != min(len(tt.want), 1) || tt.want != "" && !strings.HasPrefix(found[0].String(), tt.want) {
			t.Errorf("%s: got %q, want %q", tt.body, found, tt.want)
		}
	}
}

func TestFindInStructs(t *testing.T) {
	entry := &api.ServiceConfigEntry{UpstreamConfig: &api.UpstreamConfiguration{Overrides: []*api.UpstreamConfig{nil, {Protocol: "htpp"}}}}
	if found := Find(api.ServiceDefaults, entry); len(found) != 1 || found[0].Path != "UpstreamConfig.Overrides.Protocol" {
		t.Errorf("in an entry: %q", found)
	}
	service := &wire.NodeService{Port: 1, Ports: wire.ServicePorts{{Name: "a", Port: 2, Default: true}}}
	if found := Find(Catalog, &wire.RegisterRequest{Service: service}); len(found) != 1 || !strings.Contains(found[0].Text, "differs from Port") {
		t.Errorf("in a registration: %q", found)
	}
	if found := Find(Check, &wire.CheckDefinition{CheckType: wire.CheckType{Shell: "sh"}}); len(found) != 1 || found[0].Path != "Shell" {
		t.Errorf("in an embedded struct: %q", found)
	}
}

func TestWarningsAreBounded(t *testing.T) {
	config := map[string]any{}
	for i := range 1000 {
		config[fmt.Sprint(i, strings.Repeat("x", 1000))] = map[string]any{"namespace": "a"}
	}
	if found := Find(api.ProxyDefaults, &api.ProxyConfigEntry{Config: config}); len(found) != maxWarnings || len(found[0].String()) > 300 {
		t.Errorf("%d warnings, the first is %q", len(found), found[0])
	}
}
