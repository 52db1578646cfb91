package mesh

import (
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	hcli "github.com/hashicorp/cli"
	"github.com/hashicorp/consul/api"
)

// TestFindGRPC asks agents with different ports for gRPC.
func TestFindGRPC(t *testing.T) {
	ca := writeFile(t, "ca.pem", testCA(t))
	tests := []struct {
		name, self string
		http       string
		status     int
		flags      grpcFlags
		want, err  string
		warned     string
	}{
		{name: "plain", self: `{"xDS": {"Ports": {"Plaintext": 8502, "TLS": -1}}}`, want: "127.0.0.1:8502"},
		{name: "without_an_authority_no_tls", self: `{"xDS": {"Ports": {"Plaintext": 8502, "TLS": 8503}}}`, want: "127.0.0.1:8502"},
		{name: "with_an_authority", self: `{"xDS": {"Ports": {"Plaintext": 8502, "TLS": 8503}}}`, flags: grpcFlags{caFile: ca}, want: "127.0.0.1:8503 tls ca"},
		{name: "only_tls", self: `{"xDS": {"Ports": {"Plaintext": -1, "TLS": 8503}}}`, err: "https://localhost:8503, uses TLS: pass its CA certificate with -grpc-ca-file"},
		{name: "off", self: `{}`, err: "set ports.grpc = 8502"},
		{name: "denied", self: "Permission denied", status: 403, want: "127.0.0.1:8502", warned: "lacks agent:read, so the agent's gRPC port cannot be looked up. Defaulting to localhost:8502. If that is wrong, pass -grpc-addr"},
		{name: "denied_with_a_ca", http: "127.0.0.2:8500", self: "Permission denied", status: 403, flags: grpcFlags{caFile: ca}, want: "127.0.0.2:8503 tls ca", warned: "https://127.0.0.2:8503"},
		{name: "host_of_http", http: "https://127.0.0.2:8501/consul", self: `{"xDS": {"Ports": {"Plaintext": 1}}}`, want: "127.0.0.2:1"},
		{name: "http_on_a_socket", http: "unix:///run/a", self: `{"xDS": {"Ports": {"Plaintext": 1}}}`, want: "127.0.0.1:1"},
		{name: "bound_everywhere", http: "127.0.0.2:8500", self: `{"xDS": {"Ports": {"Plaintext": 1}}, "DebugConfig": {"GRPCAddrs": ["tcp://0.0.0.0:1"]}}`, want: "127.0.0.2:1"},
		{name: "bound_elsewhere", http: "127.0.0.2:8500", self: `{"xDS": {"Ports": {"Plaintext": 1}}, "DebugConfig": {"GRPCAddrs": ["tcp://127.0.0.3:1"]}}`, want: "127.0.0.3:1"},
		{name: "broken", self: "no", status: 500, err: "Error looking up xDS port"},
		{name: "https", flags: grpcFlags{addr: "https://127.0.0.2:1", caFile: ca}, want: "127.0.0.2:1 tls ca"},
		{name: "socket", flags: grpcFlags{addr: "unix:///run/a"}, want: "/run/a"},
		{name: "socket_with_tls", flags: grpcFlags{addr: "unix:///run/a", caFile: ca}, want: "/run/a tls ca"},
		{name: "no_port", flags: grpcFlags{addr: "127.0.0.2"}, err: "not host:port"},
		{name: "other_scheme", flags: grpcFlags{addr: "ftp://127.0.0.2:1"}, err: "use host:port, http://, https:// or unix://"},
		{name: "no_certificate", flags: grpcFlags{addr: "https://127.0.0.2:1", caFile: writeFile(t, "empty", "")}, err: "no PEM certificate"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				if tt.status != 0 {
					w.WriteHeader(tt.status)
				}
				fmt.Fprint(w, tt.self)
			}))
			defer server.Close()
			agent, err := api.NewClient(&api.Config{Address: server.URL})
			if err != nil {
				t.Fatal(err)
			}
			var warned string
			at, err := tt.flags.find(agent, &api.Config{Address: tt.http}, func(text string) { warned += text })
			if tt.err != "" {
				if err == nil || !strings.Contains(err.Error(), tt.err) {
					t.Errorf("the error is %v, want %s", err, tt.err)
				}
				return
			}
			got := at.Socket
			if at.Socket == "" {
				got = fmt.Sprintf("%s:%d", at.IP, at.Port)
			}
			if at.TLS {
				got += " tls"
			}
			if strings.Contains(at.CAs, "BEGIN CERTIFICATE") {
				got += " ca"
			}
			if err != nil || got != tt.want {
				t.Errorf("it is %s, %v; want %s", got, err, tt.want)
			}
			if (warned != "") != (tt.warned != "") || !strings.Contains(warned, tt.warned) {
				t.Errorf("the warning is %q, want %q", warned, tt.warned)
			}
		})
	}
}

// TestGatewayDefinition registers gateways on a machine that has only addresses with 10.
func TestGatewayDefinition(t *testing.T) {
	tests := []struct {
		args, want, err string
	}{
		{"-gateway=ingress", `{"Kind":"ingress-gateway","Name":"ingress-gateway","Port":8443,"Check":{"Name":"ingress-gateway listening","Interval":"10s","TCP":"127.0.0.1:8443","DeregisterCriticalServiceAfter":"6h"},"Checks":null}`, ""},
		{"-gateway=api -service=g", `{"Kind":"api-gateway","Name":"g","Port":8443,"Check":null,"Checks":null}`, ""},
		{
			"-gateway=terminating -address=10.0.0.1:9", `{"Kind":"terminating-gateway","Name":"terminating-gateway","Port":9,"Address":"10.0.0.1","TaggedAddresses":{"lan":{"Address":"10.0.0.1","Port":9}},` +
				`"Check":{"Name":"terminating-gateway listening","Interval":"10s","TCP":"10.0.0.1:9","DeregisterCriticalServiceAfter":"6h"},"Checks":null}`, "",
		},
		{"-gateway=mesh -address=10.0.0.1 -wan-address=10.0.0.2:7", `"Proxy":{"Config":{"envoy_gateway_bind_tagged_addresses":true,"envoy_gateway_no_default_bind":true}`, ""},
		{"-gateway=mesh -address=1.2.3.4 -bind-address=a=10.0.0.2:7", `"envoy_gateway_bind_addresses":{"a":{"Address":"10.0.0.2","Port":7}}`, ""},
		{"-gateway=mesh -expose-servers -register", `"Meta":{"consul-wan-federation":"1"}`, ""},
		{"-gateway=mesh -address=1.2.3.4:5", "", `The LAN address "1.2.3.4" will not be bindable`},
	}
	for _, tt := range tests {
		c := newConnectEnvoyCommand(hcli.NewMockUi()).(*connectEnvoyCommand)
		if err := c.Flags.Parse(strings.Fields(tt.args)); err != nil {
			t.Fatal(err)
		}
		if err := c.gateway.check(&c.proxy); err != nil {
			t.Fatal(err)
		}
		got, err := c.gateway.definition(func(ip string) bool { return strings.HasPrefix(ip, "10.") })
		if tt.err != "" {
			if err == nil || !strings.Contains(err.Error(), tt.err) {
				t.Errorf("%s: %v, want %s", tt.args, err, tt.err)
			}
			continue
		}
		text, _ := json.Marshal(got)
		if err != nil || !strings.Contains(string(text), tt.want) {
			t.Errorf("%s: %v\ngot  %s\nwant %s", tt.args, err, text, tt.want)
		}
	}
}

func TestEnvoyFlags(t *testing.T) {
	tests := []struct{ args, err string }{
		{"", "No proxy ID specified"},
		{"-node-name=a", "requires '-proxy-id'"},
		{"-gateway=nothing", "Gateway must be one of"},
		{"-gateway=mesh -mesh-gateway", "cannot be used alongside"},
		{"-expose-servers -gateway=api", "only be used for mesh"},
		{"-expose-servers -mesh-gateway", "requires '-register'"},
		{"-register -proxy-id=a", "only be used for gateways"},
		{"-register -proxy-id=a -node-name=b", "cannot be used with '-node-name'"},
		{"-proxy-id=a -prometheus-cert-file=a", "Must provide a CA"},
		{"-proxy-id=a -prometheus-cert-file=a -prometheus-key-file=b -prometheus-ca-path=c", ""},
	}
	for _, tt := range tests {
		c := newConnectEnvoyCommand(hcli.NewMockUi()).(*connectEnvoyCommand)
		if err := c.Flags.Parse(strings.Fields(tt.args)); err != nil {
			t.Fatal(err)
		}
		err := c.check()
		if (err == nil) != (tt.err == "") || err != nil && !strings.Contains(err.Error(), tt.err) {
			t.Errorf("%s: %v, want %s", tt.args, err, tt.err)
		}
	}
}

func TestLookUpProxy(t *testing.T) {
	sidecar := func(id, instance string) *api.AgentService {
		return &api.AgentService{ID: id, Kind: api.ServiceKindConnectProxy, Proxy: &api.AgentServiceConnectProxyConfig{DestinationServiceID: instance}}
	}
	services := map[string]*api.AgentService{
		"web-1": {ID: "web-1", Service: "web"}, "p": sidecar("p", "web-1"),
		"db": {ID: "db", Service: "db"}, "q1": sidecar("q1", "db"), "q2": sidecar("q2", "db"), "bare": {ID: "bare", Service: "bare"},
		"edge": {ID: "edge", Kind: api.ServiceKindIngressGateway}, "m1": {ID: "m1", Kind: api.ServiceKindMeshGateway}, "m2": {ID: "m2", Kind: api.ServiceKindMeshGateway},
	}
	services["api"], services["own"], services["foreign"] = &api.AgentService{ID: "api", Service: "api"}, sidecar("own", "api"), sidecar("foreign", "api")
	services["own"].Proxy.DestinationServiceName = "api"
	tests := []struct {
		instance  string
		kind      api.ServiceKind
		want, err string
	}{
		{instance: "WEB-1", want: "p"},
		{instance: "api", want: "own"},
		{instance: "db", err: "following IDs: q1, q2"},
		{instance: "web", err: "Use one of its instance IDs: web-1"},
		{instance: "bare", err: "add `connect { sidecar_service {} }`"},
		{instance: "nobody", err: "No service with this ID"},
		{kind: api.ServiceKindIngressGateway, want: "edge"},
		{kind: api.ServiceKindMeshGateway, err: "with -proxy-id: m1, m2"},
		{kind: api.ServiceKindTerminatingGateway, err: "-register"},
	}
	for _, tt := range tests {
		found, err := gatewayOf(services, tt.kind)
		if tt.instance != "" {
			found, err = sidecarOf(services, tt.instance)
		}
		switch {
		case tt.err != "" && (err == nil || !strings.Contains(err.Error(), tt.err)):
			t.Errorf("%s%s: %v, want %s", tt.instance, tt.kind, err, tt.err)
		case tt.err == "" && (err != nil || found.ID != tt.want):
			t.Errorf("%s%s: %v, %v; want %s", tt.instance, tt.kind, found, err, tt.want)
		}
	}
}

// testCA returns a certificate in PEM.
func testCA(t *testing.T) string {
	t.Helper()
	server := httptest.NewTLSServer(nil)
	defer server.Close()
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
}

// writeFile writes a file that is removed after the test, and returns its path.
func writeFile(t *testing.T, name, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}
