package tick

import (
	"math"
	"testing"
	"testing/synctest"
	"time"
)

func TestTimersShareTicksAndKeepTheirPeriods(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p phase
		time.Sleep(123 * time.Millisecond)
		p.start()
		origin := time.Now()
		for _, period := range []time.Duration{snapshotStep, time.Second, 2 * time.Second, 5 * time.Second} {
			time.Sleep(period / 7)
			first, step := p.align(period), min(period, probeStep)
			if (first - period).Abs() > step/2 {
				t.Errorf("a delay of %v became %v", period, first)
			}
			time.Sleep(first)
			for range 100 {
				time.Sleep(3 * time.Millisecond) // the timer fires late
				fired := time.Now()
				time.Sleep(p.align(period))
				if off, took := time.Since(origin)%step, Elapsed(fired, time.Now()); off != 0 || took != period {
					t.Fatalf("a timer of %v fired after %v, %v past a tick", period, took, off)
				}
			}
		}
	})
}

func TestUnchangedDelays(t *testing.T) {
	Start()
	synctest.Test(t, func(t *testing.T) {
		var started, unstarted phase
		started.start()
		Start()
		time.Sleep(123 * time.Millisecond)
		for _, d := range []time.Duration{-time.Second, 0, 100 * time.Millisecond, math.MaxInt64} {
			if got := started.align(d); got != d {
				t.Errorf("a delay of %v became %v", d, got)
			}
		}
		if a, b := unstarted.align(time.Second), Align(time.Second); a != time.Second || b != time.Second {
			t.Errorf("a second became %v before the start, and %v on a virtual clock", a, b)
		}
	})
}
