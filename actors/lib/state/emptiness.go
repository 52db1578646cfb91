package state

import (
	"slices"

	"github.com/actor-consul/consul/messages/wire"
)

// For servers of Consul, an empty list in the place of none is a change. The functions below
// compare rows as they do, if the log is shared with them.

func (q *Queries) sameNode(a, b *wire.Node) bool {
	return sameNode(a, b) &&
		((a.TaggedAddresses == nil) == (b.TaggedAddresses == nil) && (a.Meta == nil) == (b.Meta == nil) ||
			!q.sharesLog())
}

func (q *Queries) sameService(a, b *wire.NodeService) bool {
	return sameService(a, b) &&
		((a.Tags == nil) == (b.Tags == nil) && (a.Meta == nil) == (b.Meta == nil) && (a.TaggedAddresses == nil) == (b.TaggedAddresses == nil) ||
			!q.sharesLog())
}

func (q *Queries) sameCheck(a, b *wire.HealthCheck) bool {
	x, y := &a.Definition, &b.Definition
	return sameCheck(a, b) &&
		((a.ServiceTags == nil) == (b.ServiceTags == nil) && (x.Header == nil) == (y.Header == nil) && (x.ScriptArgs == nil) == (y.ScriptArgs == nil) ||
			!q.sharesLog())
}

// HasServices reports whether the catalog has a service other than consul on a node.
func (v *View) HasServices(node string) bool {
	_, list := v.NodeServiceList(nil, node)
	return list != nil && slices.ContainsFunc(list.Services, func(s *wire.NodeService) bool { return s.Service != "consul" })
}
