package replication

import (
	"context"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/leading"
	"github.com/actor-consul/consul/actors/lib/actorkit/work"
)

const (
	// pause is the time between a response and the next request for the same data, as in Consul.
	pause = time.Second
	// compareInterval is the longest time between two comparisons. A blocking query does not notice that a recovered primary datacenter has
	// other content under the same index.
	compareInterval = time.Minute
	// writeTimeout bounds each write.
	writeTimeout = 30 * time.Second
)

// replicator replicates data during one term. Its methods block, so they run on goroutines.
type replicator struct {
	Config
	log    *zap.Logger
	term   *leading.Term
	work   *work.Group
	report func(outcome)
}

// run replicates until ctx is canceled. It starts over when a snapshot is restored here, because that state may lack anything, and when
// the agent's tokens change, because another token may read more.
func (r *replicator) run(ctx context.Context) {
	for ctx.Err() == nil {
		working, cancel := untilClosed(ctx, r.View().Abandoned(), r.Tokens.Load().Replaced())
		backups := &backups{replicator: r, copied: map[subject]uint64{}}
		var running sync.WaitGroup
		if r.ACL {
			running.Go(func() { r.replicateACLs(working, backups) })
		}
		r.replicateEntries(working, backups)
		running.Wait()
		cancel()
	}
}

// untilClosed returns a context that is also canceled when one of the channels is closed.
func untilClosed(ctx context.Context, either, or <-chan struct{}) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		defer cancel()
		select {
		case <-either:
		case <-or:
		case <-ctx.Done():
		}
	}()
	return ctx, cancel
}
