package dataplane

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// TestBurstTimeout starts handshakes together, with a connect timeout of 5 seconds.
func TestBurstTimeout(t *testing.T) {
	const timeout = 5 * time.Second
	for name, tt := range map[string]struct {
		count, wantFailed int64
		takes             func(i time.Duration) time.Duration
		wantEnd           time.Duration
	}{
		"a busy instance":      {401, 0, func(i time.Duration) time.Duration { return i * 50 * time.Millisecond }, 20 * time.Second},
		"a frozen instance":    {400, 400, func(time.Duration) time.Duration { return time.Hour }, timeout},
		"half of them hang":    {400, 200, func(i time.Duration) time.Duration { return time.Second + i%2*time.Hour }, timeout},
		"slow without a burst": {2, 1, func(i time.Duration) time.Duration { return (i + 1) * 3 * time.Second }, timeout},
		"too slow":             {400, 392, func(i time.Duration) time.Duration { return i * 4 * time.Second }, maxBurstTimeouts * timeout},
	} {
		synctest.Test(t, func(t *testing.T) {
			var all bursts
			var running sync.WaitGroup
			var failed atomic.Int64
			begun := time.Now()
			for i := range tt.count {
				running.Go(func() {
					err := all.handshake(t.Context(), "db:1", begun, timeout, func(ctx context.Context) error {
						select {
						case <-time.After(tt.takes(time.Duration(i))):
						case <-ctx.Done():
						}
						return ctx.Err()
					})
					if errors.Is(err, context.DeadlineExceeded) {
						failed.Add(1)
					}
				})
			}
			if running.Wait(); failed.Load() != tt.wantFailed || time.Since(begun) != tt.wantEnd || len(all.byAddress) != 0 {
				t.Errorf("%s: %d timed out within %s, leaving %v; want %d within %s", name, failed.Load(), time.Since(begun), all.byAddress, tt.wantFailed, tt.wantEnd)
			}
		})
	}
}
