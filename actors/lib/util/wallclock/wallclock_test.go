package wallclock

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

// TestSleep waits for dates while the wall clock is set. The monotonic clock goes on as always.
func TestSleep(t *testing.T) {
	const jumpAt = time.Hour
	for name, tt := range map[string]struct {
		date, pause, jump time.Duration
		want              time.Duration // by the monotonic clock
	}{
		"on time":             {90 * time.Minute, 0, 0, 90 * time.Minute},
		"suspended":           {48 * time.Hour, 0, 72 * time.Hour, jumpAt},
		"clock was set back":  {2 * time.Hour, 0, -time.Hour, 3 * time.Hour},
		"already over":        {-time.Hour, 30 * time.Second, 0, 30 * time.Second},
		"over after a moment": {time.Second, 30 * time.Second, 0, 30 * time.Second},
		"over without pause":  {-time.Hour, 0, 0, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				start := time.Now()
				now := func() time.Time {
					if time.Since(start) >= jumpAt {
						return time.Now().Round(0).Add(tt.jump)
					}
					return time.Now()
				}
				if !sleep(t.Context(), start.Add(tt.date), tt.pause, now) {
					t.Fatal("it was interrupted")
				}
				if got := time.Since(start); got < tt.want || got > tt.want+LookEvery {
					t.Errorf("it took %v, want %v", got, tt.want)
				}
			})
		})
	}
}

func TestAfterFunc(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		called := make(chan string, 2)
		AfterFunc(time.Now().Add(time.Hour), 0, func() { called <- "kept" })
		stop := AfterFunc(time.Now().Add(time.Minute), 0, func() { called <- "stopped" })
		stop()
		stop()
		time.Sleep(time.Hour)
		synctest.Wait()
		if got := <-called; got != "kept" || len(called) > 0 {
			t.Errorf("%s was called", got)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if Sleep(ctx, time.Now().Add(time.Hour), 0) {
			t.Error("the context does not end the wait")
		}
	})
}

func TestBetween(t *testing.T) {
	from := time.Now()
	for name, tt := range map[string]struct {
		to   time.Time
		want time.Duration
	}{
		"both clocks":        {from.Add(time.Minute), time.Minute},
		"suspended":          {from.Round(0).Add(time.Hour), time.Hour},
		"clock was set back": {from.Add(time.Minute), time.Minute},
	} {
		if got := Between(from, tt.to); got != tt.want {
			t.Errorf("%s: %v, want %v", name, got, tt.want)
		}
	}
}

func TestPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		for _, tt := range []struct {
			pause, took time.Duration
			want        bool
		}{{0, 0, true}, {time.Second, time.Second, true}, {time.Hour, 59 * time.Second, false}, {0, 0, false}} {
			began := time.Now()
			if got := Pause(ctx, tt.pause); got != tt.want || time.Since(began) != tt.took {
				t.Errorf("Pause(%v) = %v after %v, want %v after %v", tt.pause, got, time.Since(began), tt.want, tt.took)
			}
		}
	})
}
