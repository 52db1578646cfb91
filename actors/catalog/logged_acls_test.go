package catalog

import (
	"bytes"
	"io"
	"slices"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// tokenLog returns the entries from index 10: a token is created, a key is written, and the token "old" is deleted.
func tokenLog(t *testing.T) []*raft.Log {
	var logs []*raft.Log
	add := func(data []byte, err error) {
		if err != nil {
			t.Fatal(err)
		}
		logs = append(logs, &raft.Log{Index: uint64(10 + len(logs)), Data: data})
	}
	add(wire.Encode(wire.ACLTokenSetRequestType, &wire.ACLTokenBatchSet{Tokens: []*wire.ACLToken{{AccessorID: "new", SecretID: "new"}}}))
	add(wire.Encode(wire.KVSRequestType, &wire.KVSRequest{Op: wire.KVSet, DirEnt: wire.DirEntry{Key: "k"}}))
	add(wire.Encode(wire.ACLTokenDeleteRequestType, &wire.ACLTokenBatchDelete{TokenIDs: []string{"old"}}))
	return logs
}

// restarted returns an FSM as Raft starts it, with the tokens "kept" and "old" in a snapshot of the given index.
func restarted(t *testing.T, snapshotIndex uint64, logs []*raft.Log) *FSM {
	f := NewFSM()
	f.SetUnapplied(slices.Values(logs))
	snapshot := encodeSnapshot(t, snapshotHeader{snapshotIndex},
		wire.ACLTokenSetRequestType, &wire.ACLToken{AccessorID: "kept", SecretID: "kept"},
		wire.ACLTokenSetRequestType, &wire.ACLToken{AccessorID: "old", SecretID: "old"})
	f.SetRestoreIndex(snapshotIndex)
	if err := f.Restore(io.NopCloser(bytes.NewReader(snapshot))); err != nil {
		t.Fatal(err)
	}
	return f
}

func wantTokens(t *testing.T, what string, view *state.View, want ...string) {
	t.Helper()
	got := slices.DeleteFunc([]string{"kept", "new", "old"}, func(secret string) bool { return view.ACLTokenBySecret(nil, secret) == nil })
	if !slices.Equal(got, want) {
		t.Errorf("%s has the tokens %v, want %v", what, got, want)
	}
}

func TestRestartedServerResolvesTokensWithItsLog(t *testing.T) {
	logs := tokenLog(t)
	f := restarted(t, 9, logs)
	wantTokens(t, "the ACL view", f.ACLView(), "kept", "new")
	wantTokens(t, "the state", f.View(), "kept", "old")

	young := NewFSM()
	young.SetUnapplied(slices.Values(logs))
	wantTokens(t, "the ACL view without a snapshot", young.ACLView(), "new")
	if index := young.View().LastIndex(); index != 0 {
		t.Errorf("the state is at index %d, although nothing was applied", index)
	}
}

// A leader can replace the uncommitted entries, so its first entry must end every grant that they gave.
func TestLoggedTokensEndWithTheFirstAppliedEntry(t *testing.T) {
	for name, apply := range map[string]func(*FSM, *raft.Log){
		"single": func(f *FSM, log *raft.Log) { f.Apply(log) },
		"batch":  func(f *FSM, log *raft.Log) { f.ApplyBatch([]*raft.Log{log}) },
	} {
		logs := tokenLog(t)
		f := restarted(t, 9, logs)
		logged := f.ACLView()
		apply(f, &raft.Log{Index: 10, Data: logs[1].Data})
		wantTokens(t, name, f.ACLView(), "kept", "old")
		select {
		case <-logged.Abandoned():
		default:
			t.Errorf("%s: cached grants stay valid", name)
		}
	}
}

func TestNewerSnapshotOverridesLoggedTokens(t *testing.T) {
	if f := restarted(t, 20, tokenLog(t)); f.ACLView() != f.View() {
		t.Error("entries that are older than the snapshot were applied to it")
	}
}
