package agent

import (
	"context"
	"os"
	"runtime"
	"time"

	"github.com/actor-consul/consul/actors/lib/util/threads"
	"github.com/actor-consul/consul/actors/lib/util/wallclock"
)

// net/http passes each HTTP/2 frame between several goroutines. With a spare thread, each handoff wakes that thread, and frames are
// written before others can join their batch. A proxy with HTTP/2 traffic therefore runs Go code on one thread while that is enough.
// HTTP/1.1 would save little, and its tail latency would rise.
const (
	// The load is measured more often on one thread, so that a burst soon gets the others back.
	loadInterval, oneThreadInterval = time.Second, 100 * time.Millisecond
	// A process is busy above busyCores of CPU time. On a contended host, one thread never gets that much, but goroutines queue up.
	busyCores, busyRunnable = 0.8, 64
	// requestCredit is how much of the process's CPU time one HTTP/2 request can explain. Credit shrinks by a tenth in each interval.
	requestCredit = 500 * time.Microsecond
)

// proxyLoad holds a process's totals since its start, and the current length of its run queue.
type proxyLoad struct {
	cpu           time.Duration // 0 if unknown
	http2Requests int64
	runnable      uint64
}

// TuneProxyThreads adapts GOMAXPROCS to the load until ctx is done. It does nothing if the environment sets GOMAXPROCS.
func TuneProxyThreads(ctx context.Context, http2Requests func() int64) {
	tuneThreads(ctx, func() proxyLoad { return proxyLoad{processCPUTime(), http2Requests(), threads.Runnable()} })
}

func tuneThreads(ctx context.Context, measure func() proxyLoad) {
	if os.Getenv("GOMAXPROCS") != "" {
		return
	}
	defer runtime.SetDefaultGOMAXPROCS()
	var credit time.Duration
	oneSuffices := func(interval time.Duration) bool {
		before, begun := measure(), time.Now()
		if !wallclock.Pause(ctx, interval) {
			return false
		}
		now := measure()
		used := now.cpu - before.cpu
		credit = max(credit*9/10+time.Duration(now.http2Requests-before.http2Requests)*requestCredit-used, 0)
		return now.cpu > 0 && credit > 0 && used.Seconds() < busyCores*time.Since(begun).Seconds() && now.runnable < busyRunnable
	}
	for interval := loadInterval; ctx.Err() == nil; {
		switch one := oneSuffices(interval); {
		case one && interval == loadInterval:
			interval = oneThreadInterval
			runtime.GOMAXPROCS(1)
		case !one && interval == oneThreadInterval:
			interval = loadInterval
			runtime.SetDefaultGOMAXPROCS() // follows the container's CPU limit, also when that changes
		}
	}
}
