package state

import (
	"iter"

	"github.com/actor-consul/consul/actors/lib/state/tables"
	"github.com/actor-consul/consul/messages/wire"
)

// contentTables lists the tables that clients fill. The other tables are small, derived from these, or expire by themselves.
var contentTables = [...]string{
	tableKVs, tableNodes, tableServices, tableChecks, tableSessions, tablePreparedQueries, tableConfigEntries, tableImported,
	tableACLTokens, tableACLPolicies, tableACLRoles, tableACLBindingRules, tableACLAuthMethods,
}

// Contents is an immutable version of the objects that clients have stored. The zero value is empty.
type Contents [len(contentTables)]tables.Rows

// Contents returns the stored objects.
func (v *View) Contents() (c Contents) {
	for i, table := range contentTables {
		c[i], _ = v.tx.Rows(table)
	}
	return c
}

// Diff yields the old and the new version of each object that differs in next. Either may be nil. Its cost depends on the number
// of differences, not on the size of the state.
func (c Contents) Diff(next Contents) iter.Seq2[any, any] {
	return func(yield func(before, after any) bool) {
		for i := range c {
			for e := range c[i].Diff(next[i]) {
				if !yield(objectOf(e.Old), objectOf(e.New)) {
					return
				}
			}
		}
	}
}

// objectOf returns a row in the type that requests use for it.
func objectOf(row any) any {
	switch r := row.(type) {
	case *nodeService:
		return r.Service
	case *configEntry:
		return r.ConfigEntry
	case *preparedQuery:
		return r.PreparedQuery
	}
	return row
}

// KeysWithPrefix yields the keys with a prefix, in order.
func (q *Queries) KeysWithPrefix(prefix string) iter.Seq[*wire.DirEntry] {
	return scan[wire.DirEntry](q.tx, tableKVs, byID+prefixOf, prefix)
}

// InstancesByService yields all service instances. The instances of one service are adjacent.
func (q *Queries) InstancesByService() iter.Seq[*wire.NodeService] {
	return func(yield func(*wire.NodeService) bool) {
		for row := range scan[nodeService](q.tx, tableServices, byService+prefixOf) {
			if !yield(row.Service) {
				return
			}
		}
	}
}

// InstanceChecks yields the checks of a service instance, without its node's checks.
func (q *Queries) InstanceChecks(node, serviceID string) iter.Seq[*wire.HealthCheck] {
	return scan[wire.HealthCheck](q.tx, tableChecks, byNodeService, node, serviceID)
}
