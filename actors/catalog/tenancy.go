package catalog

import (
	"cmp"

	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// firstEnterpriseType is the first record type that only Consul Enterprise writes.
const firstEnterpriseType wire.MessageType = 64

// foreignTenants holds the first foreign namespace or partition in a record, or in a snapshot.
type foreignTenants struct {
	dropped error // in a field that the state does not store, so this project cannot have written it
	stored  error // in a field that earlier releases accepted
}

// foreignIn inspects a record and its decoded value.
func foreignIn(t wire.MessageType, raw []byte, decoded any) foreignTenants {
	if proto, ok := decoded.(*[]byte); ok && (t == wire.PeeringWriteType || t == wire.PeeringTrustBundleWriteType) {
		return foreignTenants{stored: wire.CheckPeeringTenancy(*proto)}
	}
	return foreignTenants{wire.CheckDroppedTenancy(raw, decoded), wire.CheckTenancy(decoded)}
}

// tenancyCheck finds out whether restoring a snapshot merges several tenants.
type tenancyCheck struct {
	foreignTenants
	enterprise    bool
	configEntries int
}

func (c *tenancyCheck) add(r record) {
	c.dropped, c.stored = cmp.Or(c.dropped, r.foreign.dropped), cmp.Or(c.stored, r.foreign.stored)
	c.enterprise = c.enterprise || r.Type&^wire.IgnoreUnknownTypeFlag >= firstEnterpriseType
	if r.Type == wire.ConfigEntryRequestType {
		c.configEntries++
	}
}

// merged returns a tenant whose objects the restored state has among the default one's, or nil. A backup of an earlier release may name
// other tenants in stored fields. It is recognized by having no Enterprise records, and no two config entries with the same name.
func (c *tenancyCheck) merged(view *state.View, skippedEntries int) error {
	if _, entries := view.AllConfigEntries(nil); c.enterprise || len(entries)+skippedEntries < c.configEntries {
		return cmp.Or(c.dropped, c.stored)
	}
	return c.dropped
}
