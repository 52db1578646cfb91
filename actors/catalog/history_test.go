package catalog

import (
	"bytes"
	"fmt"
	"io"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/messages/wire"
)

const writerAccessor, writerSecret = "bbbbbbbb-0000-0000-0000-000000000001", "bbbbbbbb-0000-0000-0000-000000000002"

// withWriter returns an FSM with a history of keys, and with a token.
func withWriter(t testing.TB, keyBytes int) *testFSM {
	a := newTestFSM(t)
	a.KeepHistory(keyBytes, "k")
	token := &wire.ACLToken{AccessorID: writerAccessor, SecretID: writerSecret, Description: "CI"}
	if err := a.apply(wire.ACLTokenSetRequestType, &wire.ACLTokenBatchSet{Tokens: []*wire.ACLToken{token}}); err != nil {
		t.Fatal(err)
	}
	return a
}

func keyEntry(t testing.TB, key, value, token string) []byte {
	data, err := wire.Encode(wire.KVSRequestType, &wire.KVSRequest{Op: wire.KVSet, DirEnt: wire.DirEntry{Key: key, Value: []byte(value)}, WriteRequest: wire.WriteRequest{Token: token}})
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// TestHistoryComesFromTheLog checks that a server which applies an entry late has the time of the leader, and that snapshots have
// nothing of the history.
func TestHistoryComesFromTheLog(t *testing.T) {
	then := time.Date(2020, 1, 2, 3, 4, 5, 0, time.UTC)
	var snapshots [2]bytes.Buffer
	var a *testFSM
	for i, keyBytes := range []int{0, 1 << 20} {
		a = withWriter(t, keyBytes)
		a.ApplyBatch([]*raft.Log{{Index: 2, Data: keyEntry(t, "k", "a", ""), AppendedAt: then}, {Index: 3, Data: keyEntry(t, "k", "b", writerSecret), AppendedAt: then}})
		if err := WriteState(&snapshots[i], a.View()); err != nil {
			t.Fatal(err)
		}
	}
	if !bytes.Equal(snapshots[0].Bytes(), snapshots[1].Bytes()) {
		t.Error("the history changes snapshots")
	}
	if v := a.View().KeyVersions(nil, "k"); len(v) != 2 || !v[0].Time.Equal(then) || v[0].Author.Description != "CI" || v[1].Author != nil {
		t.Errorf("versions: %+v", v)
	}
	a.idx = 3
	a.apply(wire.ACLTokenSetRequestType, &wire.ACLTokenBatchSet{Tokens: []*wire.ACLToken{{AccessorID: writerAccessor, SecretID: writerSecret, Name: "alice", Description: "renamed"}}})
	a.applyBytes(keyEntry(t, "k", "c", writerSecret))
	if v := a.View().KeyVersions(nil, "k"); v[0].Author.Description != "alice (renamed)" || v[1].Author.Description != "CI" {
		t.Errorf("authors after a change of the token: %+v, %+v", v[0].Author, v[1].Author)
	}
	if err := a.Restore(io.NopCloser(&snapshots[1])); err != nil {
		t.Fatal(err)
	}
	a.Apply(&raft.Log{Index: 4, Data: keyEntry(t, "k", "c", "")})
	if v := a.View().KeyVersions(nil, "k"); len(v) != 2 || string(v[1].Value) != "b" || !v[1].Time.IsZero() {
		t.Errorf("versions after a restore: %+v", v)
	}
}

// BenchmarkKeyHistory applies entries that change 10,000 keys with values of 100 bytes, one at a time.
func BenchmarkKeyHistory(b *testing.B) {
	for _, token := range []string{"", writerSecret} {
		var entries [][]byte
		for i := range 20_000 {
			entries = append(entries, keyEntry(b, fmt.Sprint("config/app/", i%10_000), fmt.Sprintf("%100d", i), token))
		}
		for _, keyBytes := range []int{0, 8 << 20} {
			b.Run(fmt.Sprintf("token=%t/history=%t", token != "", keyBytes > 0), func(b *testing.B) {
				a := withWriter(b, keyBytes)
				b.ReportAllocs()
				for i := 0; b.Loop(); i++ {
					a.applyBytes(entries[i%len(entries)])
				}
			})
		}
	}
}
