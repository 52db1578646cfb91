package http

import (
	"testing"

	"github.com/actor-consul/consul/actors/lib/mesh"
)

func TestProxyPorts(t *testing.T) {
	tests := []struct {
		facts     Facts
		port      int
		supported bool
	}{
		{Facts{GRPCPort: 8502, GRPCTLSPort: -1, Connect: true}, 8502, true},
		{Facts{GRPCPort: 8502, GRPCTLSPort: 8503, Connect: true}, 8503, true},
		{Facts{GRPCPort: 8502, GRPCTLSPort: -1}, 8502, false},
	}
	for _, tt := range tests {
		p := proxyPortsOf(&tt.facts)
		if got := p.SupportedProxies["envoy"]; p.Port != tt.port || (len(got) == len(mesh.EnvoyVersions)) != tt.supported {
			t.Errorf("%+v: port %d, versions %q", tt.facts, p.Port, got)
		}
	}
	if p := proxyPortsOf(&Facts{GRPCPort: -1, GRPCTLSPort: -1}); p != nil {
		t.Errorf("an agent without gRPC shows %+v", p)
	}
}
