package raft

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// TestSnapshotOnFullDisk checks that a snapshot that cannot be written leaves no files.
func TestSnapshotOnFullDisk(t *testing.T) {
	for name, end := range map[string]func(raft.SnapshotSink) error{"closed": raft.SnapshotSink.Close, "canceled": raft.SnapshotSink.Cancel} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			files, err := raft.NewFileSnapshotStoreWithLogger(dir, snapshotsKept, hclog.NewNullLogger())
			if err != nil {
				t.Fatal(err)
			}
			all := filepath.Join(dir, "snapshots")
			sink, err := snapshots{SnapshotStore: files, loading: &loading{}, dir: all}.Create(raft.SnapshotVersionMax, 1, 1, raft.Configuration{}, 1, nil)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := sink.Write([]byte("state")); err != nil {
				t.Fatal(err)
			}
			inner := sink.(*snapshotSink)
			inner.SnapshotSink = fullDisk{inner.SnapshotSink}
			if err := end(sink); err == nil {
				t.Error("the error of the disk is lost")
			}
			if left, err := os.ReadDir(all); err != nil || len(left) > 0 {
				t.Errorf("there are still %v, %v", left, err)
			}
		})
	}
}

// fullDisk is a sink that cannot write its last bytes.
type fullDisk struct{ raft.SnapshotSink }

func (fullDisk) Close() error  { return os.ErrInvalid }
func (fullDisk) Cancel() error { return os.ErrInvalid }
