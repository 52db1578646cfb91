package ui

import (
	"cmp"
	"slices"
	"strings"

	"github.com/actor-consul/consul/actors/lib/rules/servicehealth"
	"github.com/actor-consul/consul/messages/telemetry"
	"github.com/actor-consul/consul/messages/wire"
)

// maxLinks is how many services a column of connections shows, apart from those with a fault, unless the user asks for all.
const maxLinks = 10

// maxStacked is how many services a column of connections shows in all.
const maxStacked = 50

// topologyView shows which services call a service, and which it calls.
type topologyView struct {
	Head     serviceHead
	Service  *meshHealth // nil: the service is not in the mesh
	Findings []finding
	Faults   []*meshFault
	Diagram  *diagram
	Many     bool // there are enough connections to offer a search
}

// topologyNote is a box that stands for services which a column does not show.
type topologyNote struct {
	More   more
	Hidden int    // services that the user may not see
	Text   string // shown if the column has no services
}

func topology(r *pageRequest) (any, error) {
	head, err := r.serviceHead()
	if err != nil {
		return nil, err
	}
	view := &topologyView{Head: head}
	m, err := r.mesh(true, "service", head.Name)
	if err != nil {
		return nil, err
	}
	s := m.byName[head.Name]
	if s == nil {
		return view, nil
	}
	view.Service, view.Faults = m.healthOf(s), m.faults(s)
	r.checkImports(m)
	view.Findings = append(m.outageFindings(s), r.proxyFindings(s.Name)...)
	callers, calls := m.callers[s.Name], m.calls(s)
	view.Many = max(len(callers), len(calls)) > maxLinks
	head.calls.markLinks(slices.Concat(callers, calls))

	d := newDiagram("Called by", "This service", "Calls")
	own := d.add(1, "", "own chosen "+classWithErrors(view.Service, head.errorStatus()), view.Service)
	side := func(column int, links []*link, note topologyNote) {
		if len(links)+note.Hidden > 0 {
			note.Text = ""
		}
		links, note.More = r.worstLinks(links)
		for _, l := range links {
			class := l.Other.class()
			if column != 0 { // errors are a fault of the callee
				class = classWithErrors(l.Other, l.Faults.errorStatus())
			}
			from, to := own, d.add(column, strings.Join([]string{l.OtherName(), l.Where(), l.Via}, " "), "link "+class, l)
			if column == 0 {
				from, to = to, from
			}
			d.connect(from, to, l.Class())
		}
		if note.More.Some() || note.Hidden > 0 || note.Text != "" {
			d.add(column, "+", "rest", note)
		}
	}
	side(0, callers, topologyNote{Hidden: s.HiddenCallers, Text: "No downstreams."})
	side(2, calls, topologyNote{Hidden: s.HiddenCalls, Text: "No upstreams."})
	view.Diagram = d.draw()
	return view, nil
}

// markLinks adds the faults to their connections.
func (all callFaults) markLinks(links []*link) {
	byPair := map[pairID]callFaults{}
	for _, f := range all {
		byPair[f.pairID] = append(byPair[f.pairID], f)
	}
	for _, l := range links {
		if !l.Query {
			l.Faults = byPair[pairID{telemetry.Service{Name: l.From.Name}, telemetry.Service{Name: l.To, Datacenter: l.Datacenter, Peer: l.Peer}}]
		}
	}
}

// errorStatus returns the status of the worst fault that is not a denial, or "" if there is none.
func (all callFaults) errorStatus() string {
	if i := slices.IndexFunc(all, func(f callFault) bool { return !f.denied }); i >= 0 {
		return all[i].Status
	}
	return ""
}

// errorStatus returns the status that failed calls give to the service. As on the map, it is critical only if their total is failing.
func (h serviceHead) errorStatus() string {
	status := slices.DeleteFunc(slices.Clone(h.calls), func(f callFault) bool { return f.Callee != telemetry.Service{Name: h.Name} }).errorStatus()
	if in := h.traffic.Inbound; status == wire.HealthCritical && in != nil && !h.traffic.Flow(in.Figures).Failing() {
		return wire.HealthWarning
	}
	return status
}

// classWithErrors returns the class of a service's box: its health, or the status of its failed calls if that is worse.
func classWithErrors(h *meshHealth, status string) string {
	if status != "" && servicehealth.Badness(status) < h.harm() {
		return "is-" + status
	}
	return h.class()
}

// worstLinks returns the connections that match the search, sorted and limited by cutWorst.
func (r *pageRequest) worstLinks(all []*link) ([]*link, more) {
	words := r.search()
	found := slices.DeleteFunc(slices.Clone(all), func(l *link) bool { return !words.matches(l.OtherName(), l.Via) })
	return cutWorst(r, found, (*link).otherHarm)
}

// cutWorst returns the entries to show, the worst first: those whose harm is critical or worse, and maxLinks of the others.
func cutWorst[T any](r *pageRequest, all []T, harm func(T) int) ([]T, more) {
	slices.SortStableFunc(all, func(a, b T) int { return cmp.Compare(harm(a), harm(b)) })
	bad, _ := slices.BinarySearchFunc(all, 1, func(entry T, limit int) int { return cmp.Compare(harm(entry), limit) })
	if most := min(bad+maxLinks, maxStacked); r.Param("all") == "" && len(all) > most+1 {
		return all[:most], more{most, len(all)}
	}
	return all, more{len(all), len(all)}
}

// otherHarm returns a connection's sort key. Denied connections come first, then connections that fail or whose other end is down.
func (l *link) otherHarm() int {
	if l.Denied() {
		return -1
	}
	if l.Outage != "" {
		return servicehealth.Badness(wire.HealthCritical)
	}
	if len(l.Faults) > 0 {
		return min(servicehealth.Badness(l.Faults[0].Status), l.Other.harm())
	}
	return l.Other.harm()
}

// OtherName returns the name of the other service.
func (l *link) OtherName() string {
	if l.Other != nil {
		return l.Other.Name
	}
	return l.To
}
