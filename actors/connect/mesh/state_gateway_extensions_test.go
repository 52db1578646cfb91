package mesh

import (
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

func TestGatewayRefusesOnlyItsOwnSidecarExtension(t *testing.T) {
	authz := api.EnvoyExtension{Name: api.BuiltinExtAuthzExtension, Required: true}
	for _, kind := range []wire.ServiceKind{wire.ServiceKindTerminatingGateway, wire.ServiceKindIngressGateway, wire.ServiceKindAPIGateway, wire.ServiceKindMeshGateway} {
		for own, reply := range map[bool]*wire.ConfigEntryResponse{false: {}, true: {Entry: &api.ServiceConfigEntry{EnvoyExtensions: []api.EnvoyExtension{authz}}}} {
			snap := &proxy.Snapshot{Node: &wire.Node{}, Service: &wire.NodeService{Kind: kind, Service: "gw"}}
			snap.Service.Proxy.EnvoyExtensions = []wire.EnvoyExtension{wire.EnvoyExtension(authz)}
			res := newWatchResults()
			if res.needed = map[dependency]struct{}{}; res.addGatewayExtensions(snap) {
				t.Errorf("%s starts before its service-defaults is known", kind)
			}
			res.results[ownEntryOf{api.ServiceDefaults, "gw"}] = watchResult{value: reply}
			if !res.addGatewayExtensions(snap) || (snap.BuiltIn().Inbound.Connections != nil) != own {
				t.Errorf("%s, in its own entry: %t: the problems are %v", kind, own, snap.BuiltIn().Problems)
			}
		}
	}
}
