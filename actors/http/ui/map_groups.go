package ui

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

const (
	minGroup     = 3  // services with a common prefix
	maxGroup     = 60 // a prefix with more services is divided
	maxPrefixes  = 40 // only the most common prefixes become groups
	maxUngrouped = 20 // services without a common prefix that keep their own box
)

// assignGroups groups the services by the first word of their name: "payments-api" is in "payments-*". If too many services remain, or
// a prefix is too common, they are divided in call order, which keeps a service together with its upstreams.
func (g mapGraph) assignGroups() {
	all, byPrefix := g.callOrder(), map[string][]*mapNode{}
	for _, n := range all {
		if end := strings.IndexAny(n.Name, "-_."); end > 0 {
			byPrefix[n.Name[:end+1]] = append(byPrefix[n.Name[:end+1]], n)
		}
	}
	prefixes := slices.SortedFunc(maps.Keys(byPrefix), func(a, b string) int {
		return cmp.Or(cmp.Compare(len(byPrefix[b]), len(byPrefix[a])), cmp.Compare(a, b))
	})
	for _, prefix := range prefixes[:min(len(prefixes), maxPrefixes)] {
		if members := byPrefix[prefix]; len(members) >= minGroup && len(members) <= maxGroup {
			for _, n := range members {
				n.group = prefix + "*"
			}
		}
	}
	rest := slices.DeleteFunc(all, func(n *mapNode) bool { return n.group != "" })
	if len(rest) <= maxUngrouped {
		return
	}
	for members := range slices.Chunk(rest, max(maxUngrouped, len(rest)/maxPrefixes)) {
		for _, n := range members {
			n.group = members[0].Name + " etc."
		}
	}
}

// callOrder returns the connected services depth first, starting from those that nothing calls.
func (g mapGraph) callOrder() (all []*mapNode) {
	seen := make(map[*mapNode]bool, len(g.nodes))
	var visit func(*mapNode)
	visit = func(n *mapNode) {
		if seen[n] {
			return
		}
		seen[n], all = true, append(all, n)
		for _, callee := range n.callees {
			visit(callee)
		}
	}
	for _, entriesOnly := range []bool{true, false} {
		for _, n := range g.nodes {
			if len(n.callees) > 0 && (len(n.callers) == 0 || !entriesOnly) {
				visit(n)
			}
		}
	}
	return all
}

// endsOf returns the nodes that the edges connect, sorted by name.
func endsOf(edges []*mapEdge) []*mapNode {
	ends := map[*mapNode]bool{}
	for _, e := range edges {
		ends[e.From], ends[e.To] = true, true
	}
	return slices.SortedFunc(maps.Keys(ends), compareNodes)
}

// collapse replaces services with their groups, except for the open ones, and merges the edges between the same two boxes.
func collapse(edges []*mapEdge, open func(*mapNode) bool) []*mapEdge {
	groups := map[string]*mapNode{}
	for _, n := range endsOf(edges) {
		if n.group == "" || open(n) {
			continue
		}
		if groups[n.group] == nil {
			groups[n.group] = &mapNode{Name: n.group}
		}
		groups[n.group].Members = append(groups[n.group].Members, n)
		groups[n.group].Load.add(load{hidden: n.Load.hidden})
	}
	boxOf := func(n *mapNode) *mapNode {
		if group := groups[n.group]; group != nil && len(group.Members) > 1 && !open(n) {
			return group
		}
		return n
	}
	merged := map[[2]*mapNode]*mapEdge{}
	for _, e := range edges {
		from, to := boxOf(e.From), boxOf(e.To)
		if sum := merged[[2]*mapNode{from, to}]; sum != nil {
			sum.merge(e)
		} else {
			first := *e
			if first.From, first.To = from, to; from != e.From || to != e.To {
				first.Note = e.From.Name + " → " + e.To.Name
			}
			merged[[2]*mapNode{from, to}] = &first
		}
	}
	edges = slices.SortedFunc(maps.Values(merged), compareEdges)
	addGroupLoads(edges)
	return edges
}

// addGroupLoads gives each group the traffic that it receives from outside or, if there is none, the traffic that it sends.
func addGroupLoads(merged []*mapEdge) {
	called, receives := map[*mapNode]bool{}, map[*mapNode]bool{}
	for _, e := range merged {
		if e.To.Members != nil && e.From != e.To {
			e.To.Load.add(e.Load)
			called[e.To], receives[e.To] = true, !e.To.Load.Total().Idle()
		}
	}
	for _, e := range merged {
		if e.From.Members != nil && (!called[e.From] || !receives[e.From] && !e.Load.Total().Idle()) {
			e.From.Load.add(e.Load)
		}
	}
}

func (e *mapEdge) merge(other *mapEdge) {
	*e = mapEdge{From: e.From, To: e.To, Load: e.Load, State: max(e.State, other.State), Count: e.Count + other.Count, Broken: e.Broken + other.Broken}
	e.Load.add(other.Load)
	if e.Note = count(e.Count, "connection"); e.Broken > 0 {
		e.Note = fmt.Sprintf("%d of %s", e.Broken, e.Note)
	}
}
