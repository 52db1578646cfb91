package state

import (
	"time"

	"github.com/actor-consul/consul/messages/wire"
)

// ConfigSandbox is a private copy of the config entries. Package entryplan uses it to find an order of writes that the state accepts.
type ConfigSandbox struct{ store *Store }

// ConfigSandbox copies the config entries, and the metadata that decides how they are validated.
func (q *Queries) ConfigSandbox() *ConfigSandbox {
	return &ConfigSandbox{scratchStore(func(tx *Tx) {
		for row := range scan[configEntry](q.tx, tableConfigEntries, byID+prefixOf) {
			insert(tx.tx, tableConfigEntries, row)
		}
		if format := first[wire.SystemMetadataEntry](q.tx, tableSystemMetadata, byID, wire.MetadataIntentionFormat); format != nil {
			tx.insertMetadata(format)
		}
	})}
}

// InvalidChainsAmong is Queries.InvalidChains for another datacenter's config entries.
func InvalidChainsAmong(entries []wire.ConfigEntry) (names string, err error) {
	return ViewOfEntries(entries).InvalidChains(nil)
}

// ViewOfEntries returns a state that has only these config entries. It does not validate them.
func ViewOfEntries(entries []wire.ConfigEntry) *View {
	return scratchStore(func(tx *Tx) {
		for _, e := range entries {
			insert(tx.tx, tableConfigEntries, newConfigEntry(e))
		}
		tx.insertMetadata(&wire.SystemMetadataEntry{Key: wire.MetadataIntentionFormat, Value: wire.IntentionsInConfigEntries})
	}).View()
}

// scratchStore returns a private store with the rows that fill inserts.
func scratchStore(fill func(*Tx)) *Store {
	store := NewStore()
	_ = store.Update(1, time.Time{}, func(tx *Tx) error { // it returns no error
		fill(tx)
		return nil
	})
	return store
}

// View returns the copy as it is now.
func (s *ConfigSandbox) View() *View { return s.store.View() }

// Apply applies a request to the copy, and returns the error that the real state would return. It does not change the request.
func (s *ConfigSandbox) Apply(r *wire.ConfigEntryRequest) error {
	data, err := r.MarshalBinary()
	if err != nil {
		return err
	}
	var own wire.ConfigEntryRequest
	if err := own.UnmarshalBinary(data); err != nil {
		return err
	}
	return s.store.Update(s.store.View().LastIndex()+1, time.Time{}, func(tx *Tx) error {
		_, err := tx.ConfigEntryApply(&own)
		return err
	})
}

// StoredACLLinks returns all roles and tokens with their links as they are stored. Other queries hide the links to deleted objects,
// which take effect again if an object with that ID is written.
func (q *Queries) StoredACLLinks() ([]*wire.ACLRole, []*wire.ACLToken) {
	return scanAll[wire.ACLRole](q.tx, tableACLRoles, byID+prefixOf), scanAll[wire.ACLToken](q.tx, tableACLTokens, byID+prefixOf)
}
