package state

import (
	"github.com/hashicorp/consul/api"
	"github.com/hashicorp/go-memdb"

	"github.com/actor-consul/consul/actors/lib/rules/servicehealth"
)

// byMinimum indexes only the service-defaults that declare min-instances, so that reading them costs nothing if there are none.
const byMinimum = "minimum"

func (r *configEntry) minimumKey() []string {
	if e, ok := r.ConfigEntry.(*api.ServiceConfigEntry); ok && servicehealth.DeclaresMinimum(e.Meta) {
		return []string{api.ServiceDefaults}
	}
	return nil
}

// EntriesWithMinimum returns the service-defaults that declare min-instances, sorted by name.
func (q *Queries) EntriesWithMinimum(ws memdb.WatchSet) (index uint64, entries []*api.ServiceConfigEntry) {
	ch, rows := scanWatch[configEntry](q.tx, tableConfigEntries, byMinimum, api.ServiceDefaults)
	watch(ws, ch)
	for row := range rows {
		entries = append(entries, row.ConfigEntry.(*api.ServiceConfigEntry))
	}
	return q.maxIndex(tableConfigEntries), entries
}
