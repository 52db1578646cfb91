package proxy

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/actor-consul/consul/messages/wire"
)

// closedServices lists the services that a route must not reach.
type closedServices struct {
	names []string // added in sorted order
	why   error    // the reason for the first one
}

func (c *closedServices) add(service string, why error) {
	c.names, c.why = append(c.names, service), cmp.Or(c.why, why)
}

func (c *closedServices) has(service string) bool {
	_, found := slices.BinarySearch(c.names, service)
	return found
}

// narrowedNode is a copy of a splitter or resolver without closed services.
type narrowedNode struct {
	node     *wire.DiscoveryNode // nil if no destination remains
	position int                 // see VirtualHost.Narrowed
	failing  bool                // requests fail that an omitted failover target could serve
}

// narrow returns the name of a node that replaces one of an upstream's, and leads to no closed service. It is "" if there is none.
func (b *apiBuilder) narrow(u *Upstream, name string, closed closedServices) string {
	omitted := slices.DeleteFunc(slices.Clone(u.Chain.servicesFrom(name)), func(s string) bool { return !closed.has(s) })
	if len(omitted) == 0 {
		return name
	}
	key := fmt.Sprintf("%q of %q without %q", name, u.ID, omitted)
	switch _, known := b.narrowed[key]; {
	case known:
	case u.Chain.Nodes[name].Resolver != nil:
		b.narrowed[key] = narrowResolver(u, *u.Chain.Nodes[name], closed)
	default:
		b.narrowed[key] = b.narrowSplitter(u, *u.Chain.Nodes[name], closed)
	}
	if b.narrowed[key].node == nil {
		return ""
	}
	return key
}

// narrowSplitter divides the closed services' share among the other splits.
func (b *apiBuilder) narrowSplitter(u *Upstream, node wire.DiscoveryNode, closed closedServices) (n narrowedNode) {
	var kept []*wire.DiscoverySplit
	var total float32
	for _, original := range node.Splits {
		s := *original
		s.NextNode = b.narrow(u, s.NextNode, closed)
		if s.NextNode != "" && s.Weight > 0 {
			kept, total = append(kept, &s), total+s.Weight
			n.node, n.failing = &node, n.failing || b.narrowed[s.NextNode].failing
		}
	}
	for _, s := range kept {
		s.Weight *= 100 / total
	}
	node.Splits = kept
	return n
}

// narrowResolver omits the closed failover targets.
func narrowResolver(u *Upstream, node wire.DiscoveryNode, closed closedServices) narrowedNode {
	isClosed := func(id string) bool { return u.Chain.Targets[id] == nil || closed.has(u.Chain.Targets[id].Service) }
	resolver := *node.Resolver
	if isClosed(resolver.Target) {
		return narrowedNode{}
	}
	all := append([]string{resolver.Target}, resolver.Failover.Targets...)
	resolver.Failover = &wire.DiscoveryFailover{Targets: slices.DeleteFunc(slices.Clone(all[1:]), isClosed)}
	node.Resolver = &resolver
	for _, lastResort := range []bool{false, true} {
		for i, id := range all {
			if !isClosed(id) && u.isHealthy(id) && u.Targets[id].LastResort == lastResort {
				return narrowedNode{node: &node, position: i}
			}
		}
	}
	return narrowedNode{node: &node, failing: slices.ContainsFunc(all, u.isHealthy)}
}

// isHealthy reports whether a chain's target is known to have a healthy instance.
func (u *Upstream) isHealthy(id string) bool {
	t, to := u.Targets[id], u.Chain.Targets[id]
	return t != nil && to != nil && t.Instances != nil && t.Instances.AnyHealthy(to.Subset.OnlyPassing)
}
