package mesh

import (
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

func TestFailoverOrder(t *testing.T) {
	listed := []string{"unknown", "us/a", "asia/a", "eu/b", "eu/a"}
	targets := map[string]*proxy.Target{"unknown": {}}
	for _, id := range listed[1:] {
		region, zone, _ := strings.Cut(id, "/")
		targets[id] = &proxy.Target{Instances: &proxy.Instances{Nodes: wire.CheckServiceNodes{{Node: &wire.Node{Locality: &wire.Locality{Region: region, Zone: zone}}}}}}
	}
	snap := &proxy.Snapshot{Service: &wire.NodeService{Locality: &wire.Locality{Region: "eu", Zone: "a"}}}
	for want, policy := range map[string]api.ServiceResolverFailoverPolicy{
		"unknown us/a asia/a eu/b eu/a": {Mode: "sequential"},
		"eu/a eu/b unknown us/a asia/a": {Mode: wire.OrderByLocality},
		"asia/a us/a eu/a eu/b unknown": {Mode: wire.OrderByLocality, Regions: []string{"asia", "us"}},
	} {
		shared := &wire.DiscoveryFailover{Targets: slices.Clone(listed), Policy: &policy}
		chain := &proxy.Chain{DiscoveryChain: &wire.DiscoveryChain{Nodes: map[string]*wire.DiscoveryNode{"n": {Resolver: &wire.DiscoveryResolver{Failover: shared}}}}}
		got := (&watchResults{cache: map[any]any{}}).orderFailover(snap, &proxy.Upstream{Chain: chain, Targets: targets})
		if order := strings.Join(got.Nodes["n"].Resolver.Failover.Targets, " "); order != want {
			t.Errorf("%+v: got %s, want %s", policy, order, want)
		}
		if !slices.Equal(chain.Nodes["n"].Resolver.Failover.Targets, listed) {
			t.Errorf("%+v: the shared chain has changed", policy)
		}
	}
}
