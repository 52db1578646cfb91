//go:build unix

package catalog

import (
	"bytes"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/messages/wire"
)

var benchNodes = flag.Int("nodes", 1000, "for BenchmarkRestore and BenchmarkSnapshot; each node has 10 instances and 100 keys, as in make scale")

// reportCPU reports the CPU time of the process for each operation, with that of the garbage collector. The benchmark calls
// end after its loop.
func reportCPU(b *testing.B) (end func()) {
	now := func() time.Duration {
		var used syscall.Rusage
		if err := syscall.Getrusage(syscall.RUSAGE_SELF, &used); err != nil {
			b.Fatal(err)
		}
		return time.Duration(used.Utime.Nano() + used.Stime.Nano())
	}
	b.ReportAllocs()
	runtime.GC()
	b.ResetTimer()
	began := now()
	return func() { b.ReportMetric(float64((now()-began).Nanoseconds())/1e3/float64(b.N), "cpu-µs/op") }
}

// BenchmarkWrites encodes and applies the writes of make sidebyside, alone and in batches. One operation is one entry.
func BenchmarkWrites(b *testing.B) {
	kv := func(n int) (wire.MessageType, any) {
		return wire.KVSRequestType, &wire.KVSRequest{Datacenter: "dc1", Op: wire.KVSet, DirEnt: wire.DirEntry{
			Key: fmt.Sprint("side-by-side/", n%1000), Value: fmt.Appendf(make([]byte, 90, 100), "%d", n),
		}}
	}
	register := func(n int) (wire.MessageType, any) {
		node, id := fmt.Sprint("side-by-side-load-", n%1000), fmt.Sprint("1a2b3c1798234567-", n)
		return wire.RegisterRequestType, &wire.RegisterRequest{
			Datacenter: "dc1", Node: node, Address: "10.0.0.2", Service: &wire.NodeService{ID: id, Service: fmt.Sprint("load-", n%100), Port: 80},
			Checks: wire.HealthChecks{{Node: node, CheckID: id, Name: "c", Status: wire.HealthPassing, ServiceID: id}},
		}
	}
	for _, c := range []struct {
		name  string
		batch int
		write func(int) (wire.MessageType, any)
	}{{"key", 1, kv}, {"key", 32, kv}, {"instance", 1, register}, {"instance", 8, register}} {
		b.Run(fmt.Sprint(c.name, "/", c.batch), func(b *testing.B) {
			a := newTestFSM(b)
			a.KeepHistory(8 << 20)
			ballast := make([]byte, 64<<20) // a busy agent collects its garbage no more often
			logs := make([]raft.Log, c.batch)
			var batch []*raft.Log
			end := reportCPU(b)
			for n := range b.N {
				data, err := wire.Encode(c.write(n))
				if err != nil {
					b.Fatal(err)
				}
				logs[len(batch)] = raft.Log{Index: uint64(n + 1), Data: data}
				if batch = append(batch, &logs[len(batch)]); len(batch) == c.batch {
					a.ApplyBatch(batch)
					batch = batch[:0]
				}
			}
			end()
			runtime.KeepAlive(ballast)
		})
	}
}

// largeSnapshot returns a snapshot like that of make scale.
func largeSnapshot(b *testing.B) []byte {
	a, random := newTestFSM(b), rand.New(rand.NewPCG(1, 1))
	for i := range 10 * *benchNodes {
		n, service := i%*benchNodes, fmt.Sprintf("service-%04d", i%max(1, *benchNodes/10))
		node, address, id := fmt.Sprintf("node-%05d", n), fmt.Sprintf("10.0.%d.%d", n>>8, n&255), fmt.Sprint(service, "-", i)
		a.apply(wire.RegisterRequestType, &wire.RegisterRequest{
			Datacenter: "dc1", ID: fmt.Sprintf("40000000-0000-4000-8000-%012x", n), Node: node, Address: address,
			TaggedAddresses: map[string]string{"lan": address, "wan": address}, NodeMeta: map[string]string{wire.MetaSegmentKey: ""},
			Service: &wire.NodeService{ID: id, Service: service, Tags: []string{"v1", "primary"}, Port: 8000 + i%1000, Meta: map[string]string{"version": "1.2.3"}},
			Checks: wire.HealthChecks{
				{Node: node, CheckID: "host", Name: "Host check", Status: wire.HealthPassing, Output: "Host alive and reachable"},
				{
					Node: node, CheckID: "service:" + id, Name: "Service '" + service + "' check", Status: wire.HealthPassing,
					Output: "HTTP GET http://localhost:8080/health: 200 OK", ServiceID: id, Type: "http",
				},
			},
		})
	}
	for i := range 100 * *benchNodes {
		value := []byte("\n...")
		for len(value) < 100 {
			value = fmt.Appendf(value, "%016x", random.Uint64())
		}
		a.apply(wire.KVSRequestType, &wire.KVSRequest{Op: wire.KVSet, DirEnt: wire.DirEntry{Key: fmt.Sprintf("apps/%04d/settings/%07d", i%1000, i), Value: value}})
	}
	var buf bytes.Buffer
	if err := WriteState(&buf, a.View()); err != nil {
		b.Fatal(err)
	}
	return buf.Bytes()
}

func restoredFSM(b *testing.B, snapshot []byte) *FSM {
	f := NewFSM()
	if err := f.Restore(io.NopCloser(bytes.NewReader(snapshot))); err != nil {
		b.Fatal(err)
	}
	return f
}

// BenchmarkRestore also reports the size of the restored state, and what a collection of garbage costs with it.
func BenchmarkRestore(b *testing.B) {
	snapshot := largeSnapshot(b)
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	var f *FSM
	end := reportCPU(b)
	for b.Loop() {
		f = restoredFSM(b, snapshot)
	}
	end()
	runtime.GC()
	began := time.Now()
	runtime.GC()
	b.ReportMetric(float64(time.Since(began).Milliseconds()), "ms/collection")
	runtime.ReadMemStats(&after)
	b.ReportMetric(float64(after.HeapAlloc-before.HeapAlloc)/(1<<20), "live-MiB")
	b.ReportMetric(float64(after.HeapObjects-before.HeapObjects), "live-objects")
	runtime.KeepAlive(f)
	runtime.KeepAlive(snapshot)
}

func BenchmarkSnapshot(b *testing.B) {
	view := restoredFSM(b, largeSnapshot(b)).View()
	end := reportCPU(b)
	for b.Loop() {
		if err := WriteState(io.Discard, view); err != nil {
			b.Fatal(err)
		}
	}
	end()
}
