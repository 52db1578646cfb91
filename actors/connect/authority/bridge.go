package authority

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/hashicorp/go-memdb"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/watch"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/actors/lib/util/backoff"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	// maxQueryTime is how long a blocking query for the primary's roots waits.
	maxQueryTime = time.Minute
	// maxQueryBackoff is the longest delay after such a query fails.
	maxQueryBackoff = 4 * time.Second
)

// watchRoots calls changed immediately and after each change to the CA roots or the isolation, until ctx is canceled.
func watchRoots(ctx context.Context, current func() *state.View, changed func()) {
	watch.State(ctx, current, 0, func(view *state.View, ws memdb.WatchSet) watch.Rerun {
		view.CARoots(ws)
		view.Isolation(ws)
		changed()
		return watch.OnChange()
	})
}

// rootsOf queries another datacenter's CA roots.
func (c *Config) rootsOf(ctx context.Context, datacenter string, opts wire.QueryOptions) (*wire.IndexedCARoots, error) {
	roots := new(wire.IndexedCARoots)
	err := c.Invoke(ctx, &endpoint.ConnectCARoots, &wire.DCSpecificRequest{Datacenter: datacenter, QueryOptions: opts}, roots)
	if err == nil && slices.Contains(roots.Roots, nil) {
		err = errors.New("the response contains an empty root")
	}
	return roots, err
}

func watchPrimary(ctx context.Context, cfg Config, read func(primaryRoots)) {
	loop := watch.Loop[*wire.IndexedCARoots]{
		Pause: minBackoff, Wait: maxQueryTime,
		Ask: func(ctx context.Context, opts wire.QueryOptions) (*wire.IndexedCARoots, uint64, error) {
			opts.AllowStale = false // a stale server could revert to the previous root
			roots, err := cfg.rootsOf(ctx, cfg.Primary, opts)
			return roots, roots.Index, err
		},
		Use: func(_ context.Context, roots *wire.IndexedCARoots, _ uint64) error {
			read(primaryRoots{roots: roots})
			return nil
		},
		Failed: func(_ context.Context, err error, inARow int) time.Duration {
			if inARow == 1 || !errors.Is(err, wire.ErrNoDCPath) {
				read(primaryRoots{err: err})
			}
			if errors.Is(err, wire.ErrNoDCPath) { // the WAN pool may find it at any time, and retrying costs nothing
				return minBackoff
			}
			return backoff.Random(inARow, minBackoff, maxQueryBackoff)
		},
	}
	loop.Run(ctx)
}
