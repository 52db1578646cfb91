// Package threads runs an agent's Go code on one thread while its work is light and sequential.
//
// With a spare thread, each handoff between goroutines wakes that thread, which finds no work and sleeps again. These wakeups cost
// more than a small request. The agent returns to Go's default at the first sign of parallel work. See docs/design/limits.md.
package threads

import (
	"context"
	"os"
	"runtime"
	"runtime/metrics"
	"sync/atomic"
	"time"

	"github.com/actor-consul/consul/actors/lib/util/tick"
)

const (
	// The load is measured in each interval. One thread suffices after calmIntervals in a row below busyCores of CPU time.
	interval      = 200 * time.Millisecond
	calmIntervals = 5
	busyCores     = 0.3
	// longWork is how long one step of a request may keep other requests waiting.
	longWork = 2 * time.Millisecond
	// On one thread, every checkEvery-th step checks whether maxRunnable goroutines are waiting.
	checkEvery, maxRunnable = 8, 4
	// maxHeap limits the live heap, because the runtime adds threads only between two collections.
	maxHeap = 256 << 20
)

var (
	needed = make(chan struct{}, 1)
	all    atomic.Int64 // GOMAXPROCS before the last reduction
	single atomic.Bool
	steps  atomic.Uint64
)

// Max returns how many threads can run Go code under load. Use it instead of runtime.GOMAXPROCS to size a pool or a limit.
func Max() int { return max(runtime.GOMAXPROCS(0), int(all.Load())) }

// Need requests all threads for at least a second. It does not wait.
func Need() {
	select {
	case needed <- struct{}{}:
	default:
	}
}

// Worked records the duration of one step of a request, and requests all threads if other work may have waited for it.
func Worked(d time.Duration) {
	if d >= longWork || single.Load() && steps.Add(1)%checkEvery == 0 && Runnable() >= maxRunnable {
		Need()
	}
}

// Runnable returns how many goroutines are waiting for a thread.
func Runnable() uint64 { return readMetric("/sched/goroutines/runnable:goroutines") }

func readMetric(name string) uint64 {
	s := []metrics.Sample{{Name: name}}
	metrics.Read(s)
	return s[0].Value.Uint64()
}

// Tune adapts GOMAXPROCS until ctx is done, unless the environment sets it. cpu returns the process's CPU time, or 0 if that is unknown.
func Tune(ctx context.Context, cpu func() time.Duration) {
	if os.Getenv("GOMAXPROCS") != "" {
		return
	}
	defer setSingle(false)
	for calm := 0; ctx.Err() == nil; setSingle(calm >= calmIntervals) {
		if calm++; !staysCalm(ctx, cpu) {
			calm = 0
		}
	}
}

// staysCalm waits for one interval, and reports whether one thread was enough. On one thread, a call of Need ends the wait.
func staysCalm(ctx context.Context, cpu func() time.Duration) bool {
	var interrupt <-chan struct{}
	if single.Load() {
		interrupt = needed
	}
	before, began := cpu(), time.Now()
	select {
	case <-time.After(tick.AlignFine(interval)):
	case <-interrupt:
		return false
	case <-ctx.Done():
		return false
	}
	select {
	case <-needed:
		return false
	default:
		return before > 0 && (cpu()-before).Seconds() < busyCores*time.Since(began).Seconds() && readMetric("/gc/heap/live:bytes") < maxHeap
	}
}

func setSingle(want bool) {
	switch {
	case single.Swap(want) == want:
	case want:
		all.Store(int64(runtime.GOMAXPROCS(0)))
		runtime.GOMAXPROCS(1)
	default:
		runtime.SetDefaultGOMAXPROCS() // follows the container's CPU limit, also when that changes
	}
}
