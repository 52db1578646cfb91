package threads

import (
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestThreadsFollowTheLoad(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(0))
	runtime.SetDefaultGOMAXPROCS()
	cores := runtime.GOMAXPROCS(0)
	for name, tt := range map[string]struct {
		env    string
		scale  float64 // of the CPU time
		adapts bool
	}{"default": {"", 1, true}, "explicit GOMAXPROCS": {"2", 1, false}, "unknown CPU time": {"", 0, false}} {
		t.Setenv("GOMAXPROCS", tt.env)
		synctest.Test(t, func(t *testing.T) {
			var cpu atomic.Int64
			cpu.Store(int64(tt.scale))
			needed = make(chan struct{}, 1) // virtual time requires a channel of its own bubble
			go Tune(t.Context(), func() time.Duration { return time.Duration(cpu.Load()) })
			for _, step := range []struct {
				name      string
				work      time.Duration // of one step, before the intervals
				cores     float64
				intervals int
				single    bool
			}{
				{"the start", 0, 0.01, calmIntervals - 1, false},
				{"a quiet second", 0, 0.01, 1, true},
				{"light requests", longWork / 2, 0.2, 10, true},
				{"a long step", longWork, 0, 0, false},
				{"a short lull", 0, 0.01, calmIntervals - 1, false},
				{"another long step", longWork, 0.01, calmIntervals, false},
				{"a longer lull", 0, 0.01, 1, true},
				{"a burst", 0, 0.5, 1, false},
				{"lasting load", 0, 0.4, 30, false},
				{"the load", 0, 0.01, calmIntervals, true},
			} {
				Worked(step.work)
				synctest.Wait()
				for range step.intervals {
					cpu.Add(int64(tt.scale * step.cores * float64(interval)))
					time.Sleep(interval)
					synctest.Wait()
				}
				want, one := cores, step.single && tt.adapts
				if one {
					want = 1
				}
				if got := runtime.GOMAXPROCS(0); got != want || single.Load() != one || one && all.Load() != int64(cores) {
					t.Errorf("%s: %d of %d threads after %s, want %d of %d", name, got, all.Load(), step.name, want, cores)
				}
			}
		})
	}
}

func TestBacklogNeedsThreads(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	needed = make(chan struct{}, 1)
	single.Store(true)
	defer single.Store(false)
	for range 4 * maxRunnable {
		go func() {
			for t.Context().Err() == nil {
				runtime.Gosched()
			}
		}()
	}
	for range checkEvery {
		Worked(0)
	}
	if len(needed) == 0 {
		t.Errorf("%d goroutines are waiting, but no threads were requested", Runnable())
	}
}

func TestMaxIgnoresTheReduction(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(8))
	defer all.Store(0)
	setSingle(true)
	defer setSingle(false)
	if Max() != 8 || runtime.GOMAXPROCS(0) != 1 {
		t.Errorf("Max is %d with %d threads, want 8 with 1", Max(), runtime.GOMAXPROCS(0))
	}
}
