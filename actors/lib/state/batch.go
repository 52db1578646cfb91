package state

import (
	"time"

	"github.com/actor-consul/consul/actors/lib/state/tables"
)

// Batch combines several writes that become visible together. They share the copies of
// inner tree nodes. Only
// the writer may have a batch, and only one at a time.
type Batch struct {
	store   *Store
	txn     *tables.Txn
	last    uint64 // index of the newest write
	changes *changes
	history history
}

// Batch returns an empty batch. It must be ended with Commit or Abort.
func (s *Store) Batch() *Batch {
	before := s.View()
	return &Batch{store: s, txn: s.db.Write(), last: before.index, changes: before.changes, history: s.history}
}

// Update applies fn as the write with raft index idx at the time now. It sees the earlier
// writes of the batch. If fn returns an error or panics, part of its write may remain.
// The batch must then be aborted, and its writes repeated.
func (b *Batch) Update(idx uint64, now time.Time, fn func(tx *Tx) error) error {
	tx := &Tx{Queries: Queries{tx: b.txn}, idx: idx, now: now, history: &b.history}
	if err := fn(tx); err != nil {
		return err
	}
	tx.refreshInstances()
	b.last = idx
	if edits := b.txn.Edits(); len(edits) > 0 && !b.store.replica {
		b.changes = b.changes.add(Change{Index: idx, Entry: encodeEdits(edits), Digest: digestOf(b.txn), subjects: tx.subjectsOf(edits)})
	}
	return nil
}

// Commit publishes the new view.
func (b *Batch) Commit() {
	b.txn.Commit()
	b.store.history = b.history
	before := b.store.View().changes
	if b.changes == before {
		b.store.publish(b.last)
		return
	}
	b.changes.newer = make(chan struct{})
	b.store.publishChanges(b.last, b.changes)
	close(before.newer)
}

// Abort discards the batch. It has no effect after Commit.
func (b *Batch) Abort() { b.txn.Abort() }
