package traffic

import (
	"slices"

	"github.com/actor-consul/consul/messages/wire"
)

// TargetName identifies a target across plans. Its ID does not: a named port's changes when the port becomes the default.
type TargetName struct{ service, subset, datacenter, peer string }

// NameOf returns the name of the target with an ID.
func (u *Upstream) NameOf(id string) TargetName { return u.chain.nameOf(id) }

func (c *chain) nameOf(id string) TargetName {
	if c == nil || c.Targets[id] == nil {
		return TargetName{}
	}
	to := c.Targets[id]
	return TargetName{to.Service, to.ServiceSubset, to.Datacenter, to.Peer}
}

// LeadsTo reports whether a new TCP connection can have a target as its Route.Target. Health and failover play no part.
func (u *Upstream) LeadsTo(target TargetName) bool {
	if u.chain == nil {
		return target == TargetName{}
	}
	return u.chain.leadsTo(u.chain.StartNode, target, len(u.chain.Nodes))
}

// leadsTo searches from a node. depth bounds the search in an invalid chain that has a cycle.
func (c *chain) leadsTo(from string, target TargetName, depth int) bool {
	node := c.Nodes[from]
	switch {
	case node == nil || depth == 0:
		return false
	case node.Resolver != nil:
		return c.nameOf(node.Resolver.Target) == target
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
