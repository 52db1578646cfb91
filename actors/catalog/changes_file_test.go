package catalog

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// namedSink is a sink with an ID as raft makes them: the snapshot has index 1000.
type namedSink struct{ bytes.Buffer }

func (*namedSink) ID() string    { return "2-1000-1767225600000" }
func (*namedSink) Close() error  { return nil }
func (*namedSink) Cancel() error { return nil }

// TestChangesSurviveAStart checks when a replica that is behind a snapshot can go on with a server that has restored it.
func TestChangesSurviveAStart(t *testing.T) {
	for name, tt := range map[string]struct {
		index   uint64
		damaged bool
		goesOn  bool
	}{
		"start":                   {index: 1000, goesOn: true},
		"restored_by_an_operator": {index: 1001},
		"damaged_file":            {index: 1000, damaged: true},
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "changes")
			before, after := populated(t), NewFSM()
			before.KeepChanges(path)
			after.KeepChanges(path)
			var saved namedSink
			snapshot, err := before.Snapshot()
			if err == nil {
				err = snapshot.Persist(&saved)
			}
			if data, _ := os.ReadFile(path); err == nil && tt.damaged {
				data[len(data)/2] ^= 1
				err = os.WriteFile(path, data, 0o600)
			}
			if after.SetRestoreIndex(tt.index); err == nil {
				err = restoreBytes(after, saved.Bytes())
			}
			if err != nil {
				t.Fatal(err)
			}
			restarted := &testFSM{t: t, FSM: after, idx: before.idx}
			for _, f := range []*testFSM{before, restarted} {
				f.apply(wire.RegisterRequestType, &wire.RegisterRequest{Node: "later", Address: "10.0.0.9"})
			}
			same := func(a, b state.Change) bool {
				return a.Index == b.Index && a.Digest == b.Digest && slices.Equal(a.Entry, b.Entry)
			}
			_, want, _ := before.View().ChangesSince(nil, 0, MaxEntry)
			_, got, ok := after.View().ChangesSince(nil, 0, MaxEntry)
			if len(want) == 0 || ok != tt.goesOn || ok && !slices.EqualFunc(got, want, same) {
				t.Errorf("%d of %d changes; the replica can go on: %v", len(got), len(want), ok)
			}
		})
	}
}
