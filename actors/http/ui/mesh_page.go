package ui

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/actor-consul/consul/messages/wire"
)

const (
	// maxArrows is how many connections a map draws. A larger mesh shows those that are broken, or those of one service: hundreds of
	// lines would tell nothing.
	maxArrows = 36
	// maxRoomy is how many services a column may have for the map to show each as a card.
	maxRoomy = 9
	// maxStacked is how many services a column of the map shows, unless the user asks for all.
	maxStacked = 50
)

// mapView is the map of the mesh.
type mapView struct {
	*wire.MeshMap
	Findings    []finding
	Faults      []*meshFault
	Connections int
	Drawn       int      // connections
	Focus       *spot    // the service whose connections are drawn; nil: none is chosen
	Diagram     *diagram // nil: no service has a connection, or none matches the search
	Apart       []*spot  // without connections
	ApartMore   more
}

// spot is a service on the map.
type spot struct {
	Name        string
	Health      *meshHealth // nil: it is elsewhere
	Where       string      // the datacenter or peer, or the terminating gateway on the way
	Callers, To []*spot

	step int // the column
	rank int // 1: it has a connection with the chosen service; more: an arrow, and the worst one has most
	box  *box
}

// mapEdge is a connection on the map.
type mapEdge struct {
	*link
	from, to *spot
}

// meshPage shows what is broken in the mesh, and all its services by how far inside they are.
func meshPage(r *pageRequest) (any, error) {
	m, err := r.mesh()
	if err != nil {
		return nil, err
	}
	spots, edges := m.spots()
	view := &mapView{MeshMap: m.MeshMap, Connections: len(edges)}
	linked, apart := splitSpots(spots)
	columns := assignSteps(linked)
	words := r.search()
	missed := func(s *spot) bool { return !words.matches(s.Name) }
	if view.Focus = focusOf(r, spots, missed); view.Focus != nil {
		view.Faults = m.faults(view.Focus.Health.MeshService)
	} else {
		linked, apart = slices.DeleteFunc(linked, missed), slices.DeleteFunc(apart, missed)
		edges = slices.DeleteFunc(edges, func(e mapEdge) bool { return missed(e.from) || missed(e.to) })
		view.Faults, view.Findings = m.faults(nil), r.meshFindings()
	}
	view.Apart, view.ApartMore = cut(r, apart)
	if len(linked) > 0 {
		view.draw(linked, edges, columns, r.Param("all") != "")
	}
	return view, nil
}

// spots returns the services of the map, the worst first, and their connections. A terminating gateway is no stop on the way: the
// services behind it name it.
func (m *meshMap) spots() (all []*spot, edges []mapEdge) {
	known := make(map[[2]string]*spot, len(m.Services)) // by name and place
	for _, s := range m.Services {
		one := &spot{Name: s.Name, Health: m.healthOf(s)}
		if exit := m.exits[s.Name]; exit != "" {
			one.Where = "behind " + exit
		}
		known[[2]string{s.Name}], all = one, append(all, one)
	}
	for _, s := range m.Services {
		if s.Kind == wire.ServiceKindTerminatingGateway {
			continue
		}
		from := known[[2]string{s.Name}]
		for _, l := range m.calls(s) {
			id := [2]string{l.To, l.Where()}
			if known[id] == nil {
				known[id] = &spot{Name: l.To, Where: l.Where()}
				all = append(all, known[id])
			}
			to := known[id]
			if to != from && !slices.Contains(from.To, to) {
				from.To, to.Callers, edges = append(from.To, to), append(to.Callers, from), append(edges, mapEdge{l, from, to})
			}
		}
	}
	slices.SortStableFunc(all, func(a, b *spot) int { return cmp.Compare(a.Health.harm(), b.Health.harm()) })
	return all, edges
}

func splitSpots(all []*spot) (linked, apart []*spot) {
	for _, s := range all {
		if len(s.To)+len(s.Callers) > 0 {
			linked = append(linked, s)
		} else {
			apart = append(apart, s)
		}
	}
	return linked, apart
}

// focusOf returns the service that the user has clicked, or the one that the search names.
func focusOf(r *pageRequest, all []*spot, missed func(*spot) bool) *spot {
	name := cmp.Or(r.Param("service"), r.Param("filter"))
	if name == "" {
		return nil
	}
	found := slices.DeleteFunc(slices.Clone(all), func(s *spot) bool { return s.Health == nil || missed(s) })
	if i := slices.IndexFunc(found, func(s *spot) bool { return strings.EqualFold(s.Name, name) }); i >= 0 {
		return found[i]
	}
	if len(found) == 1 && r.Param("service") == "" {
		return found[0]
	}
	return nil
}

// draw makes the diagram.
func (v *mapView) draw(spots []*spot, edges []mapEdge, columns int, all bool) {
	steps := make([][]*spot, columns)
	for _, s := range spots {
		steps[s.step] = append(steps[s.step], s)
	}
	d := newDiagram(stepTitles[:columns]...)
	d.Dense = len(edges) > maxArrows || slices.ContainsFunc(steps, func(step []*spot) bool { return len(step) > maxRoomy })
	edges = v.chosen(edges)
	if v.Focus != nil {
		for _, s := range append(slices.Concat(v.Focus.To, v.Focus.Callers), v.Focus) {
			s.rank = 1
		}
	}
	for i, e := range edges {
		e.from.rank, e.to.rank = max(e.from.rank, 1+len(edges)-i), max(e.to.rank, 1+len(edges)-i)
	}
	for i, step := range steps {
		if d.Dense {
			d.Columns[i].Title += " · " + strconv.Itoa(len(step))
		}
		v.stack(d, i, step, all)
	}
	for _, e := range slices.Backward(edges) { // the worst on top
		d.connect(e.from.box, e.to.box, e.Class())
	}
	d.untangle(0)
	v.Diagram, v.Drawn = d.draw(), len(edges)
}

// chosen returns the connections to draw, the worst first.
func (v *mapView) chosen(edges []mapEdge) []mapEdge {
	switch {
	case v.Focus != nil:
		edges = slices.DeleteFunc(edges, func(e mapEdge) bool { return e.from != v.Focus && e.to != v.Focus })
	case len(edges) > maxArrows:
		edges = slices.DeleteFunc(edges, func(e mapEdge) bool { return !e.broken() })
	}
	slices.SortStableFunc(edges, func(a, b mapEdge) int { return cmp.Compare(a.harm(), b.harm()) })
	return edges[:min(len(edges), maxArrows)]
}

// stack fills a column. Services with an arrow are never left out.
func (v *mapView) stack(d *diagram, column int, step []*spot, all bool) {
	slices.SortStableFunc(step, func(a, b *spot) int { return cmp.Compare(b.rank, a.rank) })
	left := 0
	for i, s := range step {
		if i >= maxStacked && len(step) > maxStacked+1 && !all && s.rank <= 1 {
			left++
			continue
		}
		class := s.Health.class()
		switch {
		case s == v.Focus:
			class += " chosen"
		case s.rank == 0 && (d.Dense || v.Focus != nil):
			class += " faint"
		}
		s.box = d.add(column, s.Name+" "+s.Where, class, s)
	}
	if left > 0 {
		d.add(column, "+", "rest", more{len(step) - left, len(step)})
	}
}
