package ui

import (
	"cmp"
	"maps"
	"net/url"
	"slices"

	"github.com/actor-consul/consul/actors/lib/mesh"
	"github.com/actor-consul/consul/messages/wire"
)

// maxMatrix limits the rows and the columns of the intention matrix. If more are needed, the page defaults to the list.
const maxMatrix = 40

// matrix shows the intention decision for each source and destination. Only services named by an intention or a denied connection get a row
// or column. The wildcard row and column come first, and stand for all other services.
type matrix struct {
	Destinations []string
	Rows         []matrixRow
	Cut          bool   // some rows or columns are omitted
	Default      string // allow or deny
}

type matrixRow struct {
	Source wire.IntentionSource
	Cells  []matrixCell
}

type matrixCell struct {
	Destination string
	Action      string // allow, deny or some
	Own         bool   // an intention for exactly this row and column decides
	Use         intentionUse
}

var cellActions = map[mesh.Access]string{mesh.AccessAll: "allow", mesh.AccessNone: "deny", mesh.AccessSome: "some"}

// newMatrix returns the table for the services of some intentions. It is nil if it would be too large, unless the user insists.
func newMatrix(m *meshMap, all []*wire.Intention, about []intentionRow, insist bool) *matrix {
	sources, destinations := map[wire.IntentionSource]bool{}, map[string]bool{}
	t := &matrix{Default: m.DefaultAction()}
	add := func(source wire.IntentionSource, destination string) {
		if !sources[source] && len(sources) == maxMatrix || !destinations[destination] && len(destinations) == maxMatrix {
			t.Cut = true
			return
		}
		sources[source], destinations[destination] = true, true
	}
	if len(about) == len(all) { // without a search, also include the services of denied connections
		add(wire.IntentionSource{Name: wire.WildcardName}, wire.WildcardName)
		for _, f := range m.denials(nil) {
			add(wire.IntentionSource{Name: f.Denied.From.Name}, f.Denied.To)
		}
	}
	for _, i := range about {
		add(i.Source(), i.DestinationName)
	}
	if t.Cut && !insist {
		return nil
	}
	t.Destinations = slices.Sorted(maps.Keys(destinations)) // * comes before letters and digits
	rows := slices.SortedFunc(maps.Keys(sources), func(a, b wire.IntentionSource) int {
		return cmp.Or(cmp.Compare(a.Peer, b.Peer), cmp.Compare(a.Name, b.Name))
	})
	decisions := mesh.NewDecisions(all, !m.DefaultAllow)
	for _, source := range rows {
		row := matrixRow{Source: source}
		for _, destination := range t.Destinations {
			d := decisions.Decide(source, destination)
			c := matrixCell{Destination: destination, Action: cellActions[decisions.Access(source, destination)], Use: m.use(source, destination)}
			c.Own = d.By != nil && d.By.Source() == source && d.By.DestinationName == destination
			row.Cells = append(row.Cells, c)
		}
		t.Rows = append(t.Rows, row)
	}
	return t
}

// Class returns the cell's CSS classes.
func (c matrixCell) Class() string {
	class := c.Action
	if c.Own {
		class += " own"
	}
	switch {
	case c.Use == useCalled && c.Action == "deny":
		class += " blocked"
	case c.Use == useNone && c.Own && c.Action != "deny":
		class += " unused"
	}
	return class
}

// Words returns the text equivalent of the cell's styling.
func (c matrixCell) Words() string {
	words := map[string]string{"allow": "allowed", "deny": "denied", "some": "L7"}[c.Action]
	if !c.Own {
		words += " by a wildcard"
	}
	switch {
	case c.Use == useCalled && c.Action == "deny":
		words += ", but an upstream"
	case c.Use == useNone && c.Own && c.Action != "deny":
		words += ", not used"
	}
	return words
}

// MatrixQuery returns the start of a cell's query string, which preserves the current view and filter.
func (r *pageRequest) MatrixQuery() string {
	query := "?"
	for _, name := range []string{"view", "filter"} {
		if value := r.Param(name); value != "" {
			query += name + "=" + url.QueryEscape(value) + "&"
		}
	}
	return query
}
