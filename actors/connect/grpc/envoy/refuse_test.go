package envoy

import (
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/wire"
)

const closed = `"filterChains":[{}]`

func TestInvalidCustomListenersAreClosed(t *testing.T) {
	u := upstreamTo("db", 9191)
	u.Settings.Config = map[string]any{"envoy_listener_json": "{"}
	snap := sidecarOf(u)
	snap.Service.Proxy.Config = map[string]any{"envoy_public_listener_json": "{"}
	built, err := new(Builder).Build(snap)
	if err == nil || built.Partial {
		t.Errorf("error %v, partial %v", err, built.Partial)
	}
	for _, name := range []string{public, toDB} {
		if got := plain(t, built.Of[Listener][name]); !strings.Contains(got, closed) || !strings.Contains(got, "listener_json") {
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
	snap := sidecarOf(upstreamTo("db", 9191))
	snap.Upstreams[0].Chain.Protocol = "http"
	snap.Service.Proxy.EnvoyExtensions = []wire.EnvoyExtension{authz("", "127.0.0.1:1"), authz("outbound", "127.0.0.1:2")}
	built, err := new(Builder).Build(snap)
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string][3]string{public: {"network", localAuthz, `"portValue":1}`}, toDB: {"http", localAuthz + "_2", `"portValue":2}`}} {
		got := plain(t, built.Of[Listener][name])
		if strings.Count(got, `"clusterName"`) != 1 || !strings.Contains(got, "envoy.filters."+want[0]+".ext_authz") || !strings.Contains(got, `"clusterName":"`+want[1]+`"`) {
			t.Errorf("%s is %s", name, got)
		}
		if got := plain(t, built.Of[Cluster][want[1]]); !strings.Contains(got, want[2]) {
			t.Errorf("the cluster of %s is %s", name, got)
		}
	}
}

func TestAPIGatewaySDS(t *testing.T) {
	own := &api.GatewayServiceTLSConfig{SDS: &api.GatewayTLSSDSConfig{CertResource: "own"}}
	snap := apiOf(api.APIGatewayListener{Name: "l", Port: 443, Protocol: "http", TLS: api.APIGatewayTLSConfiguration{SDS: &api.GatewayTLSSDSConfig{CertResource: "shared"}}},
		&api.HTTPRouteConfigEntry{Name: "r", Hostnames: []string{"a.example"}, Rules: []api.HTTPRouteRule{{Services: []api.HTTPService{{Name: "a", TLS: own}}}}})
	snap.API.Entry.TLS = api.GatewayTLSConfig{SDS: &api.GatewayTLSSDSConfig{ClusterName: "vault"}, TLSMinVersion: "TLSv1_3"}
	built, err := new(Builder).Build(snap)
	if err != nil {
		t.Fatal(err)
	}
	expect(t, built, Listener, map[string][]string{"http:10.0.0.5:443": {
		`"serverNames":["a.example"]`, `"name":"own"`, `"name":"shared"`, `"clusterName":"vault"`, `"tlsMinimumProtocolVersion":"TLSv1_3"`,
	}})
}

func TestOptionalAuthzWithoutUpstream(t *testing.T) {
	for _, advisory := range []bool{false, true} {
		snap := sidecarOf()
		snap.Service.Proxy.EnvoyExtensions = []wire.EnvoyExtension{{Name: api.BuiltinExtAuthzExtension, Arguments: map[string]any{
			"Config": map[string]any{"FailureModeAllow": advisory, "GrpcService": map[string]any{"Target": map[string]any{"Service": map[string]any{"Name": "authz"}}}},
		}}}
		built, err := new(Builder).Build(snap)
		if got := plain(t, built.Of[Listener][public]); err == nil || strings.Contains(got, "tcp_proxy") != advisory {
			t.Errorf("FailureModeAllow %v: %v, %s", advisory, err, got)
		}
	}
}
