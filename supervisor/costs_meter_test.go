package supervisor

import (
	"math"
	"regexp"
	"runtime"
	"runtime/metrics"
	"strconv"
	"time"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
)

type allocations struct{ count, bytes int64 }

func (a allocations) minus(b allocations) allocations {
	return allocations{a.count - b.count, a.bytes - b.bytes}
}

func (a allocations) min(b allocations) allocations {
	return allocations{min(a.count, b.count), min(a.bytes, b.bytes)}
}

// allocationMeter returns the total allocations of a cluster's agents once they are idle. If they stay busy, a difference between two
// readings is too high, and a later round replaces it.
type allocationMeter func() allocations

func awaitIdle(idle func() bool) bool { return realtime.Poll(100*time.Microsecond, time.Second, idle) }

// processMeter counts the allocations of this process.
func processMeter() allocationMeter {
	samples := []metrics.Sample{
		{Name: "/sched/goroutines/running:goroutines"}, {Name: "/sched/goroutines/runnable:goroutines"}, {Name: "/sched/goroutines/not-in-go:goroutines"},
	}
	idleSyscalls := uint64(math.MaxUint64) // some goroutines never return from a system call
	alone := func() bool {
		metrics.Read(samples)
		running, runnable, syscalls := samples[0].Value.Uint64(), samples[1].Value.Uint64(), samples[2].Value.Uint64()
		idleSyscalls = min(idleSyscalls, syscalls)
		return running <= 1 && runnable == 0 && syscalls == idleSyscalls
	}
	var stats runtime.MemStats
	return func() allocations {
		if !awaitIdle(func() bool {
			for i := 0; i < 20 && !alone(); i++ { // most work ends sooner than the shortest sleep
				runtime.Gosched()
			}
			if !alone() {
				return false
			}
			runtime.ReadMemStats(&stats) // it also polls the network, so an unread message makes a goroutine runnable
			return alone()
		}) {
			runtime.ReadMemStats(&stats)
		}
		return allocations{int64(stats.Mallocs), int64(stats.TotalAlloc)}
	}
}

var profileTotal = regexp.MustCompile(`(?m)^# (Mallocs|TotalAlloc) = (\d+)$`)

// profileMeter counts the allocations of other processes from their heap profiles, less the cost of those profiles.
func profileMeter(profiles func() string) allocationMeter {
	var overhead, last allocations
	added := func() allocations {
		totals := map[string]int64{}
		for _, m := range profileTotal.FindAllStringSubmatch(profiles(), -1) {
			n, _ := strconv.ParseInt(m[2], 10, 64) // the expression matches only digits
			totals[m[1]] += n
		}
		previous := last
		last = allocations{totals["Mallocs"], totals["TotalAlloc"]}
		return last.minus(previous)
	}
	overhead = added()
	for range 20 {
		overhead = overhead.min(added())
	}
	var total allocations
	return func() allocations {
		awaitIdle(func() bool {
			const noise = 20 // the profiles do not always need the same number of allocations
			more := added().minus(overhead)
			total = allocations{total.count + more.count, total.bytes + more.bytes}
			return more.count <= noise
		})
		return total
	}
}
