package supervisor

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
)

func TestDispatcherRunsFunctionsAroundItsStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const rounds = 1000
		var ran atomic.Int64
		for range rounds {
			d := newPinnedDispatcher("a")
			go d.stop()
			d.Schedule(func() { ran.Add(1) })
		}
		synctest.Wait()
		if got := ran.Load(); got != rounds {
			t.Errorf("%d of %d functions ran", got, rounds)
		}
	})
}
