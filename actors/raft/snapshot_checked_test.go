package raft

import (
	"io"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
)

type countedClose struct {
	io.Reader
	closed int
}

func (c *countedClose) Close() error { c.closed++; return nil }

func TestCheckedSnapshotIsOpenedOnce(t *testing.T) {
	for _, taken := range []bool{true, false} {
		source := &countedClose{Reader: strings.NewReader("state")}
		n := &node{snapshots: keepOpen(raft.NewInmemSnapshotStore(), &raft.SnapshotMeta{ID: "newest"}, source)}
		if _, _, err := n.snapshots.Open("older"); err == nil {
			t.Error("another snapshot was not looked for in the store")
		}
		if taken {
			if meta, got, err := n.snapshots.Open("newest"); err != nil || meta.ID != "newest" || got != source {
				t.Fatalf("got %v, %v, %v", meta, got, err)
			}
			_ = source.Close()
		}
		n.closeChecked()
		if _, _, err := n.snapshots.Open("newest"); err == nil || source.closed != 1 {
			t.Errorf("taken: %v; closed %d times, and opened again with %v", taken, source.closed, err)
		}
	}
}
