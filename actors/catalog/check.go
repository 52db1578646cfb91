package catalog

import (
	"fmt"
	"hash/maphash"
	"io"
	"time"

	"github.com/actor-consul/consul/actors/lib/pki/connectca"
	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/actors/lib/state"
)

// CheckSnapshot returns an error if Restore would fail for this snapshot, or would merge namespaces or partitions. It reads the
// snapshot into a separate store, so it needs as much memory as a restore, and does not
// change the state. It never panics. Any goroutine may call it.
//
// It must be called before raft restores a snapshot, because raft cannot recover from a
// failed restore. The function restore then does the same as Restore, but only compares the
// content with what was checked. If it differs, restore returns false and changes nothing.
//
// missing returns the records that Raft must append to the snapshot. They depend on the current state, so Raft calls it once writes
// have stopped.
func (f *FSM) CheckSnapshot(r io.Reader) (restore func(io.Reader) (bool, error), missing func() ([]byte, error), err error) {
	var digest maphash.Hash // its seed is random and secret, so other content cannot be made to match
	store, result, err := readState(io.TeeReader(r, &digest))
	if err != nil {
		return nil, nil, fmt.Errorf("read the state from a snapshot: %w", err)
	}
	if result.Merged != nil {
		return nil, nil, fmt.Errorf("objects of other namespaces or partitions would be merged into the default one; delete them in the source cluster and save a new snapshot: %w", result.Merged)
	}
	missing = func() ([]byte, error) { return f.missingRecords(store.View()) }
	checked := digest.Sum64()
	return func(r io.Reader) (bool, error) {
		digest.Reset()
		if _, err := io.Copy(&digest, r); err != nil {
			return false, fmt.Errorf("read the state from a snapshot: %w", err)
		}
		if digest.Sum64() != checked {
			return false, nil
		}
		f.replaceState(store, result)
		return true, nil
	}, missing, nil
}

// missingRecords returns the running cluster's credentials and mesh CA, and the system metadata without which no write may be applied.
func (f *FSM) missingRecords(saved *state.View) ([]byte, error) {
	amendment, err := enroll.Restore(f.View(), saved, time.Now())
	if err != nil {
		return nil, fmt.Errorf("keep the cluster's credentials: %w", err)
	}
	connectca.KeepNewer(amendment, f.View(), saved)
	for _, e := range saved.MissingMetadata(f.VirtualIPs) {
		amendment.Metadata = append(amendment.Metadata, *e)
	}
	return amendment.Records(saved.LastIndex())
}
