package envoy

import (
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

func inboundLua(script string, required bool) wire.EnvoyExtension {
	return wire.EnvoyExtension{Name: api.BuiltinLuaExtension, Required: required, Arguments: map[string]any{"Listener": "inbound", "Script": script}}
}

// fallbacksOf rejects a listener until it is withdrawn. It returns which of the marks each version contains.
func fallbacksOf(t *testing.T, b *Builder, snap *proxy.Snapshot, name string, marks ...string) string {
	t.Helper()
	var versions []string
	built, _ := b.Build(snap)
	for r := built.Of[Listener][name]; r != nil && len(versions) < 10; r = built.Of[Listener][name] {
		var found []string
		for _, mark := range marks {
			if strings.Contains(plain(t, r), mark) {
				found = append(found, mark)
			}
		}
		versions = append(versions, strings.Join(found, " "))
		if b.Rejected(Listener, name, "an older version", "other") || !b.Rejected(Listener, name, r.Version, "syntax error") {
			t.Fatalf("after %q, the wrong rejection counts", versions)
		}
		first, _ := b.Build(snap)
		var err error
		if built, err = b.Build(snap); err == nil || !strings.Contains(err.Error(), "syntax error") {
			t.Errorf("after %q, the problem is %v", versions, err)
		}
		if a, b := first.Of[Listener][name], built.Of[Listener][name]; a != nil && (b == nil || !sameVersion(a, b)) {
			t.Errorf("after %q, the fallback changes without a rejection", versions)
		}
	}
	if len(built.Pending) > 0 {
		t.Errorf("Envoy keeps the listeners %v", built.Pending)
	}
	return strings.Join(versions, ", ")
}

func TestRejectedPublicListener(t *testing.T) {
	authz := wire.EnvoyExtension{Name: api.BuiltinExtAuthzExtension, Arguments: map[string]any{
		"Config": map[string]any{"GrpcService": map[string]any{"Target": map[string]any{"URI": "127.0.0.1:1"}}},
	}}
	for want, extensions := range map[string][]wire.EnvoyExtension{
		"rbac, refusal":                                  {},
		"rbac needed, refusal":                           {inboundLua("needed", true)},
		"rbac typo, rbac ignored, refusal":               {inboundLua("typo", false)},
		"rbac typo needed, rbac needed ignored, refusal": {inboundLua("typo", false), inboundLua("needed", true)},
		"rbac typo ext_authz, rbac ext_authz ignored, rbac ignored, refusal": {inboundLua("typo", false), authz},
	} {
		b, snap := new(Builder), httpSidecar(upstreamTo("db", 9191))
		snap.Service.Proxy.EnvoyExtensions = extensions
		if got := fallbacksOf(t, b, snap, public, "rbac", "typo", "needed", "ext_authz", "ignored", "refusal"); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
		snap = httpSidecar(upstreamTo("db", 9191))
		snap.Service.Proxy.EnvoyExtensions = []wire.EnvoyExtension{inboundLua("corrected", true)}
		built, err := b.Build(snap)
		if err != nil || !strings.Contains(plain(t, built.Of[Listener][public]), "corrected") {
			t.Errorf("%s: the corrected listener is not sent: %v", want, err)
		}
		if b.Rejected(Listener, toDB, built.Of[Listener][toDB].Version, "syntax error") {
			t.Errorf("%s: an upstream's listener is replaced", want)
		}
	}
}

func TestRejectedListenerIsRetriedWithOtherClusters(t *testing.T) {
	b := new(Builder)
	fallbacksOf(t, b, httpSidecar(), public)
	if built, err := b.Build(httpSidecar(upstreamTo("db", 9191))); err != nil || built.Of[Listener][public] == nil {
		t.Errorf("the listener is not sent again: %v", err)
	}
}

func TestRejectedTerminatingListener(t *testing.T) {
	snap := gatewayOf(wire.ServiceKindTerminatingGateway, nil)
	snap.Inbound = []*proxy.Inbound{outsider("open", &wire.GatewayService{}, "http"), outsider("guarded", &wire.GatewayService{}, "http")}
	snap.Tokens = &proxy.JWTProviders{Providers: map[string]*api.JWTProviderConfigEntry{"idp": {Name: "idp", JSONWebKeySet: &api.JSONWebKeySet{Local: &api.LocalJWKS{Filename: "/missing"}}}}}
	snap.Inbound[1].Intentions.List = []*wire.Intention{{
		SourceName: "web", DestinationName: "guarded", Action: "allow", JWT: &api.IntentionJWTRequirement{Providers: []*api.IntentionJWTProvider{{Name: "idp"}}},
	}}
	built, _ := new(Builder).Build(snap)
	if len(built.Of[Listener]) != 1 {
		t.Fatalf("listeners: %v", built.Of[Listener])
	}
	for name := range built.Of[Listener] {
		const want = "upstream.open upstream.guarded, upstream.open refusal, refusal"
		if got := fallbacksOf(t, new(Builder), snap, name, "upstream.open", "upstream.guarded", "refusal"); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
