package watch

import (
	"context"
	"time"

	"github.com/hashicorp/go-memdb"

	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/actors/lib/util/wallclock"
)

// minRerun is the shortest delay of a rerun that no change has caused.
const minRerun = time.Millisecond

// Rerun tells State when to run its function again.
type Rerun struct {
	after         time.Duration // 0: no timer
	ignoreChanges bool
}

// OnChange reruns the function when something that it has read changes.
func OnChange() Rerun { return Rerun{} }

// OnChangeOrAfter is OnChange with a timeout.
func OnChangeOrAfter(d time.Duration) Rerun { return Rerun{after: max(d, minRerun)} }

// After reruns the function after d, whether or not anything changes. It is for retries.
func After(d time.Duration) Rerun { return Rerun{after: max(d, minRerun), ignoreChanges: true} }

// State calls run with this server's current view, and again whenever a query that run made with ws may have a different result,
// or a snapshot is restored. It returns when ctx is canceled. After a change it waits for coalesce, so that a burst of changes
// costs one run.
//
// State cannot spin: every rerun needs either a newer view or an expired timer.
func State(ctx context.Context, current func() *state.View, coalesce time.Duration, run func(view *state.View, ws memdb.WatchSet) Rerun) {
	for ctx.Err() == nil {
		view, ws := current(), memdb.NewWatchSet()
		if rerun := run(view, ws); rerun.ignoreChanges {
			wallclock.Pause(ctx, rerun.after)
		} else {
			awaitChange(ctx, view, ws, rerun.after)
			wallclock.Pause(ctx, coalesce)
		}
	}
}

// awaitChange waits until a view with a change to ws is published. A timeout of 0 means none.
func awaitChange(ctx context.Context, view *state.View, ws memdb.WatchSet, timeout time.Duration) {
	if timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, timeout)
		defer cancel()
	}
	ws.Add(view.Abandoned())
	_ = ws.WatchCtx(ctx) // the select below also sees the end of ctx

	// A watch set fires before the view with the change is published.
	select {
	case <-view.Next():
	case <-view.Abandoned():
	case <-ctx.Done():
	}
}
