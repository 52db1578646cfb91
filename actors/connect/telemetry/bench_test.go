//go:build unix

package telemetry

import (
	"math/rand/v2"
	"runtime"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/actor-consul/consul/messages/telemetry"
	"github.com/actor-consul/consul/messages/trafficrpc"
	"github.com/actor-consul/consul/messages/wire"
)

// largeMeshReports returns the encoded report of each of 5,000 agents. Each has one proxy with ten upstreams and ten callers, and
// each sample has 120 requests in twelve buckets. One pair in a hundred is failing.
func largeMeshReports(b *testing.B, now time.Time) (reports [][]byte) {
	const proxies, upstreams = 5000, 10
	name := func(i int) string { return "service-" + strconv.Itoa((i+proxies)%proxies) }
	for _, i := range rand.New(rand.NewPCG(1, 2)).Perm(proxies) {
		var latency telemetry.Histogram
		for bucket := range uint8(12) {
			latency = append(latency, telemetry.Bucket{Index: 20 + bucket, Count: 10})
		}
		record := recordOf(name(i))
		for n := 1; n <= upstreams; n++ {
			out, in := outbound(name(i+n*n), counts{Requests: 120, Errors: 1}), inbound(name(i-n*n), counts{Requests: 120, Errors: 1})
			if i%100 == 0 {
				out.Errors = 60
			}
			out.Latency, in.Latency = latency, latency
			record.Samples = append(record.Samples, out, in)
		}
		buffer := newBuffer("node-"+strconv.Itoa(i), "dc1", 1)
		buffer.record(record, now)
		encoded, err := wire.Encode(0, buffer.next(now))
		if err != nil {
			b.Fatal(err)
		}
		reports = append(reports, encoded[1:])
	}
	return reports
}

func cpuTime(b *testing.B) time.Duration {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		b.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

func liveHeap() float64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return float64(stats.HeapAlloc) / (1 << 20)
}

// BenchmarkLargeMesh measures the leader with 50,000 pairs, which both sides report. It leaves out the network and authorization.
func BenchmarkLargeMesh(b *testing.B) {
	p := newPipeline(storeBudget)
	reports, sequence := largeMeshReports(b, p.now), uint64(0)
	round := func(b *testing.B, after time.Duration) {
		p.wait(after)
		sequence++
		for _, encoded := range reports {
			var report trafficrpc.Report
			err := wire.Decode(encoded, len(encoded), &report)
			if report.Sequence = sequence; err != nil || p.store.add(&report, verifyAll(&report, nil), p.now) > 0 {
				b.Fatalf("a report was not stored at resolution %d with %d bytes: %v", p.store.resolution, p.store.used, err)
			}
		}
	}
	before := liveHeap()
	for range 15 { // fill every step of the history with few reports
		round(b, 5*time.Minute)
	}
	for range 12 {
		round(b, 30*time.Second)
	}
	b.Run("reports", func(b *testing.B) {
		began := cpuTime(b)
		for b.Loop() {
			round(b, p.store.reportInterval())
		}
		b.ReportMetric(float64(cpuTime(b)-began)/float64(b.N)/float64(p.store.reportInterval()), "cores")
		b.ReportMetric(liveHeap()-before, "heap-MiB")
		b.ReportMetric(float64(p.store.used)/(1<<20), "counted-MiB")
		b.ReportMetric(float64(p.store.resolution+1), "resolution")
	})
	for name, q := range map[string]trafficrpc.Query{
		"read-all": {}, "read-failing": {Failing: true}, "read-service": {Service: "service-7", Window: time.Hour, Series: true},
	} {
		b.Run(name, func(b *testing.B) {
			began := cpuTime(b)
			for b.Loop() {
				p.summary(b, q)
			}
			b.ReportMetric((cpuTime(b)-began).Seconds()*1000/float64(b.N), "cpu-ms/op")
		})
	}
	runtime.KeepAlive(reports)
}
