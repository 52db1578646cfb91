package http

import (
	"bytes"
	"encoding/json"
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

func TestSelfHasDebugConfigInItsPlace(t *testing.T) {
	s := newTestAgent(t)
	s.cfg.Facts.NodeName = `"DebugConfig":null`
	body := call(s.api(t), "GET", "/v1/agent/self", "").Body.Bytes()
	var decoded self
	if err := json.Unmarshal(body, &decoded); err != nil {
		t.Fatalf("%v: %s", err, body)
	}
	want, _ := s.cfg.Settings.DebugConfig()
	again, _ := json.Marshal(decoded)
	if !bytes.Equal(decoded.DebugConfig, want) || decoded.Config.NodeName != s.cfg.Facts.NodeName || !bytes.Equal(again, body) {
		t.Errorf("got  %s\nwant %s", body, again)
	}
}
