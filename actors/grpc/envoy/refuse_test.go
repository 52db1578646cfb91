package envoy

import (
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

const closed = `"filterChains":[{}]`

func TestRejectedListenerIsClosed(t *testing.T) {
	lua := func(script string, required bool) *proxy.Description {
		d := httpSidecar(upstreamTo("db", 9191))
		d.Service.Proxy.EnvoyExtensions = []wire.EnvoyExtension{{Name: api.BuiltinLuaExtension, Required: required, Arguments: map[string]any{"Listener": "inbound", "Script": script}}}
		return d
	}
	m := new(Maker)
	made, _ := m.Make(lua("(", false))
	if m.Rejected(Listener, public, made.Of[Listener][public].Version, "syntax error") {
		t.Error("an optional extension closes the listener")
	}
	made, _ = m.Make(lua("(", true))
	if m.Rejected(Listener, public, "an older version", "syntax error") || m.Rejected(Listener, toDB, made.Of[Listener][toDB].Version, "syntax error") {
		t.Error("the rejection of another version or listener counts")
	}
	if !m.Rejected(Listener, public, made.Of[Listener][public].Version, "syntax error") {
		t.Fatal("the rejection does not count")
	}
	for range 2 {
		made, err := m.Make(lua("(", true))
		if got := plain(t, made.Of[Listener][public]); !strings.Contains(got, closed) || err == nil || !strings.Contains(err.Error(), "syntax error") {
			t.Errorf("the listener is %s, the error %v", got, err)
		}
	}
	if made, err := m.Make(lua("--", true)); err != nil || strings.Contains(plain(t, made.Of[Listener][public]), closed) {
		t.Errorf("the corrected listener stays closed: %v", err)
	}
}

func TestInvalidCustomListenersAreClosed(t *testing.T) {
	u := upstreamTo("db", 9191)
	u.Settings.Config = map[string]any{"envoy_listener_json": "{"}
	d := sidecarOf(u)
	d.Service.Proxy.Config = map[string]any{"envoy_public_listener_json": "{"}
	made, err := new(Maker).Make(d)
	if err == nil || made.Partial {
		t.Errorf("error %v, partial %v", err, made.Partial)
	}
	for _, name := range []string{public, toDB} {
		if got := plain(t, made.Of[Listener][name]); !strings.Contains(got, closed) || !strings.Contains(got, "listener_json") {
			t.Errorf("%s is %s", name, got)
		}
	}
}

func TestAuthzInBothDirections(t *testing.T) {
	authz := func(direction, uri string) wire.EnvoyExtension {
		return wire.EnvoyExtension{Name: api.BuiltinExtAuthzExtension, Required: true, Arguments: map[string]any{
			"ListenerType": direction, "Config": map[string]any{"GrpcService": map[string]any{"Target": map[string]any{"URI": uri}}},
		}}
	}
	d := sidecarOf(upstreamTo("db", 9191))
	d.Upstreams[0].Chain.Protocol = "http"
	d.Service.Proxy.EnvoyExtensions = []wire.EnvoyExtension{authz("", "127.0.0.1:1"), authz("outbound", "127.0.0.1:2")}
	made, err := new(Maker).Make(d)
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string][3]string{public: {"network", localAuthz, `"portValue":1}`}, toDB: {"http", localAuthz + "_2", `"portValue":2}`}} {
		got := plain(t, made.Of[Listener][name])
		if strings.Count(got, `"clusterName"`) != 1 || !strings.Contains(got, "envoy.filters."+want[0]+".ext_authz") || !strings.Contains(got, `"clusterName":"`+want[1]+`"`) {
			t.Errorf("%s is %s", name, got)
		}
		if got := plain(t, made.Of[Cluster][want[1]]); !strings.Contains(got, want[2]) {
			t.Errorf("the cluster of %s is %s", name, got)
		}
	}
}

func TestAPIGatewaySDS(t *testing.T) {
	own := &api.GatewayServiceTLSConfig{SDS: &api.GatewayTLSSDSConfig{CertResource: "own"}}
	d := apiOf(api.APIGatewayListener{Name: "l", Port: 443, Protocol: "http", TLS: api.APIGatewayTLSConfiguration{SDS: &api.GatewayTLSSDSConfig{CertResource: "shared"}}},
		&api.HTTPRouteConfigEntry{Name: "r", Hostnames: []string{"a.example"}, Rules: []api.HTTPRouteRule{{Services: []api.HTTPService{{Name: "a", TLS: own}}}}})
	d.API.Entry.TLS = api.GatewayTLSConfig{SDS: &api.GatewayTLSSDSConfig{ClusterName: "vault"}, TLSMinVersion: "TLSv1_3"}
	made, err := new(Maker).Make(d)
	if err != nil {
		t.Fatal(err)
	}
	expect(t, made, Listener, map[string][]string{"http:10.0.0.5:443": {
		`"serverNames":["a.example"]`, `"name":"own"`, `"name":"shared"`, `"clusterName":"vault"`, `"tlsMinimumProtocolVersion":"TLSv1_3"`,
	}})
}
