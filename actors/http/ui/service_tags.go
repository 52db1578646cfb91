package ui

import (
	"maps"
	"slices"

	"github.com/actor-consul/consul/actors/lib/rules/servicehealth"
)

// serviceTagsView lists a service's tags and metadata.
type serviceTagsView struct {
	Head serviceHead
	List []traitRow
	More more
}

// traitRow is a tag or a value of metadata, with the health of the instances that have it.
type traitRow struct {
	trait
	Share share
}

// serviceTags shows the health of a service's instances by tag and by metadata value.
func serviceTags(r *pageRequest) (any, error) {
	head, err := r.registeredService()
	if err != nil {
		return nil, err
	}
	shares := map[trait]share{}
	for _, n := range head.Instances {
		state := servicehealth.StateOf(n.Checks)
		for _, t := range traitsOf(n) {
			s := shares[t]
			s.Add(state)
			shares[t] = s
		}
	}
	var rows []traitRow
	words := r.search()
	for _, t := range slices.SortedFunc(maps.Keys(shares), trait.compare) {
		if t.Kind != "node" && words.matches(t.Text) {
			rows = append(rows, traitRow{t, shares[t]})
		}
	}
	view := serviceTagsView{Head: head}
	view.List, view.More = cut(r, rows)
	return view, nil
}
