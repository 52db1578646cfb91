package catalog

import (
	"os"
	"path/filepath"
	"testing"
)

func TestGapSurvivesARestart(t *testing.T) {
	path := filepath.Join(t.TempDir(), "entry-not-applied")
	start := func(snapshot []byte, index uint64) *FSM {
		t.Helper()
		f := NewFSM()
		f.KeepGaps(path)
		f.SetRestoreIndex(index)
		if err := restoreBytes(f, snapshot); err != nil {
			t.Fatal(err)
		}
		return f
	}
	save := func(f *FSM) []byte { // at the index 1000
		t.Helper()
		var sink namedSink
		s, err := f.Snapshot()
		if err == nil {
			err = s.Persist(&sink)
		}
		if err != nil {
			t.Fatal(err)
		}
		return sink.Bytes()
	}
	f := newTestFSM(t)
	f.KeepGaps(path)
	save(f.FSM)
	if _, err := os.Stat(path); err == nil {
		t.Error("a complete state has written the file")
	}
	f.idx = 500
	f.applyBytes([]byte{120, 0x80})
	snapshot := save(f.FSM)
	save(start(snapshot, 1000)) // the gap also outlives a second snapshot
	for name, tt := range map[string]struct {
		index uint64
		want  string
	}{
		"its own snapshot":                    {1000, "log entry 501 has the unknown type 120"},
		"a snapshot from before the entry":    {500, ""},
		"a later snapshot, as from a restore": {1001, ""},
	} {
		if got := start(snapshot, tt.index).gap.Detail; got != tt.want {
			t.Errorf("%s: the gap is %q, want %q", name, got, tt.want)
		}
	}
	if got := missing(&restored{Missing: "an entry"}); got != "an entry" {
		t.Errorf("the restored gap is reported as %q", got)
	}
}
