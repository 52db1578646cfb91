package mesh

import (
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// resultsOf returns watchResults with the given results.
func resultsOf(results map[dependency]any) *watchResults {
	res := newWatchResults()
	for dep, value := range results {
		res.results[dep] = watchResult{value: value}
	}
	res.needed, res.cache = map[dependency]struct{}{}, map[any]any{}
	return res
}

func chainWith(targets ...*wire.DiscoveryTarget) *proxy.Chain {
	c := &proxy.Chain{DiscoveryChain: &wire.DiscoveryChain{Targets: map[string]*wire.DiscoveryTarget{}}}
	for _, t := range targets {
		c.Targets[t.ID] = t
	}
	return c
}

func servicesOf(names ...string) *wire.IndexedServiceList {
	list := &wire.IndexedServiceList{}
	for _, name := range names {
		list.Services = append(list.Services, wire.ServiceName{Name: name})
	}
	return list
}

func sidecarWith(upstreams ...wire.Upstream) *proxy.Snapshot {
	return &proxy.Snapshot{Datacenter: "dc1", Service: &wire.NodeService{Proxy: wire.ConnectProxyConfig{DestinationServiceName: "web", Upstreams: upstreams}}}
}

func idsOf(upstreams []*proxy.Upstream) string {
	var ids []string
	for _, u := range upstreams {
		ids = append(ids, u.ID)
	}
	slices.Sort(ids)
	return strings.Join(ids, " ")
}

func TestTargets(t *testing.T) {
	here, gateways, theirs := &proxy.Instances{}, &proxy.Instances{}, &proxy.Instances{}
	mode := func(m api.MeshGatewayMode) api.MeshGatewayConfig { return api.MeshGatewayConfig{Mode: m} }
	chain := chainWith(
		&wire.DiscoveryTarget{ID: "here", Service: "db", Datacenter: "dc1", MeshGateway: mode("local")}, &wire.DiscoveryTarget{ID: "direct", Service: "db", Datacenter: "dc2"},
		&wire.DiscoveryTarget{ID: "local", Service: "db", Datacenter: "dc2", MeshGateway: mode("local")}, &wire.DiscoveryTarget{ID: "remote", Service: "db", Datacenter: "dc2", MeshGateway: mode("remote")},
		&wire.DiscoveryTarget{ID: "peer", Service: "db", Peer: "p"},
	)
	res := resultsOf(map[dependency]any{
		chainOf{service: "db", in: "dc1"}: chain, instancesOf{service: "db", datacenter: "dc1"}: here, instancesOf{service: "db", datacenter: "dc2"}: theirs, gatewaysOf{"dc1"}: gateways,
	})
	found := res.registeredUpstreams(sidecarWith(wire.Upstream{DestinationName: "db", LocalBindPort: 1}))
	if len(found) != 1 {
		t.Fatalf("%d upstreams, want 1", len(found))
	}
	for id, want := range map[string]proxy.Target{
		"here": {Instances: here}, "direct": {Instances: theirs}, "local": {Instances: theirs, Gateways: gateways, LastResort: true},
		"remote": {Gateways: noInstances}, // not yet known: the proxy must not bypass them
		"peer":   {},                      // and not to a service of ours with the same name
	} {
		if got := found[0].Targets[id]; *got != want {
			t.Errorf("target %s: %+v, want %+v", id, *got, want)
		}
	}
}

func TestUpstreamIDs(t *testing.T) {
	for want, u := range map[string]wire.Upstream{
		"db": {DestinationName: "db"}, "db?dc=dc2": {DestinationName: "db", Datacenter: "dc2"}, "db?peer=p": {DestinationName: "db", DestinationPeer: "p"},
		"prepared_query:q": {DestinationName: "q", DestinationType: "prepared_query"},
	} {
		if got := upstreamID(&u); got != want {
			t.Errorf("upstreamID(%+v) = %s, want %s", u, got, want)
		}
	}
}

func TestImplicitUpstreams(t *testing.T) {
	gateway := &proxy.Instances{Nodes: wire.CheckServiceNodes{{Service: &wire.NodeService{Kind: wire.ServiceKindTerminatingGateway}}}}
	entry := func(e wire.ConfigEntry) *wire.ConfigEntryResponse { return &wire.ConfigEntryResponse{Entry: e} }
	res := resultsOf(map[dependency]any{
		allowedTo{service: "web"}:                                             servicesOf("bound", "cache", "db", "ext", "unknown"),
		allowedTo{service: "web", external: true}:                             servicesOf("ext", "gone"),
		chainOf{service: "cache", in: "dc1", protocol: "http"}:                chainWith(),
		chainOf{service: "db", in: "dc1", protocol: "grpc", gateway: "local"}: chainWith(),
		instancesOf{service: "ext", datacenter: "dc1"}:                        gateway, gatewaysTo{"ext"}: gateway,
		entryOf{api.ServiceDefaults, "ext"}: entry(&api.ServiceConfigEntry{Protocol: "TCP", Destination: &api.DestinationConfig{Port: 1}}),
	})
	snap := sidecarWith(
		wire.Upstream{DestinationName: "bound", LocalBindPort: 1}, // has its own listener
		wire.Upstream{DestinationName: "cache", Config: map[string]any{"protocol": "http"}, CentrallyConfigured: true},
		wire.Upstream{DestinationName: "*", Config: map[string]any{"protocol": "grpc"}, MeshGateway: wire.MeshGatewayConfig{Mode: "local"}, CentrallyConfigured: true},
	)
	found := res.implicitUpstreams(snap)
	if got := idsOf(found); got != "cache db ext" {
		t.Fatalf("implicit upstreams: %s", got)
	}
	for _, u := range found {
		if !u.Implicit || (u.Destination != nil) != (u.ID == "ext") {
			t.Errorf("%+v", u)
		}
		if u.ID == "ext" && (u.Destination.Protocol != "tcp" || u.Targets[""].Instances != gateway) {
			t.Errorf("destination %+v by way of %+v", u.Destination, u.Targets[""])
		}
	}
}

func TestTargetsLoseTheirDatacenterTogether(t *testing.T) {
	chain := chainWith(
		&wire.DiscoveryTarget{ID: "db", Service: "db", Datacenter: "dc2"}, &wire.DiscoveryTarget{ID: "standby", Service: "standby", Datacenter: "dc2"},
		&wire.DiscoveryTarget{ID: "far", Service: "db", Datacenter: "dc3"},
	)
	for name, tt := range map[string]struct {
		db   watchResult
		want bool
	}{
		"the datacenter is lost":    {watchResult{value: noInstances, lost: true}, true},
		"one watch never responded": {watchResult{err: errNoResponse, lost: true}, false},
	} {
		res := resultsOf(nil)
		res.results[instancesOf{service: "db", datacenter: "dc2"}] = tt.db
		if all := res.targets(sidecarWith(), chain); !all["db"].LastResort || all["standby"].LastResort != tt.want || all["far"].LastResort {
			t.Errorf("%s: the targets are %+v, %+v and %+v", name, all["db"], all["standby"], all["far"])
		}
	}
}
