package catalog

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/hashicorp/go-memdb"
	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/messages/wire"
)

// TestBatches applies the same entries one by one and in random batches. The results and
// the states must be equal.
func TestBatches(t *testing.T) {
	for seed := range uint64(tier.Size(20, 200)) {
		rng := rand.New(rand.NewPCG(seed, 0))
		single, batched := populated(t), populated(t)
		logs := randomEntries(t, rng, single.idx+1)
		var want, got []any
		for _, log := range logs {
			want = append(want, single.Apply(log))
		}
		for rest := logs; len(rest) > 0; {
			n := 1 + rng.IntN(len(rest))
			got = append(got, batched.ApplyBatch(rest[:n])...)
			rest = rest[n:]
		}
		for i := range want {
			if !reflect.DeepEqual(got[i], want[i]) && fmt.Sprint(got[i]) != fmt.Sprint(want[i]) {
				t.Errorf("seed %d: the result of entry %d is %v, want %v", seed, i, got[i], want[i])
			}
		}
		equalText(t, fmt.Sprintf("seed %d: state", seed), dump(t, batched.View()), dump(t, single.View()))
		equalText(t, fmt.Sprintf("seed %d: changes", seed), changesOf(batched), changesOf(single))
		if got, want := batched.View().LastIndex(), single.View().LastIndex(); got != want {
			t.Errorf("seed %d: LastIndex = %d, want %d", seed, got, want)
		}
	}
}

// randomEntries returns a few entries of random types. Some are refused or cannot be
// decoded.
func randomEntries(t *testing.T, rng *rand.Rand, first uint64) (logs []*raft.Log) {
	for i := range 1 + rng.IntN(20) {
		log := &raft.Log{Index: first + uint64(i), Term: 1, Type: raft.LogCommand}
		switch n := rng.IntN(len(sampleEntries) + 3); n {
		case len(sampleEntries):
			log.Data = []byte{120, 0x80} // unknown type
		case len(sampleEntries) + 1:
			log.Data = []byte{byte(wire.KVSRequestType), 0xc1} // invalid msgpack
		case len(sampleEntries) + 2:
			log.Data = []byte{}
		default:
			data, err := wire.Encode(sampleEntries[n].typ, sampleEntries[n].req)
			if err != nil {
				t.Fatal(err)
			}
			log.Data = data
		}
		logs = append(logs, log)
	}
	return logs
}

func changesOf(a *testFSM) string {
	index, changes, whole := a.View().ChangesSince(nil, 0, 1<<20)
	return fmt.Sprint(index, changes, whole)
}

// TestBatchIsAtomic: when a watcher is woken by a batch, the whole batch is visible.
func TestBatchIsAtomic(t *testing.T) {
	a := newTestFSM(t)
	watch := memdb.NewWatchSet()
	if _, entry := a.View().KVSGet(watch, "k"); entry != nil {
		t.Fatal("the key exists already")
	}
	before := a.View()
	set := func(index uint64, value string) *raft.Log {
		data, err := wire.Encode(wire.KVSRequestType, &wire.KVSRequest{Op: wire.KVSet, DirEnt: wire.DirEntry{Key: "k", Value: []byte(value)}})
		if err != nil {
			t.Fatal(err)
		}
		return &raft.Log{Index: index, Data: data}
	}
	a.ApplyBatch([]*raft.Log{set(1, "one"), set(2, "two"), set(3, "three")})
	<-before.Next()
	if err := watch.WatchCtx(t.Context()); err != nil {
		t.Errorf("the watcher of the key was not woken: %v", err)
	}
	if _, entry := a.View().KVSGet(nil, "k"); string(entry.Value) != "three" || entry.CreateIndex != 1 || entry.ModifyIndex != 3 {
		t.Errorf("the key is %+v", entry)
	}
}

// TestPanicInABatch: the entries before one that panics are applied, and none after it.
func TestPanicInABatch(t *testing.T) {
	a := newTestFSM(t)
	typ := panickingType(t)
	key, err := wire.Encode(wire.KVSRequestType, &wire.KVSRequest{Op: wire.KVSet, DirEnt: wire.DirEntry{Key: "k"}})
	if err != nil {
		t.Fatal(err)
	}
	results := a.ApplyBatch([]*raft.Log{{Index: 1, Data: key}, {Index: 2, Data: key}, {Index: 3, Data: []byte{byte(typ), 0x80}}, {Index: 4, Data: key}})
	if results[0] != true || results[1] != true {
		t.Errorf("the results of the entries before are %v", results[:2])
	}
	for i, result := range results[2:] {
		if _, failed := result.(error); !failed {
			t.Errorf("the result of entry %d is %v, want an error", i+3, result)
		}
	}
	if _, entry := a.View().KVSGet(nil, "k"); entry == nil || a.View().LastIndex() != 2 {
		t.Errorf("the key is %+v at index %d", entry, a.View().LastIndex())
	}
}

// BenchmarkApplyBatch registers services on 200 nodes. One operation is one entry.
func BenchmarkApplyBatch(b *testing.B) {
	for _, size := range []int{1, 4, 16, 64} {
		b.Run(fmt.Sprint(size), func(b *testing.B) {
			a := newTestFSM(b)
			b.ReportAllocs()
			for n := 0; n < b.N; n += size {
				var logs []*raft.Log
				for i := range size {
					node := fmt.Sprintf("node-%03d", (n+i)%200)
					data, err := wire.Encode(wire.RegisterRequestType, &wire.RegisterRequest{
						Node: node, Address: "10.0.0.1", Service: &wire.NodeService{ID: "s", Service: fmt.Sprintf("service-%d", (n+i)%10), Port: n},
						Check: &wire.HealthCheck{Node: node, CheckID: "c", ServiceID: "s", Status: "passing"},
					})
					if err != nil {
						b.Fatal(err)
					}
					logs = append(logs, &raft.Log{Index: uint64(n + i + 1), Data: data})
				}
				a.ApplyBatch(logs)
			}
		})
	}
}
