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

var process = tuner{needed: make(chan struct{}, 1)}

type tuner struct {
	needed chan struct{}
	all    atomic.Int64 // GOMAXPROCS before the last reduction
	single atomic.Bool
	steps  atomic.Uint64
}

// Max returns how many threads can run Go code under load. Use it instead of runtime.GOMAXPROCS to size a pool or a limit.
func Max() int { return max(runtime.GOMAXPROCS(0), int(process.all.Load())) }

// Need requests all threads for at least a second. It does not wait.
func Need() { process.need() }

// Worked records the duration of one step of a request, and requests all threads if other work may have waited for it.
func Worked(d time.Duration) { process.worked(d) }

// Tune adapts GOMAXPROCS until ctx is done. cpu returns the process's CPU time, or 0 if that is unknown. Tune does nothing if the
// environment sets GOMAXPROCS.
func Tune(ctx context.Context, cpu func() time.Duration) { process.tune(ctx, cpu) }

// Runnable returns how many goroutines are waiting for a thread.
func Runnable() uint64 { return readMetric("/sched/goroutines/runnable:goroutines") }

func readMetric(name string) uint64 {
	s := []metrics.Sample{{Name: name}}
	metrics.Read(s)
	return s[0].Value.Uint64()
}

func (t *tuner) need() {
	select {
	case t.needed <- struct{}{}:
	default:
	}
}

func (t *tuner) worked(d time.Duration) {
	if d >= longWork || t.single.Load() && t.steps.Add(1)%checkEvery == 0 && Runnable() >= maxRunnable {
		t.need()
	}
}

func (t *tuner) tune(ctx context.Context, cpu func() time.Duration) {
	if os.Getenv("GOMAXPROCS") != "" {
		return
	}
	defer t.setSingle(false)
	for calm := 0; ctx.Err() == nil; t.setSingle(calm >= calmIntervals) {
		if calm++; !t.staysCalm(ctx, cpu) {
			calm = 0
		}
	}
}

// staysCalm waits for one interval, and reports whether one thread was enough. On one thread, a call of need ends the wait.
func (t *tuner) staysCalm(ctx context.Context, cpu func() time.Duration) bool {
	var needed <-chan struct{}
	if t.single.Load() {
		needed = t.needed
	}
	before, began := cpu(), time.Now()
	select {
	case <-time.After(tick.AlignFine(interval)):
	case <-needed:
		return false
	case <-ctx.Done():
		return false
	}
	select {
	case <-t.needed:
		return false
	default:
		return before > 0 && (cpu()-before).Seconds() < busyCores*time.Since(began).Seconds() && readMetric("/gc/heap/live:bytes") < maxHeap
	}
}

func (t *tuner) setSingle(single bool) {
	switch {
	case t.single.Swap(single) == single:
	case single:
		t.all.Store(int64(runtime.GOMAXPROCS(0)))
		runtime.GOMAXPROCS(1)
	default:
		runtime.SetDefaultGOMAXPROCS() // follows the container's CPU limit, also when that changes
	}
}
