package watch_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-memdb"

	"github.com/actor-consul/consul/actors/lib/request/watch"
	"github.com/actor-consul/consul/actors/lib/state"
)

// TestStateReruns counts the runs in the first 10.5 seconds.
func TestStateReruns(t *testing.T) {
	// An event gets the channel that the first view's query watches.
	type event func(store *atomic.Pointer[state.Store], watched chan struct{})
	var (
		nothing     event = func(*atomic.Pointer[state.Store], chan struct{}) {}
		unpublished event = func(_ *atomic.Pointer[state.Store], watched chan struct{}) { close(watched) }
		unrelated   event = func(s *atomic.Pointer[state.Store], _ chan struct{}) { s.Load().Advance(1) }
		change      event = func(s *atomic.Pointer[state.Store], watched chan struct{}) { close(watched); s.Load().Advance(1) }
		restore     event = func(s *atomic.Pointer[state.Store], _ chan struct{}) { s.Swap(state.NewStore()).Abandon() }
	)
	for name, c := range map[string]struct {
		event    event
		rerun    watch.Rerun
		coalesce time.Duration
		want     int32
	}{
		"change":                       {change, watch.OnChange(), 0, 2},
		"change, still coalescing":     {change, watch.OnChange(), time.Minute, 1},
		"change not yet published":     {unpublished, watch.OnChange(), 0, 1},
		"unrelated write":              {unrelated, watch.OnChange(), 0, 1},
		"restore":                      {restore, watch.OnChange(), 0, 2},
		"timeout":                      {nothing, watch.OnChangeOrAfter(4 * time.Second), 0, 3},
		"change before the timeout":    {change, watch.OnChangeOrAfter(time.Hour), 0, 2},
		"retry":                        {nothing, watch.After(4 * time.Second), 0, 3},
		"change does not hasten retry": {change, watch.After(time.Hour), 0, 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var store atomic.Pointer[state.Store]
				store.Store(state.NewStore())
				first, watched := store.Load().View(), make(chan struct{})
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				var runs atomic.Int32
				go watch.State(ctx, func() *state.View { return store.Load().View() }, c.coalesce, func(view *state.View, ws memdb.WatchSet) watch.Rerun {
					if view == first {
						ws.Add(watched)
					}
					if runs.Add(1) == 100 { // a spinning loop would stop virtual time
						cancel()
					}
					return c.rerun
				})
				synctest.Wait()
				c.event(&store, watched)
				time.Sleep(10500 * time.Millisecond)
				if got := runs.Load(); got != c.want {
					t.Errorf("%d runs, want %d", got, c.want)
				}
			})
		})
	}
}
