package state

import (
	"github.com/hashicorp/go-memdb"

	"github.com/actor-consul/consul/messages/wire"
)

// countProxies updates the number of proxies and gateways after one instance has replaced another. Either may be nil.
func (tx *Tx) countProxies(before, after *nodeService) {
	if isProxy(before) || isProxy(after) {
		tx.changed(ProxyInstances, "")
	}
	more := 0
	if isProxy(after) {
		more++
	}
	if isProxy(before) {
		more--
	}
	next := lastChange{Topic: proxies, Index: tx.idx, Count: more}
	if row := first[lastChange](tx.tx, tableLastChanges, byID, string(proxies), ""); row != nil {
		if more == 0 {
			return
		}
		next.Count += row.Count
	}
	insert(tx.tx, tableLastChanges, &next) // even without a proxy, because a missing row cannot be watched on its own
}

func isProxy(row *nodeService) bool {
	return row != nil && row.Service.Kind != wire.ServiceKindTypical
}

// ProxyCount returns the number of proxies and gateways in the catalog, and the index of the last write that has changed it.
func (q *Queries) ProxyCount(ws memdb.WatchSet) (uint64, int) {
	changes, row := firstWatch[lastChange](q.tx, tableLastChanges, byID, string(proxies), "")
	watch(ws, changes)
	if row == nil {
		return 0, 0
	}
	return row.Index, row.Count
}
