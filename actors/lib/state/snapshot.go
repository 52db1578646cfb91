package state

import (
	"errors"
	"fmt"
	"iter"
	"math"
	"strings"
	"time"

	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// MaxEntry is the maximum length of a log entry in bytes.
const MaxEntry = 64 << 20

// Records yields the replicated state as the records of a Consul snapshot: the type and
// the value of each. A record comes after the records that it refers to.
func (v *View) Records() iter.Seq2[wire.MessageType, any] {
	return func(yield func(wire.MessageType, any) bool) {
		_ = each(v, tableVirtualIPs, func(a *wire.ServiceVirtualIP) bool { return yield(wire.ServiceVirtualIPRequestType, a) }) &&
			each(v, tableFreeVirtualIPs, func(a *wire.FreeVirtualIP) bool { return yield(wire.FreeVirtualIPRequestType, a) }) &&
			v.nodeRecords("", yield) &&
			v.importedRecords(yield) &&
			each(v, tableCoordinates, func(c *wire.Coordinate) bool {
				return yield(wire.CoordinateBatchUpdateType, wire.Coordinates{c})
			}) &&
			each(v, tableSessions, func(s *wire.Session) bool { return yield(wire.SessionRequestType, s) }) &&
			each(v, tableKVs, func(e *wire.DirEntry) bool { return yield(wire.KVSRequestType, e) }) &&
			each(v, tableTombstones, func(t *Tombstone) bool {
				return yield(wire.TombstoneRequestType, &wire.DirEntry{Key: t.Key, RaftIndex: wire.RaftIndex{ModifyIndex: t.Index}})
			}) &&
			each(v, tablePreparedQueries, func(q *preparedQuery) bool { return yield(wire.PreparedQueryRequestType, q.PreparedQuery) }) &&
			each(v, tableAutopilotConfig, func(c *wire.AutopilotConfig) bool { return yield(wire.AutopilotRequestType, c) }) &&
			each(v, tableConnectCARoots, func(r *wire.CARoot) bool { return yield(wire.ConnectCARequestType, r) }) &&
			each(v, tableConnectCABuiltin, func(s *wire.CAConsulProviderState) bool {
				return yield(wire.ConnectCAProviderStateType, s)
			}) &&
			each(v, tableConnectCAConfig, func(c *wire.CAConfiguration) bool { return yield(wire.ConnectCAConfigType, c) }) &&
			each(v, tableConfigEntries, func(e *configEntry) bool { return yield(e.record()) }) &&
			v.aclRecords(yield) &&
			each(v, tableIntentions, func(i *wire.Intention) bool { return yield(wire.IntentionRequestType, i) }) &&
			each(v, tableFederationStates, func(s *wire.FederationState) bool {
				return yield(wire.FederationStateRequestType, &wire.FederationStateRequest{Op: wire.FederationStateUpsert, State: s})
			}) &&
			each(v, tableIndex, func(r *indexRow) bool { return yield(wire.IndexRequestType, r) }) &&
			each(v, tableLockDelays, func(d *lockDelay) bool { return yield(wire.IndexRequestType, d.record()) }) &&
			v.peeringRecords(yield) &&
			each(v, tableResources, func(r *resource) bool { return yield(wire.ResourceOperationType, r.Data) }) &&
			each(v, tableKeptRecords, func(r *KeptRecord) bool { return yield(r.Type, r) })
	}
}

// each calls fn for the rows of a table until it returns false. It returns false if fn
// did.
func each[R any](v *View, table string, fn func(*R) bool) bool {
	for row := range scan[R](v.tx, table, byID+prefixOf) {
		if !fn(row) {
			return false
		}
	}
	return true
}

// nodeRecords yields a registration for each node after the given name, followed by one for
// each of its services and checks.
func (v *View) nodeRecords(after string, yield func(wire.MessageType, any) bool) bool {
	for row := range v.tx.From(tableNodes, after) {
		n := row.(*wire.Node)
		if after != "" && identity.Equal(n.Node, after) {
			continue
		}
		with := func(s *wire.NodeService, c *wire.HealthCheck) bool {
			return yield(wire.RegisterRequestType, registrationOf(n, s, c))
		}
		if !with(nil, nil) {
			return false
		}
		for row := range scan[nodeService](v.tx, tableServices, byNode, n.Node) {
			if !with(row.Service, nil) {
				return false
			}
		}
		for check := range scan[wire.HealthCheck](v.tx, tableChecks, byNode, n.Node) {
			if !with(nil, check) {
				return false
			}
		}
	}
	return true
}

// registrationOf returns the record of a node, or of a service or check on it.
func registrationOf(n *wire.Node, s *wire.NodeService, c *wire.HealthCheck) *wire.RegisterRequest {
	return &wire.RegisterRequest{
		Datacenter:      n.Datacenter,
		ID:              n.ID,
		Node:            n.Node,
		Address:         n.Address,
		TaggedAddresses: n.TaggedAddresses,
		NodeMeta:        n.Meta,
		Locality:        n.Locality,
		PeerName:        n.PeerName,
		RaftIndex:       n.RaftIndex,
		Service:         s,
		Check:           c,
	}
}

// Restorer fills a new store with the records of a snapshot. It must be ended with Commit
// or Abort.
type Restorer struct {
	store *Store
	tx    *Tx
	kept  int // records that Add does not know

	newestKey *wire.DirEntry // Commit raises the index of the table to it
}

// NewRestorer returns a Restorer for the state after the log entry lastIndex.
func NewRestorer(lastIndex uint64) *Restorer {
	s := NewStore()
	return &Restorer{store: s, tx: &Tx{
		Queries:   Queries{tx: s.db.Fill()},
		idx:       lastIndex,
		now:       time.Time{},
		restoring: true,
	}}
}

// SetNow sets the time at which the snapshot is read, by this server's clock. It bounds
// the lock delays that the snapshot contains. Without it they end at the recorded time,
// which is by the clock of the server that wrote the snapshot.
func (r *Restorer) SetNow(now time.Time) { r.tx.now = now }

// ErrSkipped is returned for a record that was decoded but not added, because this
// version does not know its kind, or it is of a kind that no version uses any more.
var ErrSkipped = errors.New("unknown record type")

// Add adds one record; decode reads its value. If records of type t are not part of the
// state, Add returns false and does not call decode.
func (r *Restorer) Add(t wire.MessageType, decode func(any) error) (known bool, err error) {
	add, err := r.Decode(t, decode)
	if add == nil {
		return err != nil, err
	}
	return true, add()
}

// Decode is the first part of Add. Any number of goroutines may call it. The function that it
// returns adds the record; it is nil if records of type t are not part of the state.
func (r *Restorer) Decode(t wire.MessageType, decode func(any) error) (add func() error, err error) {
	switch t {
	case wire.RegisterRequestType:
		return decoded(decode, r.tx.EnsureRegistration)
	case wire.CoordinateBatchUpdateType:
		return decoded(decode, func(c *wire.Coordinates) error { r.tx.setCoordinates(*c); return nil })
	case wire.SessionRequestType:
		return decoded(decode, func(s *wire.Session) error { r.tx.insertSession(s); return nil })
	case wire.KVSRequestType:
		return decoded(decode, r.restoreKV)
	case wire.TombstoneRequestType:
		return decoded(decode, r.tx.restoreTombstone)
	case wire.PreparedQueryRequestType:
		return decoded(decode, r.tx.restorePreparedQuery)
	case wire.AutopilotRequestType:
		return decoded(decode, func(c *wire.AutopilotConfig) error { insert(r.tx.tx, tableAutopilotConfig, c); return nil })
	case wire.ConnectCARequestType:
		return decoded(decode, r.tx.restoreCARoot)
	case wire.ConnectCAProviderStateType:
		return decoded(decode, r.tx.restoreCAProviderState)
	case wire.ConnectCAConfigType:
		return decoded(decode, func(c *wire.CAConfiguration) error { insert(r.tx.tx, tableConnectCAConfig, c); return nil })
	case wire.ConfigEntryRequestType:
		return decoded(decode, r.tx.restoreConfigEntry)
	case wire.IntentionRequestType:
		return decoded(decode, r.tx.restoreIntention)
	case wire.FederationStateRequestType:
		return decoded(decode, r.tx.restoreFederationState)
	case wire.ServiceVirtualIPRequestType:
		return decoded(decode, r.tx.restoreVirtualIP)
	case wire.FreeVirtualIPRequestType:
		return decoded(decode, r.tx.restoreFreeVirtualIP)
	case wire.PeeringWriteType:
		return decoded(decode, r.tx.restorePeering(t, "ID"))
	case wire.PeeringTrustBundleWriteType:
		return decoded(decode, r.tx.restorePeering(t, "PeerName"))
	case wire.PeeringSecretsWriteType:
		return decoded(decode, r.tx.restorePeering(t, "PeerID"))
	case wire.ResourceOperationType:
		return decoded(decode, r.tx.restoreResource)
	case wire.IndexRequestType:
		return decoded(decode, r.tx.restoreIndex)
	default:
		return r.decodeACL(t, decode)
	}
}

func decoded[T any](decode func(any) error, add func(*T) error) (func() error, error) {
	v := new(T)
	if err := decode(v); err != nil {
		return nil, err
	}
	return func() error { return add(v) }, nil
}

func (r *Restorer) restoreKV(e *wire.DirEntry) error {
	insert(r.tx.tx, tableKVs, e)
	if r.newestKey == nil || r.newestKey.ModifyIndex < e.ModifyIndex {
		r.newestKey = e
	}
	return nil
}

func (tx *Tx) restoreTombstone(e *wire.DirEntry) error {
	insert(tx.tx, tableTombstones, &Tombstone{Key: e.Key, Index: e.ModifyIndex})
	tx.raiseIndexesTo(e.ModifyIndex, tableTombstones)
	return nil
}

// localPeer is the prefix of index rows of the local catalog in Consul's snapshots, as
// opposed to those of peers. Consul also writes rows without it, which cover both.
const localPeer = "peer.~:"

// lockDelayRecord is the key prefix of lock delays in a snapshot. Consul has no records
// for them, so they are stored among the index rows, with the end of the delay in
// milliseconds since 1970. A server that starts from a snapshot therefore keeps them.
// Consul reads them as the index of a table that it never queries.
const lockDelayRecord = "lock_delay:"

func (d *lockDelay) record() *indexRow {
	return &indexRow{Key: lockDelayRecord + d.Key, Value: uint64(max(d.Until.UnixMilli(), 0))}
}

func (tx *Tx) restoreIndex(row *indexRow) error {
	if row.Key == "" {
		return fmt.Errorf("an index record has no key")
	}
	if found, err := tx.restoreUnknownEntry(row.Key); found || err != nil {
		return err
	}
	if key, ok := strings.CutPrefix(row.Key, lockDelayRecord); ok {
		until := time.UnixMilli(int64(min(row.Value, math.MaxInt64)))
		if !tx.now.IsZero() { // a wrong clock must not extend the delay beyond the maximum
			until = tx.now.Add(min(until.Sub(tx.now), wire.MaxLockDelay))
		}
		insert(tx.tx, tableLockDelays, &lockDelay{Key: key, Until: until})
		return nil
	}
	tx.raiseIndexesTo(row.Value, strings.TrimPrefix(row.Key, localPeer))
	return nil
}

// Commit returns the store with the added records.
func (r *Restorer) Commit() *Store {
	if first[wire.Coordinate](r.tx.tx, tableCoordinates, byID+prefixOf) != nil && r.tx.maxIndex(tableCoordinates) == 0 {
		r.tx.raiseIndexes(tableCoordinates) // the records of coordinates have no index
	}
	if r.newestKey != nil {
		r.tx.raiseIndexesTo(r.newestKey.ModifyIndex, tableKVs)
	}
	for _, row := range scanAll[nodeService](r.tx.tx, tableServices, byService+prefixOf) { // in the order of the instances table
		r.tx.refreshInstance(row)
	}
	r.tx.changedAt(r.tx.idx, restored, "")
	r.tx.tx.Commit()
	r.store.publishChanges(r.tx.idx, newChanges(r.tx.idx, digestOf(r.tx.tx)))
	return r.store
}

// Abort discards the store. It has no effect after Commit.
func (r *Restorer) Abort() { r.tx.tx.Abort() }
