package envoy

import (
	"slices"
	"strings"
	"testing"

	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	"github.com/hashicorp/consul/api"
	"google.golang.org/protobuf/proto"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// drained returns how many filter chains with traffic Envoy drains in an update. It keeps an unchanged chain only if nothing outside the
// chains has changed.
func drained(t *testing.T, from, to *Resource) (count int) {
	t.Helper()
	before, after := new(listenerv3.Listener), new(listenerv3.Listener)
	if from.Body.UnmarshalTo(before) != nil || to.Body.UnmarshalTo(after) != nil {
		t.Fatal("a resource is not a listener")
	}
	old, current := chainsOf(before), chainsOf(after)
	before.FilterChains, before.DefaultFilterChain, after.FilterChains, after.DefaultFilterChain = nil, nil, nil, nil
	for _, chain := range old {
		kept := proto.Equal(before, after) && slices.ContainsFunc(current, func(other *listenerv3.FilterChain) bool { return proto.Equal(chain, other) })
		if !kept && len(chain.GetFilters()) > 0 {
			count++
		}
	}
	return count
}

func TestReasonsDrainNoOtherService(t *testing.T) {
	const shared = "default:10.0.0.5:8443"
	gateway := func(change func(billing *proxy.Inbound)) *proxy.Snapshot {
		snap := gatewayOf(wire.ServiceKindTerminatingGateway, nil)
		snap.Tokens.Providers = map[string]*api.JWTProviderConfigEntry{"idp": {Name: "idp", JSONWebKeySet: &api.JSONWebKeySet{Local: &api.LocalJWKS{Filename: "/typo"}}}}
		snap.Inbound = []*proxy.Inbound{outsider("billing", &wire.GatewayService{}, "http"), outsider("db", &wire.GatewayService{}, "tcp")}
		change(snap.Inbound[0])
		return snap
	}
	requiring := func(extension string) *proxy.Snapshot {
		return gateway(func(in *proxy.Inbound) {
			in.Behind.Settings.EnvoyExtensions = []api.EnvoyExtension{{Name: extension, Required: true}}
		})
	}
	healthy, withLua, withTypo := gateway(func(*proxy.Inbound) {}), httpSidecar(), httpSidecar()
	withLua.Service.Proxy.EnvoyExtensions = []wire.EnvoyExtension{inboundLua("needed", true)}
	withTypo.Service.Proxy.EnvoyExtensions = []wire.EnvoyExtension{inboundLua("needed", true), inboundLua("typo", false)}
	withJWT := gateway(func(in *proxy.Inbound) {
		in.Intentions.List = []*wire.Intention{{
			SourceName: "web", DestinationName: "billing", Action: "allow", JWT: &api.IntentionJWTRequirement{Providers: []*api.IntentionJWTProvider{{Name: "idp"}}},
		}}
	})
	for name, tt := range map[string]struct {
		healthy, broken *proxy.Snapshot
		listener, key   string
		drained         int
	}{
		"missing JWKS file":  {healthy, withJWT, shared, refusalKey, 1},
		"required extension": {healthy, requiring(api.BuiltinLuaExtension), shared, refusalKey, 1},
		"skipped extension":  {healthy, requiring(api.BuiltinPropertyOverrideExtension), shared, ignoredKey, 0},
		"rejected extension": {withLua, withTypo, public, ignoredKey, 0},
	} {
		b := new(Builder)
		built, _ := b.Build(tt.healthy)
		accepted, _ := settle(t, b, tt.broken, Listener, tt.listener)
		if !strings.Contains(accepted, tt.key) {
			t.Errorf("%s: no reason is recorded in %s", name, accepted)
		}
		good, bad := built.Of[Listener][tt.listener], b.offered.Of[Listener][tt.listener]
		if failure, repair := drained(t, good, bad), drained(t, bad, good); failure != tt.drained || repair != 0 {
			t.Errorf("%s: the failure drains %d chains and the repair %d, want %d and 0", name, failure, repair, tt.drained)
		}
	}
}
