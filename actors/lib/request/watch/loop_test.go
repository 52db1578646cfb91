package watch_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/watch"
	"github.com/actor-consul/consul/messages/wire"
)

// TestLoop queries servers that respond with a list of indexes. "leader" marks the requests that must go to the leader.
func TestLoop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stale := []uint64{5, 7, 4, 7, 0, 7, 7} // 4 and 0 are from servers that are behind
		leader := []uint64{7, 3}               // the second after a restore
		var steps []string
		step := func(format string, args ...any) { steps = append(steps, fmt.Sprintf(format, args...)) }
		ctx, stop := context.WithCancel(t.Context())
		used := 0
		loop := watch.Loop[string]{
			Pause: time.Second, Wait: time.Minute,
			Ask: func(_ context.Context, opts wire.QueryOptions) (string, uint64, error) {
				from := &stale
				if !opts.AllowStale {
					from = &leader
				}
				if len(*from) == 0 {
					stop()
					return "", 0, context.Canceled
				}
				index := (*from)[0]
				*from = (*from)[1:]
				step("ask after %d for %s", opts.MinQueryIndex, opts.MaxQueryTime)
				return fmt.Sprint("state ", index), index, nil
			},
			Use: func(_ context.Context, response string, index uint64) error {
				step("use %s", response)
				if used++; used == 2 {
					return errors.New("no")
				}
				return nil
			},
			Failed: func(_ context.Context, err error, inARow int) time.Duration {
				step("%v, %d", err, inARow)
				return time.Hour
			},
		}
		began := time.Now()
		loop.Run(ctx)
		want := []string{
			"ask after 0 for 1ns", "use state 5",
			"ask after 5 for 1m0s", "use state 7", "no, 1",
			"ask after 7 for 1ns", "ask after 0 for 0s", "use state 7",
			"ask after 7 for 1m0s", "use state 7",
			"ask after 7 for 1m0s", "ask after 0 for 0s", "use state 3",
			"ask after 3 for 1m0s", "use state 7",
			"ask after 7 for 1m0s", "use state 7",
		}
		if !slices.Equal(steps, want) {
			t.Errorf("steps:\n%q, want\n%q", steps, want)
		}
		if took := time.Since(began); took != time.Hour+6*time.Second {
			t.Errorf("the pauses took %s", took)
		}
	})
}
