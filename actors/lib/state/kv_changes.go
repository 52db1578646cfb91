package state

import (
	"iter"

	"github.com/hashicorp/go-memdb"

	"github.com/actor-consul/consul/messages/wire"
)

// KeyUpdate is the net effect of recent writes on a key.
type KeyUpdate struct {
	Key         string
	TreeDeleted bool           // all keys that began with Key were deleted; later updates list the ones that exist again
	Entry       *wire.DirEntry // nil if the key does not exist
}

// KeyUpdatesStart returns the oldest index after which KeyUpdates has every deletion under a prefix. Earlier tombstones were reaped, came
// from a snapshot, or cover the whole prefix.
func (v *View) KeyUpdatesStart(prefix string) uint64 {
	start := max(v.LastChange(deletedKeys, ""), v.replaced.before)
	for tombstone := range v.tombstonesAbove(prefix) {
		start = max(start, tombstone.treeIndex)
	}
	return start
}

// KeyUpdates yields the keys under a prefix that were written or deleted after an index, in order, beginning with the key from. With the
// index 0, it yields all existing keys.
func (v *View) KeyUpdates(ws memdb.WatchSet, prefix, from string, index uint64) iter.Seq[KeyUpdate] {
	below, _ := scanWatch[wire.DirEntry](v.tx, tableKVs, byID+prefixOf, prefix)
	watch(ws, below)
	keys, _ := v.tx.Rows(tableKVs)
	return func(yield func(KeyUpdate) bool) {
		nextDeletion, stop := iter.Pull(v.keyDeletions(prefix, from, index))
		defer stop()
		deletion, more := nextDeletion()
		oldest := index
		if index > 0 {
			oldest++
		}
		for row := range keys.Since(oldest, prefix, from) {
			entry := row.(*wire.DirEntry)
			update := KeyUpdate{Key: entry.Key, Entry: entry}
			for ; more && deletion.Key <= entry.Key; deletion, more = nextDeletion() {
				if deletion.Key == entry.Key {
					update.TreeDeleted = deletion.TreeDeleted
				} else if !yield(deletion) {
					return
				}
			}
			if !yield(update) {
				return
			}
		}
		for more && yield(deletion) {
			deletion, more = nextDeletion()
		}
	}
}

func (v *View) keyDeletions(prefix, from string, index uint64) iter.Seq[KeyUpdate] {
	return func(yield func(KeyUpdate) bool) {
		if index == 0 {
			return
		}
		tombstones, _ := v.tx.Rows(tableTombstones)
		for row := range tombstones.Since(index+1, prefix, from) {
			t := row.(*Tombstone)
			if !yield(KeyUpdate{Key: t.Key, TreeDeleted: t.treeIndex > index}) {
				return
			}
		}
	}
}
