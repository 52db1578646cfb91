package agent

import (
	"errors"
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/util/threads"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

func TestThreadsFollowTheLoad(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(0))
	runtime.SetDefaultGOMAXPROCS()
	all := runtime.GOMAXPROCS(0)
	if all == 1 {
		agenttest.Require(t, errors.New("only one CPU is available; use a machine with two"))
	}
	for name, tt := range map[string]struct {
		env   string
		scale float64 // of the CPU time
		few   int
	}{"default": {"", 1, 1}, "explicit GOMAXPROCS": {"2", 1, all}, "unknown CPU time": {"", 0, all}} {
		t.Setenv("GOMAXPROCS", tt.env)
		synctest.Test(t, func(t *testing.T) {
			var load atomic.Pointer[proxyLoad]
			load.Store(&proxyLoad{})
			go tuneThreads(t.Context(), func() proxyLoad { return *load.Load() })
			synctest.Wait()
			for _, step := range []struct {
				name            string
				cores           float64
				requests        int64 // in each interval
				runnable        uint64
				intervals, want int
			}{
				{"idling", 0.001, 0, 0, 20, all},
				{"mostly other protocols", 0.3, 5, 0, 20, all},
				{"moderate HTTP/2 traffic", 0.7, 500, 30, 10, tt.few},
				{"a pause", 0.001, 0, 0, 20, tt.few},
				{"a burst", 0.9, 900, 0, 1, all},
				{"lasting load", 1.5, 1200, 0, 30, all},
				{"a short lull", 0.1, 100, 0, 9, all},
				{"a longer lull", 0.1, 100, 0, 1, tt.few},
				{"a backlog on a contended host", 0.3, 300, 100, 1, all},
				{"the backlog", 0.3, 300, 0, 10, tt.few},
				{"a change to other protocols", 0.3, 0, 0, 50, all},
			} {
				for range step.intervals {
					last, used := load.Load(), time.Duration(tt.scale*step.cores*float64(oneThreadInterval))
					load.Store(&proxyLoad{last.cpu + used, last.http2Requests + step.requests, step.runnable})
					time.Sleep(oneThreadInterval)
					synctest.Wait()
				}
				if got := runtime.GOMAXPROCS(0); got != step.want {
					t.Errorf("%s: %d threads after %s, want %d", name, got, step.name, step.want)
				}
			}
		})
	}
}

func TestLoadIsMeasured(t *testing.T) {
	before := processCPUTime()
	for range 2*busyRunnable + runtime.GOMAXPROCS(0) {
		go func() {
			for t.Context().Err() == nil {
				runtime.Gosched()
			}
		}()
	}
	for deadline := time.Now().Add(time.Minute); ; runtime.Gosched() {
		used := processCPUTime()
		if (used > before || runtime.GOOS == "windows") && threads.Runnable() > busyRunnable {
			break
		}
		if time.Now().After(deadline) {
			t.Fatalf("measured %s of CPU time and %d runnable goroutines", used-before, threads.Runnable())
		}
	}
}
