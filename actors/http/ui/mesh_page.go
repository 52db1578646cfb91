package ui

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"

	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	// A map with more than maxBoxes services or maxLines connections shows groups. If there are still too many lines, it omits the healthy
	// ones that stand for the fewest connections.
	maxBoxes = 80
	maxLines = 160
	// maxAboveMap is how many problems precede the map. The others follow it, unless there is only one more.
	maxAboveMap = 3
)

// mapView is the map of the mesh.
type mapView struct {
	*wire.MeshMap
	Traffic     *trafficFigures
	Findings    []finding
	Faults      []*meshFault
	Connections int // in the whole mesh
	Broken      int
	Unchecked   int // connections whose callee is elsewhere, and has unknown health

	LaterFindings []finding // below the map
	LaterFaults   []*meshFault

	Focus       *mapNode // the service whose connections are shown
	Group       string   // the expanded group
	OnlyBroken  bool
	Grouped     bool
	Drawing     *mapDrawing // nil: no connection matches
	Omitted     int         // lines
	Rows        []*mapEdge  // the worst first
	RowsMore    more
	Apart       []*mapNode // services without connections
	ApartMore   more
	searchWords search
}

// meshPage shows what is broken in the mesh, and its connections with their traffic.
func meshPage(r *pageRequest) (any, error) {
	m, err := r.mesh(true)
	if err != nil {
		return nil, err
	}
	v := &mapView{MeshMap: m.MeshMap, Traffic: r.traffic("", currentWindow, false), Group: r.Param("group"), OnlyBroken: r.Param("show") == "broken"}
	faults := v.Traffic.faults(func() *trafficFigures { return r.failingTraffic(onsetWindow) })
	r.checkImports(m)
	g := m.graph(v.Traffic, faults[:faults.critical()])
	g.assignGroups()
	for _, e := range g.edges {
		v.Connections, v.Broken = v.Connections+1, v.Broken+e.Broken
		if e.call != nil && e.call.Where() != "" && (e.call.Peer == "" || m.outages == nil) {
			v.Unchecked++
		}
	}
	if v.Focus = focusOf(r, g.nodes); v.Focus != nil {
		v.Faults, v.Findings = m.faults(v.Focus.Health.MeshService), m.outageFindings(v.Focus.Health.MeshService)
	} else {
		v.Faults, v.Findings, v.searchWords = m.faults(nil), r.meshFindings(append(m.outageFindings(m.Services...), r.certificateFindings()...)...), r.search()
	}
	v.Findings = append(v.unexplainedFaults(g.edges).findings(), v.Findings...)
	edges := v.selectEdges(g.edges)
	v.Rows, v.RowsMore = cut(r, worstEdgesFirst(edges))
	v.draw(edges)
	v.splitProblems()
	v.Apart, v.ApartMore = cut(r, v.apart(g.nodes))
	return v, nil
}

// splitProblems moves the end of a long list of problems below the map.
func (v *mapView) splitProblems() {
	if v.Drawing == nil || len(v.Faults)+len(v.Findings) <= maxAboveMap+1 {
		return
	}
	n := min(len(v.Faults), maxAboveMap)
	v.Faults, v.LaterFaults = v.Faults[:n], v.Faults[n:]
	v.Findings, v.LaterFindings = v.Findings[:maxAboveMap-n], v.Findings[maxAboveMap-n:]
}

// Later returns the number of problems below the map.
func (v *mapView) Later() int { return len(v.LaterFaults) + len(v.LaterFindings) }

// unexplainedFaults returns the critical call faults that no service's health and no intention in v.Faults explains.
func (v *mapView) unexplainedFaults(edges []*mapEdge) (all callFaults) {
	for _, e := range edges {
		explained := e.To.Health.down() || e.call != nil && (e.call.Denied() || e.call.Outage != "")
		if e.fault != nil && !explained && (v.Focus == nil || v.Focus == e.From || v.Focus == e.To) {
			all = append(all, *e.fault)
		}
	}
	return all
}

// Period describes the period that the figures cover. It is shorter than a minute after a change of leader.
func (v *mapView) Period() string {
	if v.Traffic.Seconds < 50 {
		return fmt.Sprintf("%.0f s", v.Traffic.Seconds)
	}
	return "minute"
}

// focusOf returns the service that the user has clicked, or the one that the search names.
func focusOf(r *pageRequest, all []*mapNode) *mapNode {
	name, words := cmp.Or(r.Param("service"), r.Param("filter")), r.search()
	if name == "" {
		return nil
	}
	found := slices.DeleteFunc(slices.Clone(all), func(n *mapNode) bool { return n.Health == nil || !words.matches(n.Name) })
	if i := slices.IndexFunc(found, func(n *mapNode) bool { return identity.Equal(n.Name, name) }); i >= 0 {
		return found[i]
	}
	if len(found) == 1 && r.Param("service") == "" {
		return found[0]
	}
	return nil
}

// selectEdges returns the connections that the user asked for, merged by group if there are too many.
func (v *mapView) selectEdges(all []*mapEdge) []*mapEdge {
	focused := func(n *mapNode) bool { return v.Focus != nil && (n == v.Focus || n.Exit == v.Focus) }
	expanded := func(n *mapNode) bool { return v.Group != "" && n.group == v.Group }
	edges := slices.DeleteFunc(slices.Clone(all), func(e *mapEdge) bool {
		return v.Focus != nil && !focused(e.From) && !focused(e.To) ||
			v.Group != "" && !expanded(e.From) && !expanded(e.To) ||
			v.OnlyBroken && !e.State.Broken() ||
			!v.searchWords.matches(e.From.Name) && !v.searchWords.matches(e.To.Name)
	})
	if v.Grouped = len(edges) > maxLines || len(endsOf(edges)) > maxBoxes; v.Grouped {
		return collapse(edges, func(n *mapNode) bool { return n == v.Focus || expanded(n) })
	}
	return edges
}

// worstEdgesFirst sorts a copy of the edges. Healthy ones keep their order while their figures change.
func worstEdgesFirst(edges []*mapEdge) []*mapEdge {
	return slices.SortedStableFunc(slices.Values(edges), func(a, b *mapEdge) int {
		return cmp.Or(cmp.Compare(max(b.State, lineFlowing), max(a.State, lineFlowing)), cmp.Compare(b.Count, a.Count))
	})
}

// draw lays out the edges. Connections within a group have no line, unless nothing else would put the group on the map.
func (v *mapView) draw(edges []*mapEdge) {
	linked := map[*mapNode]bool{}
	for _, e := range edges {
		if e.From != e.To {
			linked[e.From], linked[e.To] = true, true
		}
	}
	edges = slices.DeleteFunc(worstEdgesFirst(edges), func(e *mapEdge) bool {
		return e.From == e.To && e.From.Members != nil && linked[e.From]
	})
	if v.Omitted = max(0, len(edges)-maxLines); len(edges) > 0 {
		v.Drawing = drawMap(slices.SortedFunc(slices.Values(edges[:len(edges)-v.Omitted]), compareEdges))
	}
}

// apart returns the services that match the search and have no connection, the worst first.
func (v *mapView) apart(all []*mapNode) []*mapNode {
	if v.Focus != nil || v.Group != "" || v.OnlyBroken {
		return nil
	}
	usedExits := map[*mapNode]bool{}
	for _, n := range all {
		usedExits[n.Exit] = usedExits[n.Exit] || len(n.callers) > 0
	}
	apart := slices.DeleteFunc(slices.Clone(all), func(n *mapNode) bool {
		return n.Health == nil || len(n.callers)+len(n.callees) > 0 || usedExits[n] || !v.searchWords.matches(n.Name)
	})
	slices.SortStableFunc(apart, func(a, b *mapNode) int { return cmp.Compare(a.Health.harm(), b.Health.harm()) })
	return apart
}

// Callers returns the number of services that call the node.
func (n *mapNode) Callers() int { return len(n.callers) }

// Callees returns the number of services that the node calls.
func (n *mapNode) Callees() int { return len(n.callees) }

// MapLink returns the URL that a box leads to: a group expands, and a service gets the focus. A remote service has no link.
func (r *pageRequest) MapLink(n *mapNode) string {
	switch {
	case n.Members != nil:
		return r.With("group", n.Name)
	case n.Health != nil:
		return r.Link("mesh") + "?service=" + url.QueryEscape(n.Name)
	default:
		return ""
	}
}
