package state

import (
	"cmp"
	"fmt"

	"github.com/hashicorp/consul/api"
	"github.com/hashicorp/go-memdb"

	"github.com/actor-consul/consul/actors/lib/mesh/configentry"
	"github.com/actor-consul/consul/messages/wire"
)

// configEntry is a row of the config-entries table.
type configEntry struct {
	wire.ConfigEntry                  // without the fields that this version does not know
	whole            wire.ConfigEntry // as it is sent
}

func newConfigEntry(e wire.ConfigEntry) *configEntry { return &configEntry{wire.PlainEntry(e), e} }

// ConfigEntryApply applies a request to the config entries. It returns false if the index
// of a CAS did not match.
func (tx *Tx) ConfigEntryApply(r *wire.ConfigEntryRequest) (bool, error) {
	if r.Entry == nil {
		return false, wire.ErrNoConfigEntry
	}
	kind, name := r.Entry.GetKind(), r.Entry.GetName()
	if err := tx.checkName("config entry name", name); err != nil {
		return false, err
	}
	existing := first[configEntry](tx.tx, tableConfigEntries, byID, kind, name)
	if ok, err := indexMatches(r, existing); !ok {
		return false, err
	}
	var err error
	switch {
	case r.Op != wire.ConfigEntryDelete && r.Op != wire.ConfigEntryDeleteCAS:
		err = tx.setConfigEntry(r.Entry, existing, r.Op == wire.ConfigEntryUpsertWithStatusCAS, r.ChainRules())
	case existing != nil:
		err = tx.deleteConfigEntry(existing, r.ChainRules())
	}
	return err == nil, err
}

// ForceOwnChainRules overrides the chain rules that the log entry selects.
func (tx *Tx) ForceOwnChainRules(force bool) { tx.ownRules = force }

func (tx *Tx) chainRules(selected wire.ChainRules) wire.ChainRules {
	if tx.ownRules {
		return wire.OwnChainRules
	}
	return selected
}

// indexMatches returns false if the request is a CAS with the wrong index.
func indexMatches(r *wire.ConfigEntryRequest, existing *configEntry) (bool, error) {
	switch r.Op {
	case wire.ConfigEntryUpsert, wire.ConfigEntryDelete:
		return true, nil
	case wire.ConfigEntryUpsertCAS, wire.ConfigEntryUpsertWithStatusCAS:
		return modifyIndex(existing) == r.Entry.GetModifyIndex(), nil
	case wire.ConfigEntryDeleteCAS:
		return existing != nil && existing.GetModifyIndex() == r.Entry.GetModifyIndex(), nil
	default:
		return false, fmt.Errorf("invalid config entry operation type: %v", r.Op)
	}
}

// modifyIndex returns the index that a CAS must have: 0 if there is no entry.
func modifyIndex(row *configEntry) uint64 {
	if row == nil {
		return 0
	}
	return row.GetModifyIndex()
}

// setConfigEntry writes an entry. existing is the entry that it replaces, or nil. The status
// of a gateway or route stays as it is, unless withStatus is set.
func (tx *Tx) setConfigEntry(e wire.ConfigEntry, existing *configEntry, withStatus bool, rules wire.ChainRules) error {
	row := newConfigEntry(e)
	e = row.ConfigEntry
	var was wire.ConfigEntry
	index := wire.RaftIndex{CreateIndex: tx.idx, ModifyIndex: tx.idx}
	if existing != nil {
		was, index.CreateIndex = existing.ConfigEntry, existing.GetCreateIndex()
	}
	if tx.sharesLog() {
		if err := keepSourceIDs(e, was); err != nil {
			return err
		}
		if !withStatus {
			keepStatus(e, was)
		}
		if err := tx.checkConfigEntry(e.GetKind(), e.GetName(), e, was, tx.chainRules(rules)); err != nil {
			return err
		}
	}
	if err := tx.linkServices(e, was); err != nil {
		return err
	}
	if hasVirtualIP(e) && tx.SystemMetadata(nil, wire.MetadataVirtualIPs) != "" {
		if _, err := tx.assignVirtualIP(local(e.GetName())); err != nil {
			return err
		}
	}
	tx.lostGateway(was)
	wire.SetConfigEntryIndex(e, index)
	insert(tx.tx, tableConfigEntries, row)
	tx.raiseIndexes(tableConfigEntries)
	tx.changed(ConfigEntries, e.GetKind())
	return nil
}

func (tx *Tx) deleteConfigEntry(existing *configEntry, rules wire.ChainRules) error {
	kind, name := existing.GetKind(), existing.GetName()
	if tx.sharesLog() {
		if err := tx.checkConfigEntry(kind, name, nil, existing.ConfigEntry, tx.chainRules(rules)); err != nil {
			return err
		}
	}
	tx.lostGateway(existing.ConfigEntry)
	remove(tx.tx, tableConfigEntries, existing)
	if hasVirtualIP(existing.ConfigEntry) {
		tx.freeVirtualIP(local(name), "")
	}
	tx.changed(DeletedEntry, kind+"/"+name)
	tx.raiseIndexes(tableConfigEntries)
	tx.changed(ConfigEntries, kind)
	return nil
}

// keepStatus gives an entry the status that was has. Only leaders of Consul write it.
func keepStatus(e, was wire.ConfigEntry) {
	if status := configentry.Status(e); status != nil {
		*status = *cmp.Or(configentry.Status(was), &api.ConfigEntryStatus{})
	}
}

// snapshotEntry is a config entry in a snapshot.
type snapshotEntry struct {
	wire.ConfigEntryRequest
	err error // why the entry could not be decoded
}

// UnmarshalBinary implements encoding.BinaryUnmarshaler. Versions of Consul differ in the
// kinds and fields of config entries, so an entry that cannot be decoded does not mean
// that the snapshot is damaged.
func (r *snapshotEntry) UnmarshalBinary(data []byte) error {
	r.err = r.UnmarshalRecord(data, MaxEntry)
	return nil
}

func (tx *Tx) restoreConfigEntry(r *snapshotEntry) error {
	if r.err != nil || r.Entry == nil {
		return fmt.Errorf("%w: %w", ErrSkipped, cmp.Or(r.err, wire.ErrNoConfigEntry))
	}
	insert(tx.tx, tableConfigEntries, newConfigEntry(r.Entry))
	tx.raiseIndexesTo(r.Entry.GetModifyIndex(), tableConfigEntries)
	return nil
}

// ConfigEntry returns the entry of a kind and name, or nil. If there is none, the index
// is that of the last change to any entry.
func (q *Queries) ConfigEntry(ws memdb.WatchSet, kind, name string) (uint64, wire.ConfigEntry) {
	ch, row := firstWatch[configEntry](q.tx, tableConfigEntries, byID, kind, name)
	watch(ws, ch)
	if row == nil {
		return q.maxIndex(tableConfigEntries), nil
	}
	return row.GetModifyIndex(), row.whole
}

// ConfigEntries returns the entries of a kind, sorted by name.
func (q *Queries) ConfigEntries(ws memdb.WatchSet, kind string) (uint64, []wire.ConfigEntry) {
	var entries []wire.ConfigEntry
	for row := range scan[configEntry](q.tx, tableConfigEntries, byKind, kind) {
		entries = append(entries, row.whole)
	}
	return q.WatchConfigEntries(ws, kind), entries
}

// WatchConfigEntries is ConfigEntries without the entries.
func (q *Queries) WatchConfigEntries(ws memdb.WatchSet, kind string) uint64 {
	ch, _ := scanWatch[configEntry](q.tx, tableConfigEntries, byKind, kind)
	watch(ws, ch)
	return q.maxIndex(tableConfigEntries)
}

// AllConfigEntries returns the entries of all kinds.
func (q *Queries) AllConfigEntries(ws memdb.WatchSet) (uint64, []wire.ConfigEntry) {
	ch, all := scanWatch[configEntry](q.tx, tableConfigEntries, byID+prefixOf)
	watch(ws, ch)
	var entries []wire.ConfigEntry
	for row := range all {
		entries = append(entries, row.whole)
	}
	return q.maxIndex(tableConfigEntries), entries
}
