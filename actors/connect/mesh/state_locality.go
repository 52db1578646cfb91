package mesh

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// preferredLocality returns the locality whose instances a proxy prefers for a target, or the zero value. A mesh gateway has no
// preference, because its callers are elsewhere.
func preferredLocality(snap *proxy.Snapshot, t *wire.DiscoveryTarget) wire.Locality {
	if p := t.PrioritizeByLocality; p == nil || p.Mode != wire.LocalityFailover || snap.Service.Kind == wire.ServiceKindMeshGateway {
		return wire.Locality{}
	}
	return wire.LocalityOf(snap.Node, snap.Service)
}

// orderFailover returns an upstream's chain with the failover targets in the order that their policies give them for this proxy.
// The shared chain is returned if that is the listed order.
func (res *watchResults) orderFailover(snap *proxy.Snapshot, u *proxy.Upstream) *proxy.Chain {
	var orders map[string][]string // by node name
	for name, node := range u.Chain.Nodes {
		if node.Resolver == nil || node.Resolver.Failover == nil {
			continue
		}
		f := node.Resolver.Failover
		if f.Policy == nil || f.Policy.Mode != wire.OrderByLocality {
			continue
		}
		if order := closestFirst(f, u.Targets, wire.LocalityOf(snap.Node, snap.Service)); !slices.Equal(order, f.Targets) {
			if orders == nil {
				orders = map[string][]string{}
			}
			orders[name] = order
		}
	}
	if orders == nil {
		return u.Chain
	}
	type inputs struct {
		chain  *proxy.Chain
		orders string
	}
	return cached(res, inputs{u.Chain, fmt.Sprintf("%q", orders)}, func() *proxy.Chain { return withFailover(u.Chain, orders) })
}

// closestFirst sorts failover targets by the position of their region in the policy, and then by distance. A target is as close
// as its closest instance, healthy or not, so that the order is stable during an outage.
func closestFirst(f *wire.DiscoveryFailover, targets map[string]*proxy.Target, from wire.Locality) []string {
	rankOf := func(l wire.Locality) int {
		position := slices.Index(f.Policy.Regions, l.Region)
		if position < 0 {
			position = len(f.Policy.Regions)
		}
		return position*int(wire.Distances) + int(from.DistanceTo(l))
	}
	ranks := map[string]int{}
	for _, id := range f.Targets {
		ranks[id] = rankOf(wire.Locality{})
		for l := range localitiesOf(targets[id]) {
			ranks[id] = min(ranks[id], rankOf(l))
		}
	}
	return slices.SortedStableFunc(slices.Values(f.Targets), func(a, b string) int { return cmp.Compare(ranks[a], ranks[b]) })
}

func localitiesOf(t *proxy.Target) map[wire.Locality]bool {
	if t == nil || t.Instances == nil {
		return nil
	}
	type key struct{}
	return proxy.Derive(&t.Instances.Derived, key{}, func() map[wire.Locality]bool {
		all := map[wire.Locality]bool{}
		for _, n := range t.Instances.Nodes {
			all[wire.LocalityOf(n.Node, n.Service)] = true
		}
		return all
	})
}

// withFailover returns a copy of a chain in which some resolver nodes have other failover targets.
func withFailover(shared *proxy.Chain, targets map[string][]string) *proxy.Chain {
	chain := *shared.DiscoveryChain
	chain.Nodes = maps.Clone(chain.Nodes)
	for name, order := range targets {
		node := *chain.Nodes[name]
		resolver, failover := *node.Resolver, *node.Resolver.Failover
		failover.Targets, resolver.Failover, node.Resolver = order, &failover, &resolver
		chain.Nodes[name] = &node
	}
	return &proxy.Chain{DiscoveryChain: &chain, Problems: shared.Problems}
}
