package configentry

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/wire"
)

// TestRender lists entries with what their JSON must contain and omit, to match Consul servers.
func TestRender(t *testing.T) {
	for _, tt := range [][3]string{
		{`"Kind": "service-defaults", "Name": "a"`, `{"Kind":"service-defaults","Name":"a","Protocol":"","TransparentProxy":{}`, "UpstreamConfig"},
		{`"Kind": "service-defaults", "Name": "a", "UpstreamConfig": {"Defaults": {"Limits": {"MaxConnections": 4}}, "Overrides": [{"Name": "b", "Peer": "east"}]}`,
			`"UpstreamConfig":{"Overrides":[{"Name":"b","MeshGateway":{},"Peer":"east"}],"Defaults":{"MeshGateway":{},"Peer":"","Limits":{"MaxConnections":4}}}`, "null"},
		{`"Kind": "proxy-defaults"`, `"AccessLogs":{}`, "FailoverPolicy"},
		{`"Kind": "mesh", "Peering": {}`, `"Peering":{"PeerThroughMeshGateways":false}`, "TLS"},
		{`"Kind": "jwt-provider", "Name": "a", "Forwarding": {"HeaderName": "x"}`, `"Forwarding":{"HeaderName":"x","PadForwardPayloadHeader":false}`, "CacheConfig"},
		{`"Kind": "api-gateway", "Name": "a", "Listeners": [{"Name": "l"}]`, `"TLS":{"Certificates":null,"MaxVersion":"","MinVersion":"","CipherSuites":null}`, "Enabled"},
		{`"Kind": "http-route", "Name": "a", "Rules": [{"Services": [{"Name": "b"}]}]`, `"Filters":{"Headers":null,"URLRewrite":null}`, "ResponseFilters"},
		{`"Kind": "http-route", "Name": "a", "Rules": [{"Filters": {"RetryFilter": {"NumRetries": 2}}}]`, `"RetryFilter":{"NumRetries":2`, "TimeoutFilter"},
	} {
		e, err := DecodeJSON([]byte("{" + tt[0] + "}"))
		if err != nil {
			t.Fatal(err)
		}
		text, err := json.Marshal(Render(e))
		if err != nil || !strings.Contains(string(text), tt[1]) || strings.Contains(string(text), tt[2]) || !strings.Contains(string(text), `"Hash":`) {
			t.Errorf("%s is shown as %s (%v), want %s and no %s", tt[0], text, err, tt[1], tt[2])
		}
		if again, err := DecodeJSON(text); err != nil || again.GetName() != e.GetName() {
			t.Errorf("%s cannot be written again: %v", text, err)
		}
	}
}

// TestRenderNewerFields renders an entry with a field that only a later release knows.
func TestRenderNewerFields(t *testing.T) {
	var data []byte
	for _, part := range []any{api.ServiceDefaults, map[string]any{"Entry": map[string]any{"Kind": api.ServiceDefaults, "Name": "a", "Zone": "eu"}}} {
		encoded, err := wire.Encode(0, part)
		if err != nil {
			t.Fatal(err)
		}
		data = append(data, encoded[1:]...)
	}
	var r wire.ConfigEntryRequest
	if err := r.UnmarshalBinary(data); err != nil {
		t.Fatal(err)
	}
	text, err := json.Marshal(Render(r.Entry))
	for _, want := range []string{`"Zone":"eu"`, `"TransparentProxy":{}`, `"Hash":`} {
		if err != nil || !strings.Contains(string(text), want) {
			t.Errorf("%s (%v) lacks %s", text, err, want)
		}
	}
}
