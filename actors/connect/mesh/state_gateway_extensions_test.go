package mesh

import (
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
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

// An HttpService check cannot be made for a TCP service or at a terminating gateway. Only one in proxy-defaults, or an advisory one, is skipped.
func TestOwnCheckThatCannotBeMadeDenies(t *testing.T) {
	type args = map[string]any
	for _, c := range []struct{ own, advisory, refused bool }{{true, false, true}, {true, true, false}, {false, false, false}} {
		all := []api.EnvoyExtension{{Name: api.BuiltinExtAuthzExtension, Arguments: args{
			"Config": args{"FailureModeAllow": c.advisory, "HttpService": args{"Target": args{"URI": "127.0.0.1:1"}}},
		}}}
		reply := &wire.ConfigEntryResponse{}
		if c.own {
			reply.Entry = &api.ServiceConfigEntry{EnvoyExtensions: all}
		}
		for _, kind := range []wire.ServiceKind{wire.ServiceKindConnectProxy, wire.ServiceKindTerminatingGateway} {
			in := &proxy.Inbound{Service: "db", Leaf: &wire.IssuedCert{}, Intentions: &proxy.Intentions{}}
			snap := &proxy.Snapshot{Node: &wire.Node{}, Service: &wire.NodeService{Kind: kind}, Inbound: []*proxy.Inbound{in}}
			if kind == wire.ServiceKindConnectProxy {
				snap.Service.Proxy.DestinationServiceName, snap.Service.Proxy.EnvoyExtensions = "db", []wire.EnvoyExtension{wire.EnvoyExtension(all[0])}
			} else {
				in.Behind = &proxy.LinkedService{Settings: &wire.ServiceConfigResponse{EnvoyExtensions: all}}
			}
			res := newWatchResults()
			if res.needed = map[dependency]struct{}{}; res.addServiceExtensions(snap) {
				t.Errorf("%s starts before the service-defaults is known", kind)
			}
			res.results[ownEntryOf{api.ServiceDefaults, "db"}] = watchResult{value: reply}
			if !res.addServiceExtensions(snap) || (snap.RefusesLinked(in) != nil || snap.BuiltIn().Inbound.Connections != nil) != c.refused {
				t.Errorf("%s, %+v: the problems are %v", kind, c, snap.BuiltIn().Problems)
			}
		}
	}
}
