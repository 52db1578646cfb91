package raft

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/actors/lib/util/durable"
)

// Create implements raft.SnapshotStore.
func (s snapshots) Create(version raft.SnapshotVersion, index, term uint64, peers raft.Configuration, peersIndex uint64, trans raft.Transport) (raft.SnapshotSink, error) {
	sink, err := s.SnapshotStore.Create(version, index, term, peers, peersIndex, trans)
	if err != nil || s.dir == "" {
		return sink, s.attempted(err)
	}
	created := &snapshotSink{sink, filepath.Join(s.dir, sink.ID()+".tmp"), s}
	// The library syncs the snapshot's two files and the parent directory, but not the directory that lists the files.
	if err := durable.SyncDir(created.incomplete); err != nil {
		return nil, errors.Join(s.attempted(err), created.Cancel())
	}
	return created, nil
}

// attempted passes a result to the status, and returns it. The library retries a failed snapshot.
func (s snapshots) attempted(err error) error {
	s.conditions.Attempted(context.Background(), "write a snapshot", err)
	return err
}

// snapshotSink is a new snapshot. The library leaves the incomplete files behind when it cannot end one, for example on a
// full disk. Each attempt would take more room.
type snapshotSink struct {
	raft.SnapshotSink
	incomplete string
	store      snapshots
}

// Write implements raft.SnapshotSink.
func (s *snapshotSink) Write(p []byte) (int, error) {
	n, err := s.SnapshotSink.Write(p)
	if err != nil {
		return n, s.store.attempted(err)
	}
	return n, nil
}

// Close implements raft.SnapshotSink.
func (s *snapshotSink) Close() error { return s.store.attempted(s.clean(s.SnapshotSink.Close())) }

// Cancel implements raft.SnapshotSink.
func (s *snapshotSink) Cancel() error { return s.clean(s.SnapshotSink.Cancel()) }

func (s *snapshotSink) clean(err error) error {
	if err != nil {
		_ = os.RemoveAll(s.incomplete) // what cannot be removed now is removed at the next start
	}
	return err
}
