package endpoint

import (
	"cmp"
	"math"
	"net/netip"
	"slices"
	"strings"

	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// sortNear sorts items by the distance of their nodes from the source of a query, the
// nearest first. It does not sort if the source is in another datacenter or has no
// coordinate. Nodes without a coordinate come last. The slice must not belong to the state.
func sortNear[T any](env *Env, datacenter string, source *wire.QuerySource, items []T, nodeOf func(T) string) {
	if source.Node == "" || len(items) < 2 || source.Datacenter != "" && !strings.EqualFold(source.Datacenter, datacenter) {
		return
	}
	self := sourceNode(env, source)
	_, from := env.View.NodeCoordinates(nil, self)
	if len(from) == 0 {
		return
	}
	type located struct {
		item    T
		seconds float64 // from the source
	}
	sorted := make([]located, len(items))
	for i, item := range items {
		switch node := nodeOf(item); {
		case i > 0 && node == nodeOf(items[i-1]):
			sorted[i] = located{item, sorted[i-1].seconds}
		case identity.Equal(node, self):
			sorted[i] = located{item, -1} // first: by coordinates alone, another node can seem nearer
		default:
			_, to := env.View.NodeCoordinates(nil, node)
			sorted[i] = located{item, distance(from, to)}
		}
	}
	slices.SortStableFunc(sorted, func(a, b located) int { return cmp.Compare(a.seconds, b.seconds) })
	for i := range sorted {
		items[i] = sorted[i].item
	}
}

// nearIP can be named instead of a node. It stands for the node with the address of the source.
const nearIP = "_ip"

// sourceNode returns the name of the node that a query comes from, "" if it is unknown.
func sourceNode(env *Env, source *wire.QuerySource) string {
	if source.Node != nearIP {
		return source.Node
	}
	if addr, err := netip.ParseAddr(source.Ip); err == nil {
		if node := env.View.NodeByAddress(nil, addr); node != nil {
			return node.Node
		}
	}
	return ""
}

// distance returns the round-trip time between two nodes in seconds. a and b are their
// coordinates by network segment. The first segment, by name, that has both nodes counts. If
// there is none, the distance is infinite.
func distance(a, b wire.Coordinates) float64 {
	var from, to *wire.Coordinate
	for _, x := range a {
		for _, y := range b {
			if x.Segment == y.Segment && (from == nil || x.Segment < from.Segment) {
				from, to = x, y
			}
		}
	}
	if from == nil || !from.Coord.IsCompatibleWith(to.Coord) {
		return math.Inf(1)
	}
	return from.Coord.DistanceTo(to.Coord).Seconds()
}
