package dataplane

import (
	"context"
	"net/netip"
	"runtime"
	"runtime/metrics"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/request/memory"
	"github.com/actor-consul/consul/actors/lib/util/wallclock"
)

const (
	// memoryCheckInterval is how often the process measures its memory.
	memoryCheckInterval = 100 * time.Millisecond
	// New connections and requests are rejected from rejectPercent of the memory limit until usage falls below resumePercent. The rest is
	// for garbage, and for the traffic of open connections.
	rejectPercent, resumePercent = 80, 70
	// recollectEvery is how often an overloaded process collects garbage. It would otherwise not notice that connections have closed.
	recollectEvery = 2 * time.Second
)

// memoryGuard keeps the proxies of a process within its memory limit. It is safe for concurrent use.
type memoryGuard struct {
	limit      int64          // bytes; 0 if unknown
	buffers    *memory.Budget // for the large buffers of bulk transfers
	overloaded atomic.Bool
	rejected   atomic.Int64 // connections and requests, since the process became overloaded
}

func newMemoryGuard(limit int64) *memoryGuard {
	return &memoryGuard{limit: limit, buffers: memory.New(0, limit/2)}
}

// admit reports whether there is memory for a new connection or request.
func (g *memoryGuard) admit() bool {
	if g.overloaded.Load() {
		g.rejected.Add(1)
		return false
	}
	return true
}

// watch measures the memory in use until ctx is done.
func (g *memoryGuard) watch(ctx context.Context, log *zap.Logger, inUse func() int64) {
	for g.limit > 0 && wallclock.Pause(ctx, memoryCheckInterval) {
		if inUse() < g.limit/100*rejectPercent {
			continue
		}
		g.overloaded.Store(true)
		log.Warn("rejecting new connections and requests: the memory limit is nearly reached; raise MemoryMax, the container's limit or GOMEMLIMIT", zap.Int64("limit", g.limit))
		for inUse() >= g.limit/100*resumePercent && wallclock.Pause(ctx, recollectEvery) {
			runtime.GC()
		}
		g.overloaded.Store(false)
		if ctx.Err() == nil {
			log.Info("accepting new connections and requests again", zap.Int64("rejected", g.rejected.Swap(0)))
		}
	}
}

// memoryInUse returns the bytes that a garbage collection cannot free.
func memoryInUse() (total int64) {
	samples := []metrics.Sample{
		{Name: "/gc/heap/live:bytes"}, {Name: "/memory/classes/heap/stacks:bytes"},
		{Name: "/memory/classes/metadata/other:bytes"}, {Name: "/memory/classes/metadata/mspan/inuse:bytes"}, {Name: "/memory/classes/other:bytes"},
	}
	metrics.Read(samples)
	for _, s := range samples {
		total += int64(s.Value.Uint64())
	}
	return total
}

// takeBulk reserves the large buffers for one direction of a transfer: to read ahead, to copy and to coalesce writes. ok is false
// if the budget is used up. A nil budget has no limit.
func takeBulk(budget *memory.Budget) (account memory.Account, ok bool) {
	account = budget.Open(netip.Addr{})
	ok = account.TryTake(3 * int64(len(large{})))
	return account, ok
}
