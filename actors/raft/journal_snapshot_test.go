package raft

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

func TestOnlyOutdatedSnapshotsAreSkipped(t *testing.T) {
	j := newJournal(memory{raft.NewInmemStore()}, func() bool { return false }, func(error) {})
	if j.isPast(&raft.InstallSnapshotRequest{Term: 2}) {
		t.Error("an empty log skips a snapshot")
	}
	if err := j.StoreLogs([]*raft.Log{{Index: 10, Term: 1}, {Index: 11, Term: 2}}); err != nil {
		t.Fatal(err)
	}
	for name, tt := range map[string]struct {
		term, index uint64
		want        bool
	}{
		"outdated":                 {2, 9, true},
		"restored_by_the_operator": {2, 12, false},
		"of_a_recovered_cluster":   {3, 9, false},
	} {
		if got := j.isPast(&raft.InstallSnapshotRequest{Term: tt.term, LastLogIndex: tt.index}); got != tt.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

func TestOutdatedSnapshotArrivesDuringFirstWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := newJournal(memory{raft.NewInmemStore()}, func() bool { return false }, func(error) {})
		e := &electorate{node: &node{journal: j, stream: newStream("127.0.0.1:1", nil)}, requests: make(chan raft.RPC)}
		go func() { // the library's main loop
			time.Sleep(time.Millisecond)
			if err := j.StoreLogs([]*raft.Log{{Index: 10, Term: 2}}); err != nil {
				t.Error(err)
			}
			<-e.requests
		}()
		if !e.isOutdated(&raft.InstallSnapshotRequest{Term: 2, LastLogIndex: 9}) {
			t.Error("the snapshot would replace the entry that is being stored")
		}
	})
}
