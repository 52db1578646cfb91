package endpoint

import (
	"math"
	"net/netip"
	"slices"
	"strings"

	"github.com/hashicorp/serf/coordinate"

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
	from := coordinatesOf(env, self)
	if len(from) == 0 {
		return
	}
	type located struct {
		item    T
		seconds float64 // from the source
	}
	byNode := map[string]float64{}
	sorted := make([]located, len(items))
	for i, item := range items {
		node := nodeOf(item)
		seconds, ok := byNode[node]
		switch {
		case ok:
		case identity.Equal(node, self):
			seconds = -1 // first: by coordinates alone, another node can seem nearer
		default:
			seconds = distance(from, coordinatesOf(env, node))
		}
		byNode[node] = seconds
		sorted[i] = located{item, seconds}
	}
	slices.SortStableFunc(sorted, func(a, b located) int {
		switch {
		case a.seconds < b.seconds:
			return -1
		case a.seconds > b.seconds:
			return 1
		default:
			return 0
		}
	})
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

func coordinatesOf(env *Env, node string) map[string]*coordinate.Coordinate {
	_, coords := env.View.NodeCoordinates(nil, node)
	bySegment := make(map[string]*coordinate.Coordinate, len(coords))
	for _, c := range coords {
		bySegment[c.Segment] = c.Coord
	}
	return bySegment
}

// distance returns the round-trip time between two nodes in seconds. a and b are their
// coordinates by network segment. The first segment, by name, that has both nodes counts. If
// there is none, the distance is infinite.
func distance(a, b map[string]*coordinate.Coordinate) float64 {
	segment, found := "", false
	for s := range a {
		if b[s] != nil && (!found || s < segment) {
			segment, found = s, true
		}
	}
	if !found || !a[segment].IsCompatibleWith(b[segment]) {
		return math.Inf(1)
	}
	return a[segment].DistanceTo(b[segment]).Seconds()
}
