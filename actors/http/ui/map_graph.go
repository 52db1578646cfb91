package ui

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/actor-consul/consul/messages/telemetry"
	"github.com/actor-consul/consul/messages/wire"
)

// mapNode is a service on the map, or a group of services.
type mapNode struct {
	Name    string
	Where   string      // the datacenter or peer, or why the service is unknown; empty for a service of this mesh
	Health  *meshHealth // nil for a group, and for a service that is not in this mesh
	Exit    *mapNode    // the terminating gateway that it is behind
	Members []*mapNode  // only for a group
	Load    load        // the traffic that it receives; if it receives none, the traffic that it sends

	callers, callees []*mapNode
	errors           lineState // the worst state that errors give to one of its incoming connections
	group            string    // "" if it is in no group
}

// mapEdge is a connection between two services, or all connections between two boxes if one of them is a group.
type mapEdge struct {
	From, To *mapNode
	State    lineState
	Load     load
	Count    int               // connections
	Broken   int               // connections
	Latency  telemetry.Figures // only for a single connection, because percentiles cannot be added
	Note     string

	call  *link // nil: it was seen, but is not configured
	pair  *telemetry.Pair
	fault *callFault // the critical fault that the overview reports for it
}

// mapGraph contains the configured connections and the measured ones. Its order does not depend on health or traffic.
type mapGraph struct {
	nodes []*mapNode
	edges []*mapEdge
}

// graphBuilder finds nodes by name and location, and edges by their ends.
type graphBuilder struct {
	nodes map[[2]string]*mapNode
	edges map[[2]*mapNode]*mapEdge
}

// graph joins the mesh's configuration with its traffic. Connections lead directly to the services behind a terminating gateway.
func (m *meshMap) graph(traffic *trafficFigures, critical callFaults) mapGraph {
	b := graphBuilder{map[[2]string]*mapNode{}, map[[2]*mapNode]*mapEdge{}}
	for _, s := range m.Services {
		b.node(s.Name, "").Health = m.healthOf(s)
	}
	for _, s := range m.Services {
		from := b.node(s.Name, "")
		for _, l := range m.calls(s) {
			if to := b.node(l.To, l.Where()); from.isExit() {
				to.Exit = from
			} else if e := b.edge(from, to); e.call == nil || l.Denied() {
				e.call = l
			}
		}
	}
	for i := range traffic.Pairs {
		p := &traffic.Pairs[i]
		if from := b.measured(p.Caller); !from.isExit() {
			b.edge(from, b.measured(p.Callee)).pair = p
		}
	}
	for i, f := range critical {
		if e := b.edges[[2]*mapNode{b.measured(f.Caller), b.measured(f.Callee)}]; e != nil && e.fault == nil {
			e.fault = &critical[i]
		}
	}
	g := mapGraph{slices.SortedFunc(maps.Values(b.nodes), compareNodes), slices.SortedFunc(maps.Values(b.edges), compareEdges)}
	receives := map[*mapNode]bool{}
	for _, e := range g.edges {
		e.evaluate(traffic)
		e.From.callees, e.To.callers = append(e.From.callees, e.To), append(e.To.callers, e.From)
		e.To.count(e)
		receives[e.To] = !e.To.Load.Total().Idle()
	}
	for _, e := range g.edges {
		if len(e.From.callers) == 0 || !receives[e.From] && !e.Load.Total().Idle() {
			e.From.count(e)
		}
	}
	for service := range traffic.Hidden {
		if n := b.nodes[[2]string{service, ""}]; n != nil {
			n.Load.hidden = true
		}
	}
	return g
}

func (b graphBuilder) node(name, where string) *mapNode {
	id := [2]string{name, where}
	if b.nodes[id] == nil {
		b.nodes[id] = &mapNode{Name: name, Where: where}
	}
	return b.nodes[id]
}

// measured returns the node for one end of a measured connection.
func (b graphBuilder) measured(s telemetry.Service) *mapNode {
	where := (&link{MeshCall: &wire.MeshCall{Datacenter: s.Datacenter, Peer: s.Peer}}).Where()
	switch {
	case s.Name == "":
		return b.node("unknown", "without a certificate")
	case where == "" && b.nodes[[2]string{s.Name}] == nil:
		return b.node(s.Name, "not in the mesh")
	default:
		return b.node(s.Name, where)
	}
}

func (b graphBuilder) edge(from, to *mapNode) *mapEdge {
	id := [2]*mapNode{from, to}
	if b.edges[id] == nil {
		b.edges[id] = &mapEdge{From: from, To: to, Count: 1}
	}
	return b.edges[id]
}

func compareNodes(a, b *mapNode) int {
	return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.Where, b.Where), cmp.Compare(len(a.Members), len(b.Members)))
}

func compareEdges(a, b *mapEdge) int {
	return cmp.Or(compareNodes(a.From, b.From), compareNodes(a.To, b.To))
}

func (n *mapNode) isExit() bool {
	return n.Health != nil && n.Health.Kind == wire.ServiceKindTerminatingGateway
}

// Key identifies the node on its page.
func (n *mapNode) Key() string {
	if n.Members != nil {
		return "group/" + n.Name
	}
	return n.Name + "/" + n.Where
}

// Key identifies the edge on its page.
func (e *mapEdge) Key() string { return e.From.Key() + " " + e.To.Key() }
