package raft

import (
	"io"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// checkedStore is a snapshot store with a snapshot that is open already. To open a snapshot, the library reads all of it for the
// checksum. A start checks the newest snapshot before the library restores it, and would otherwise pay for that twice.
type checkedStore struct {
	raft.SnapshotStore
	meta   *raft.SnapshotMeta
	source atomic.Pointer[io.ReadCloser] // nil: it was taken or closed
}

// keepOpen returns a store that returns source when that snapshot is opened for the first time.
func keepOpen(store raft.SnapshotStore, meta *raft.SnapshotMeta, source io.ReadCloser) *checkedStore {
	s := &checkedStore{SnapshotStore: store, meta: meta}
	s.source.Store(&source)
	return s
}

// Open implements raft.SnapshotStore.
func (s *checkedStore) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	if id == s.meta.ID {
		if source := s.source.Swap(nil); source != nil {
			return s.meta, *source, nil
		}
	}
	return s.SnapshotStore.Open(id)
}

// closeChecked closes the snapshot that checkSnapshots has opened, unless the library has taken it.
func (n *node) closeChecked() {
	if s, ok := n.snapshots.(*checkedStore); ok {
		if source := s.source.Swap(nil); source != nil {
			_ = (*source).Close() // it was only read
		}
	}
}
