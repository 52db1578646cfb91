package state

import (
	"errors"
	"fmt"
	"strings"

	"github.com/hashicorp/go-memdb"

	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// The errors of prepared queries. Clients match their texts, which are Consul's.
var (
	// ErrMissingQueryID is returned when a query has no ID, or a lookup has neither an ID
	// nor a name.
	ErrMissingQueryID = errors.New("Missing Query ID")
	// ErrTemplateByID is returned when a template is executed by its ID. A template needs
	// the name in the request.
	ErrTemplateByID = errors.New("prepared query templates can only be resolved up by name, not by ID")
)

// preparedQuery is a row of the prepared-queries table. A template that cannot be parsed
// can only come from a snapshot of another program. It is kept, so that it is in our
// snapshots too.
type preparedQuery struct {
	*wire.PreparedQuery
	template    *template // nil if the query is not a template
	templateErr error     // why the template cannot be parsed
}

func preparedQueriesTable() tableSchema {
	template := func(r *preparedQuery) []string {
		if !r.IsTemplate() {
			return nil
		}
		return []string{r.Name}
	}
	return table(tablePreparedQueries,
		unique(byID, fold(func(r *preparedQuery) []string { return []string{r.ID} })),
		nonUnique(bySession, fold(func(r *preparedQuery) []string { return optional(r.Session) })),
		unique(byName, fold(func(r *preparedQuery) []string { return optional(r.Name) })),
		unique(byTemplate, open(fold(template))))
}

// PreparedQuerySet adds a query, or replaces the one with the same ID. Names are unique.
// A name must not be the ID of another query either, because queries can be looked up by
// both.
func (tx *Tx) PreparedQuerySet(q *wire.PreparedQuery) error {
	if q == nil || q.ID == "" {
		return ErrMissingQueryID
	}
	if err := tx.checkName("query name", q.Name); err != nil {
		return err
	}
	existing := first[preparedQuery](tx.tx, tablePreparedQueries, byID, q.ID)
	if err := tx.checkQueryName(q); err != nil {
		return err
	}
	if q.Session != "" && first[wire.Session](tx.tx, tableSessions, byID, q.Session) == nil {
		return fmt.Errorf("invalid session %#v", q.Session)
	}
	row := newPreparedQuery(q)
	if row.templateErr != nil {
		return fmt.Errorf("failed compiling template: %w", row.templateErr)
	}
	row.CreateIndex, row.ModifyIndex = tx.idx, tx.idx
	if existing != nil {
		row.CreateIndex = existing.CreateIndex
	}
	insert(tx.tx, tablePreparedQueries, row)
	tx.raiseIndexes(tablePreparedQueries)
	return nil
}

// newPreparedQuery returns the row for a copy of q.
func newPreparedQuery(q *wire.PreparedQuery) *preparedQuery {
	copied := *q
	row := &preparedQuery{PreparedQuery: &copied}
	if q.IsTemplate() {
		row.template, row.templateErr = newTemplate(&copied)
	}
	return row
}

func (tx *Tx) checkQueryName(q *wire.PreparedQuery) error {
	taken := func(index, key string) bool {
		other := first[preparedQuery](tx.tx, tablePreparedQueries, index, key)
		return other != nil && !identity.Equal(other.ID, q.ID)
	}
	switch {
	case q.Name == "" && q.IsTemplate() && taken(byTemplate, ""):
		return errors.New("a query template with an empty name already exists")
	case q.Name == "":
		return nil
	case taken(byName, q.Name):
		return fmt.Errorf("name '%s' aliases an existing query name", q.Name)
	case first[preparedQuery](tx.tx, tablePreparedQueries, byID, q.Name) != nil:
		return fmt.Errorf("name '%s' aliases an existing query ID", q.Name)
	default:
		return nil
	}
}

// PreparedQueryDelete deletes a query. It does nothing if there is no such query.
func (tx *Tx) PreparedQueryDelete(id string) {
	if row := first[preparedQuery](tx.tx, tablePreparedQueries, byID, id); row != nil {
		remove(tx.tx, tablePreparedQueries, row)
		tx.raiseIndexes(tablePreparedQueries)
	}
}

// deleteQueriesOf deletes the queries that are bound to a session.
func (tx *Tx) deleteQueriesOf(session string) {
	for _, row := range scanAll[preparedQuery](tx.tx, tablePreparedQueries, bySession, session) {
		tx.PreparedQueryDelete(row.ID)
	}
}

// PreparedQueryGet returns the query with that ID, or nil.
func (q *Queries) PreparedQueryGet(ws memdb.WatchSet, id string) (uint64, *wire.PreparedQuery) {
	ch, row := firstWatch[preparedQuery](q.tx, tablePreparedQueries, byID, id)
	watch(ws, ch)
	if row == nil {
		return q.maxIndex(tablePreparedQueries), nil
	}
	return row.ModifyIndex, row.PreparedQuery
}

// PreparedQueries returns all queries, sorted by ID.
func (q *Queries) PreparedQueries(ws memdb.WatchSet) (uint64, wire.PreparedQueries) {
	ch, all := scanWatch[preparedQuery](q.tx, tablePreparedQueries, byID+prefixOf)
	watch(ws, ch)
	var found wire.PreparedQueries
	for row := range all {
		found = append(found, row.PreparedQuery)
	}
	return q.maxIndex(tablePreparedQueries), found
}

// PreparedQueryResolve returns the query for an ID or a name, or nil. If no ID or name is
// equal, it renders the template whose name is the longest prefix of the given name.
// segment is the network segment of the agent that executes the query.
func (q *Queries) PreparedQueryResolve(idOrName, segment string) (*wire.PreparedQuery, error) {
	if idOrName == "" {
		return nil, ErrMissingQueryID
	}
	if strings.ContainsRune(idOrName, 0) {
		return nil, nil // names have no NUL
	}
	if row := first[preparedQuery](q.tx, tablePreparedQueries, byID, idOrName); row != nil {
		if row.IsTemplate() {
			return nil, ErrTemplateByID
		}
		return row.PreparedQuery, nil
	}
	row := first[preparedQuery](q.tx, tablePreparedQueries, byName, idOrName)
	if row == nil {
		row, _ = q.tx.Longest(tablePreparedQueries, byTemplate, idOrName).(*preparedQuery)
	}
	switch {
	case row == nil:
		return nil, nil
	case row.templateErr != nil:
		return nil, fmt.Errorf("invalid template %q: %w", row.Name, row.templateErr)
	case row.template != nil && !row.template.fits(idOrName, segment):
		return nil, fmt.Errorf("the name is too long for the template %q: %d bytes", row.Name, len(idOrName))
	case row.template != nil:
		return row.template.render(idOrName, segment), nil
	default:
		return row.PreparedQuery, nil
	}
}

func (tx *Tx) restorePreparedQuery(q *wire.PreparedQuery) error {
	if q.ID == "" {
		return ErrMissingQueryID
	}
	insert(tx.tx, tablePreparedQueries, newPreparedQuery(q))
	tx.raiseIndexesTo(q.ModifyIndex, tablePreparedQueries)
	return nil
}
