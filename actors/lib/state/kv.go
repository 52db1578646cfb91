package state

import (
	"bytes"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/go-memdb"

	"github.com/actor-consul/consul/messages/wire"
)

// lockDelay is a row of the lock_delays table. The key must not be locked before Until,
// which is by this server's clock.
type lockDelay struct {
	Key   string
	Until time.Time
}

// KVSSet sets a key. A locked key stays locked, but loses its lock index.
func (tx *Tx) KVSSet(e *wire.DirEntry) { tx.kvSet(e, false) }

// kvSet writes a key. If withSession is set, it also writes the session and lock index of
// e. A write that changes nothing leaves the index as it is.
func (tx *Tx) kvSet(e *wire.DirEntry, withSession bool) {
	existing := first[wire.DirEntry](tx.tx, tableKVs, byID, e.Key)
	entry := tx.replacement(existing, e, withSession)
	if existing == nil {
		entry.CreateIndex = tx.idx
	} else if sameEntry(existing, &entry) {
		return
	}
	if before := lockOf(existing); before != lockOf(&entry) {
		tx.changed(Locks, "")
	}
	entry.ModifyIndex = tx.idx
	insert(tx.tx, tableKVs, &entry)
	tx.keyChanged(entry.Key, existing, &entry)
	tx.raiseIndexes(tableKVs)
}

// replacement returns the entry that a write of e stores. existing may be nil.
func (q *Queries) replacement(existing, e *wire.DirEntry, withSession bool) wire.DirEntry {
	entry := *e
	if !withSession {
		entry.Session = ""
	}
	if existing == nil {
		return entry
	}
	entry.CreateIndex = existing.CreateIndex
	if !withSession {
		entry.Session = existing.Session
		if !q.sharesLog() {
			entry.LockIndex = existing.LockIndex
		}
	}
	return entry
}

func sameEntry(a, b *wire.DirEntry) bool {
	return a.LockIndex == b.LockIndex && a.Flags == b.Flags && a.Session == b.Session && bytes.Equal(a.Value, b.Value)
}

// KVSCAS sets a key if its ModifyIndex equals that of e; 0 means that the key must not
// exist. It reports whether it set the key.
func (tx *Tx) KVSCAS(e *wire.DirEntry) bool {
	var current uint64 // 0 if there is no such key
	if existing := first[wire.DirEntry](tx.tx, tableKVs, byID, e.Key); existing != nil {
		current = existing.ModifyIndex
	}
	if current != e.ModifyIndex {
		return false
	}
	tx.kvSet(e, false)
	return true
}

// KVSDelete deletes a key.
func (tx *Tx) KVSDelete(key string) {
	e := first[wire.DirEntry](tx.tx, tableKVs, byID, key)
	if e == nil {
		return
	}
	if e.Session != "" {
		tx.changed(Locks, "")
	}
	remove(tx.tx, tableKVs, e)
	tx.keyChanged(e.Key, e, nil)
	var treeIndex uint64
	if earlier := first[Tombstone](tx.tx, tableTombstones, byID, key); earlier != nil {
		treeIndex = earlier.treeIndex
	}
	tx.addTombstone(key, treeIndex)
}

// addTombstone records that a key, or all keys with a prefix, were deleted.
func (tx *Tx) addTombstone(key string, treeIndex uint64) {
	insert(tx.tx, tableTombstones, &Tombstone{Key: key, Index: tx.idx, treeIndex: treeIndex})
	tx.raiseIndexes(tableKVs, tableTombstones)
}

// KVSDeleteCAS deletes a key if its ModifyIndex equals index. It returns true if the key
// no longer exists, also if it did not exist before.
func (tx *Tx) KVSDeleteCAS(key string, index uint64) bool {
	e := first[wire.DirEntry](tx.tx, tableKVs, byID, key)
	if e == nil {
		return true
	}
	if e.ModifyIndex != index {
		return false
	}
	tx.KVSDelete(key)
	return true
}

// KVSDeleteTree deletes all keys with a prefix.
func (tx *Tx) KVSDeleteTree(prefix string) {
	deleted := scanAll[wire.DirEntry](tx.tx, tableKVs, byID+prefixOf, prefix)
	for _, e := range deleted {
		remove(tx.tx, tableKVs, e)
		tx.keyChanged(e.Key, e, nil)
	}
	if slices.ContainsFunc(deleted, func(e *wire.DirEntry) bool { return e.Session != "" }) {
		tx.changed(Locks, "")
	}
	switch {
	case len(deleted) == 0:
	case prefix == "":
		tx.raiseIndexes(tableKVs) // all lists are empty now and return the index of the table
		tx.changed(deletedKeys, "")
		tx.changed(clearedKeys, "")
	default:
		tx.addTombstone(prefix, tx.idx)
	}
}

// KVSLock sets a key and locks it for the session of e. It reports whether the session
// holds the lock now. If another session holds it, the key stays unchanged. KVSLock
// ignores the lock delay, which only the leader can check, before it proposes the write.
func (tx *Tx) KVSLock(e *wire.DirEntry) (bool, error) {
	if e.Session == "" {
		return false, fmt.Errorf("missing session")
	}
	sess := first[wire.Session](tx.tx, tableSessions, byID, e.Session)
	if sess == nil {
		return false, fmt.Errorf("invalid session %#v", e.Session)
	}
	entry := *e
	entry.LockIndex = 1
	if existing := first[wire.DirEntry](tx.tx, tableKVs, byID, e.Key); existing != nil {
		entry.LockIndex = existing.LockIndex
		switch existing.Session {
		case e.Session: // the session holds the lock already
		case "":
			entry.LockIndex++
		default:
			return false, nil
		}
	}
	tx.kvSet(&entry, true)
	return true, nil
}

// KVSUnlock sets a key and releases its lock, if the session of e holds it. It reports
// whether it did; if not, the key stays unchanged.
func (tx *Tx) KVSUnlock(e *wire.DirEntry) (bool, error) {
	if e.Session == "" {
		return false, fmt.Errorf("missing session")
	}
	existing := first[wire.DirEntry](tx.tx, tableKVs, byID, e.Key)
	if existing == nil || existing.Session != e.Session {
		return false, nil
	}
	entry := *e
	entry.Session, entry.LockIndex = "", existing.LockIndex
	tx.kvSet(&entry, true)
	return true, nil
}

// lock is what a list of locks shows about a key.
type lock struct {
	session string
	index   uint64
}

func lockOf(e *wire.DirEntry) lock {
	if e == nil || e.Session == "" {
		return lock{}
	}
	return lock{e.Session, e.LockIndex}
}

// Locks returns the keys that sessions have locked, without their values, sorted by session and key.
func (q *Queries) Locks(ws memdb.WatchSet) (uint64, wire.DirEntries) {
	ch, all := scanWatch[wire.DirEntry](q.tx, tableKVs, bySession+prefixOf)
	watch(ws, ch)
	var locked wire.DirEntries
	for e := range all {
		locked = append(locked, &wire.DirEntry{Key: e.Key, Session: e.Session, LockIndex: e.LockIndex})
	}
	return q.maxIndex(tableKVs, tableTombstones), locked
}

// ReapTombstones deletes the tombstones up to an index. After that, the index of a key
// prefix can go back.
func (tx *Tx) ReapTombstones(upTo uint64) {
	for _, tombstone := range scanAll[Tombstone](tx.tx, tableTombstones, byID+prefixOf) {
		if tombstone.Index <= upTo {
			remove(tx.tx, tableTombstones, tombstone)
			tx.changedAt(tombstone.Index, deletedKeys, "")
		}
	}
}

// Tombstones returns the number of tombstones and the index of the newest.
func (q *Queries) Tombstones() (count int, newest uint64) {
	for tombstone := range scan[Tombstone](q.tx, tableTombstones, byID+prefixOf) {
		count++
		newest = max(newest, tombstone.Index)
	}
	return count, newest
}

// delayLocks prevents keys from being locked for the given time. It also deletes delays
// that are over.
func (tx *Tx) delayLocks(keys []string, delay time.Duration) {
	if len(keys) == 0 || delay <= 0 {
		return
	}
	for d := range scan[lockDelay](tx.tx, tableLockDelays, byEnd+prefixOf) { // the first to end come first
		if d.Until.After(tx.now) {
			break
		}
		remove(tx.tx, tableLockDelays, d)
	}
	for _, key := range keys {
		insert(tx.tx, tableLockDelays, &lockDelay{Key: key, Until: tx.now.Add(delay)})
	}
}

// LockDelay returns the time before which a key must not be locked, by this server's
// clock, or the zero time.
func (q *Queries) LockDelay(key string) time.Time {
	if d := first[lockDelay](q.tx, tableLockDelays, byID, key); d != nil {
		return d.Until
	}
	return time.Time{}
}

// KVSGet returns a key, or nil. If there is no such key, the index is that of the last
// change to any key.
func (q *Queries) KVSGet(ws memdb.WatchSet, key string) (uint64, *wire.DirEntry) {
	ch, e := firstWatch[wire.DirEntry](q.tx, tableKVs, byID, key)
	watch(ws, ch)
	if e == nil {
		return q.maxIndex(tableKVs, tableTombstones), nil
	}
	return e.ModifyIndex, e
}

// KVSList returns all keys with a prefix, in order. The index is that of the last change
// to any of them, including deletions.
func (q *Queries) KVSList(ws memdb.WatchSet, prefix string) (uint64, wire.DirEntries) {
	var entries wire.DirEntries
	idx := q.eachKey(ws, prefix, func(e *wire.DirEntry) { entries = append(entries, e) })
	return idx, entries
}

// eachKey visits the keys of KVSList, and returns its index.
func (q *Queries) eachKey(ws memdb.WatchSet, prefix string, visit func(*wire.DirEntry)) uint64 {
	ch, all := scanWatch[wire.DirEntry](q.tx, tableKVs, byID+prefixOf, prefix)
	watch(ws, ch)
	idx, empty := uint64(0), true
	for e := range all {
		visit(e)
		idx, empty = max(idx, e.ModifyIndex), false
	}
	if prefix != "" {
		for tombstone := range scan[Tombstone](q.tx, tableTombstones, byID+prefixOf, prefix) {
			idx = max(idx, tombstone.Index)
		}
		if empty {
			idx = max(idx, q.treeDeletion(prefix))
			if cleared := first[lastChange](q.tx, tableLastChanges, byID, string(clearedKeys), ""); cleared != nil && cleared.Index > idx {
				idx = 0 // the tombstones are older than the deletion
			}
		}
	}
	if idx == 0 || prefix == "" {
		idx = q.maxIndex(tableKVs, tableTombstones)
	}
	return idx
}

// KeysIndex returns the index of the last write of a key.
func (q *Queries) KeysIndex() uint64 { return q.maxIndex(tableKVs, tableTombstones) }

// KeysChanged returns a channel that closes at the next write of a key.
func (q *Queries) KeysChanged() <-chan struct{} {
	all, _ := scanWatch[wire.DirEntry](q.tx, tableKVs, byID+prefixOf, "")
	return all.Channel()
}

// KVSSize returns how many keys have a prefix, and how many bytes they have with their values. It counts no
// further than to mostKeys and mostBytes.
func (q *Queries) KVSSize(prefix string, mostKeys, mostBytes int) (keys, bytes int) {
	for e := range scan[wire.DirEntry](q.tx, tableKVs, byID+prefixOf, prefix) {
		keys++
		if bytes += len(e.Key) + len(e.Value); keys >= mostKeys || bytes >= mostBytes {
			break
		}
	}
	return keys, bytes
}

// treeDeletion returns the index at which a key, or all keys with one of its prefixes, were
// last deleted. 0: there is no tombstone for that.
func (q *Queries) treeDeletion(key string) (idx uint64) {
	for tombstone := range q.tombstonesAbove(key) {
		idx = max(idx, tombstone.Index)
	}
	return idx
}

// tombstonesAbove yields the tombstones of a key and of its prefixes.
func (q *Queries) tombstonesAbove(key string) iter.Seq[*Tombstone] {
	return func(yield func(*Tombstone) bool) {
		for rest := key; ; {
			tombstone, _ := q.tx.Longest(tableTombstones, byID, rest).(*Tombstone)
			if tombstone == nil || !yield(tombstone) || tombstone.Key == "" {
				return
			}
			rest = tombstone.Key[:len(tombstone.Key)-1]
		}
	}
}

// LastDeletion returns the index at which a key was last deleted, or may have been. The key
// does not exist now.
func (q *Queries) LastDeletion(key string) uint64 {
	return max(q.treeDeletion(key), q.LastChange(deletedKeys, ""))
}

// LastTreeDeletion returns the index at which a key with the prefix was last deleted, or may
// have been. There is no such key now.
func (q *Queries) LastTreeDeletion(prefix string) uint64 {
	idx := q.LastDeletion(prefix)
	for tombstone := range scan[Tombstone](q.tx, tableTombstones, byID+prefixOf, prefix) {
		idx = max(idx, tombstone.Index)
	}
	return idx
}

// KVSListKeys returns the names of the keys with a prefix, in order. If there is a
// separator, each name is cut after the first separator that follows the prefix, and
// duplicates are removed.
func (q *Queries) KVSListKeys(ws memdb.WatchSet, prefix, separator string) (uint64, []string) {
	var keys []string
	idx := q.eachKey(ws, prefix, func(e *wire.DirEntry) {
		key := e.Key
		if separator != "" {
			if i := strings.Index(key[len(prefix):], separator); i >= 0 {
				key = key[:len(prefix)+i+len(separator)]
			}
		}
		if len(keys) == 0 || keys[len(keys)-1] != key {
			keys = append(keys, key)
		}
	})
	return idx, keys
}
