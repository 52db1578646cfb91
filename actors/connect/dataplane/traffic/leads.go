package traffic

import (
	"slices"

	"github.com/actor-consul/consul/messages/wire"
)

// LeadsTo reports whether a new TCP connection can have a target as its Route.Target. Health and failover play no part.
func (u *Upstream) LeadsTo(target string) bool {
	if u.chain == nil {
		return target == ""
	}
	return u.chain.leadsTo(u.chain.StartNode, target, len(u.chain.Nodes))
}

// leadsTo searches from a node. depth bounds the search in an invalid chain that has a cycle.
func (c *chain) leadsTo(from, target string, depth int) bool {
	node := c.Nodes[from]
	switch {
	case node == nil || depth == 0:
		return false
	case node.Resolver != nil:
		return node.Resolver.Target == target
	case len(node.Splits) > 0:
		return slices.ContainsFunc(node.Splits, func(s *wire.DiscoverySplit) bool { return s.Weight > 0 && c.leadsTo(s.NextNode, target, depth-1) })
	}
	entry := c.matchRoute(node, &Request{Header: noHeaders{}}, 0)
	return entry != nil && c.leadsTo(entry.NextNode, target, depth-1)
}

// noHeaders stands for the headers of a TCP connection.
type noHeaders struct{}

// Values returns nil.
func (noHeaders) Values(string) []string { return nil }
