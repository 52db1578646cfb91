package envoy

import (
	"errors"
	"maps"
	"strings"
	"testing"

	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/connect/dataplane/traffic"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

func TestExtensionBehindTerminatingGatewayIsReported(t *testing.T) {
	snap := gatewayOf(wire.ServiceKindTerminatingGateway, nil)
	snap.Inbound = []*proxy.Inbound{outsider("ext", &wire.GatewayService{}, "http")}
	snap.Inbound[0].Behind.Settings.EnvoyExtensions = []api.EnvoyExtension{
		{Name: api.BuiltinPropertyOverrideExtension, Required: true},
		{Name: api.BuiltinLuaExtension, Required: true, Arguments: map[string]any{"ProxyType": "api-gateway", "Listener": "inbound"}},
		{Name: api.BuiltinExtAuthzExtension},
		{Name: api.BuiltinOTELAccessLoggingExtension, Required: true},
		{Name: api.BuiltinLuaExtension, Arguments: map[string]any{"Listener": "inbound"}},
		{Name: api.BuiltinLuaExtension, Required: true, Arguments: map[string]any{"Listener": "outbound"}},
	}
	built, err := new(Builder).Build(snap)
	builtIn := snap.BuiltIn()
	for _, err := range []error{err, errors.Join(builtIn.Problems...)} {
		if err == nil || strings.Contains(err.Error(), "\n") || !strings.Contains(err.Error(), `builtin/property-override of the service "ext" has no effect`) {
			t.Errorf("the problem is %v", err)
		}
	}
	if built.Partial || len(built.Of[Listener]) != 1 || builtIn.Inbound.Connections != nil {
		t.Errorf("traffic is affected: %+v, %v", built, builtIn.Inbound.Connections)
	}
	for _, l := range built.Of[Listener] {
		if got := plain(t, l); !strings.Contains(got, "consul.ignored") || !strings.Contains(got, "upstream.ext") {
			t.Errorf("the listener is %s", got)
		}
	}
}

func TestTerminatingGatewayRefusesServiceThatRequiresAGuard(t *testing.T) {
	for _, name := range []string{api.BuiltinExtAuthzExtension, api.BuiltinLuaExtension, api.BuiltinWasmExtension, api.BuiltinExtProcExtension} {
		t.Run(name, func(t *testing.T) { testRefusesGuardedService(t, name) })
	}
}

func testRefusesGuardedService(t *testing.T, extension string) {
	snap := gatewayOf(wire.ServiceKindTerminatingGateway, nil)
	snap.Inbound = []*proxy.Inbound{outsider("guarded", &wire.GatewayService{}, "http"), outsider("open", &wire.GatewayService{}, "http")}
	snap.Inbound[0].Behind.Settings.EnvoyExtensions = []api.EnvoyExtension{{Name: extension, Required: true}}
	built, err := new(Builder).Build(snap)
	plan := traffic.New(snap, nil)
	for _, err := range []error{err, errors.Join(plan.Problems...)} {
		if err == nil || !strings.Contains(err.Error(), `"guarded"`+proxy.RefusalMark) {
			t.Errorf("the problem is %v", err)
		}
	}
	forwarded := map[string]bool{}
	for _, resource := range built.Of[Listener] {
		l := new(listenerv3.Listener)
		if err := resource.Body.UnmarshalTo(l); err != nil {
			t.Fatal(err)
		}
		for _, chain := range l.GetFilterChains() {
			for _, sni := range chain.GetFilterChainMatch().GetServerNames() {
				service, _, _ := strings.Cut(sni, ".")
				forwarded[service] = len(chain.GetFilters()) > 0
				if builtIn := plan.Listeners["exits"].Match(sni).Linked != nil; builtIn != forwarded[service] {
					t.Errorf("%s: the built-in proxy forwards: %t, Envoy: %t", service, builtIn, forwarded[service])
				}
			}
		}
	}
	if want := map[string]bool{"guarded": false, "open": true}; !maps.Equal(forwarded, want) {
		t.Errorf("the filter chains forward %v, want %v", forwarded, want)
	}
}

func TestBuiltInProxyEnforcesExtensionWithVersionConstraint(t *testing.T) {
	snap := gatewayOf(wire.ServiceKindConnectProxy, nil)
	snap.Service.Proxy.EnvoyExtensions = []wire.EnvoyExtension{{
		Name: api.BuiltinExtAuthzExtension, Required: true, EnvoyVersion: ">= 1.30",
		Arguments: map[string]any{"Config": map[string]any{"GrpcService": map[string]any{"Target": map[string]any{"URI": "127.0.0.1:9000"}}}},
	}}
	if got := snap.BuiltIn().Inbound; len(got.Authz) != 1 {
		t.Errorf("the inbound checks are %+v", got)
	}
}

func TestBuiltInSidecarReportsInvalidSettings(t *testing.T) {
	snap := gatewayOf(wire.ServiceKindConnectProxy, nil)
	snap.Service.Proxy.Config = map[string]any{"max_request_headers_kb": "abc"}
	if got := snap.BuiltIn().Problems; len(got) != 1 || !strings.Contains(got[0].Error(), "MaxRequestHeadersKB") {
		t.Errorf("the problems are %v", got)
	}
}

func TestGatewayReportsItsOwnSidecarExtension(t *testing.T) {
	for _, required := range []bool{false, true} {
		snap := gatewayOf(wire.ServiceKindTerminatingGateway, nil)
		snap.Inbound = []*proxy.Inbound{outsider("ext", &wire.GatewayService{}, "http")}
		snap.GatewayExtensions = []wire.EnvoyExtension{{Name: api.BuiltinExtAuthzExtension, Required: required}}
		built, err := new(Builder).Build(snap)
		if err == nil || !strings.Contains(err.Error(), "no effect on this terminating-gateway") || len(built.Of[Listener]) != 1 {
			t.Fatalf("Required = %t: %d listeners, and the problem is %v", required, len(built.Of[Listener]), err)
		}
		for _, l := range built.Of[Listener] {
			if got := plain(t, l); strings.Contains(got, "upstream.ext") == required {
				t.Errorf("Required = %t: the listener is %s", required, got)
			}
		}
	}
}

func TestTerminatingGatewayForwardsNothingBySNI(t *testing.T) {
	built, err := new(Builder).Build(gatewayOf(wire.ServiceKindTerminatingGateway, nil))
	if err != nil || len(built.Of[Listener]) == 0 {
		t.Fatalf("the listeners are %v: %v", built.Of[Listener], err)
	}
	for _, l := range built.Of[Listener] {
		if got := plain(t, l); strings.Contains(got, "sni_cluster") {
			t.Errorf("a connection could reach the next linked service before its intentions apply: %s", got)
		}
	}
}
