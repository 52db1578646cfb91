// Package wallclock is for what waits for a date, such as the renewal of a certificate. Timers run on the monotonic clock,
// which stands still while a machine is suspended, and does not follow when the time is corrected. A timer for a date may
// therefore fire days late.
package wallclock

import (
	"context"
	"time"
)

// LookEvery is how often a wait compares its date with the wall clock.
const LookEvery = 10 * time.Second

// Since returns the time that has passed since a moment of this process. If the clocks disagree, the one that says more
// counts: an answer in a cache is then too old rather than too new.
func Since(t time.Time) time.Duration { return Between(t, time.Now()) }

// Between is Since for another moment than the present one.
func Between(from, to time.Time) time.Duration {
	return max(to.Sub(from), to.Round(0).Sub(from.Round(0))) // Round(0) removes the monotonic clock
}

// Sleep waits until a date, but at least for pause. A date that is always in the past, because the clock of another machine
// is wrong, thus leads to no loop without a pause. It returns false if ctx has ended before.
func Sleep(ctx context.Context, date time.Time, pause time.Duration) bool {
	return sleep(ctx, date, pause, time.Now)
}

// Pause waits for a duration, such as that between two attempts. For this, the monotonic clock is the right one. It returns false if
// ctx has ended before.
func Pause(ctx context.Context, d time.Duration) bool {
	if d <= 0 {
		return ctx.Err() == nil
	}
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return ctx.Err() == nil
	case <-ctx.Done():
		return false
	}
}

// AfterFunc calls f on a goroutine when Sleep would return true, unless stop is called before.
func AfterFunc(date time.Time, pause time.Duration, f func()) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		defer cancel()
		if Sleep(ctx, date, pause) {
			f()
		}
	}()
	return cancel
}

func sleep(ctx context.Context, date time.Time, pause time.Duration, now func() time.Time) bool {
	timer := time.NewTimer(pause)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return false
		case <-timer.C:
		}
		left := date.Round(0).Sub(now().Round(0))
		if left <= 0 {
			return ctx.Err() == nil
		}
		timer.Reset(min(left, LookEvery))
	}
}
