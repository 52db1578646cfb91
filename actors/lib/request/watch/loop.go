package watch

import (
	"context"
	"time"

	"github.com/actor-consul/consul/actors/lib/util/wallclock"
	"github.com/actor-consul/consul/messages/wire"
)

// Loop repeats a blocking query against the servers. A feed is a Loop that delivers to watchers. An actor runs its own Loop if it
// needs every response, or needs one again after failing to apply it; a watcher gets only the latest state, once.
//
// Responses never go back in time unless they come from the leader. If a server returns an older index, the leader is queried,
// because either that server is behind or a snapshot was restored.
type Loop[R any] struct {
	// Ask sends one request with these options, and returns the response with its index.
	Ask func(ctx context.Context, opts wire.QueryOptions) (response R, index uint64, err error)
	// Use applies a response, including an unchanged one after the query has timed out. After an error, the next request does not block.
	Use func(ctx context.Context, response R, index uint64) error
	// Failed receives an error from Ask or Use, and the number of consecutive failures. It returns the delay before the next request.
	Failed func(ctx context.Context, err error, inARow int) time.Duration

	Pause time.Duration // between a response and the next request
	Wait  time.Duration // how long a request blocks; 0: the server's default

	Seen uint64 // the last response's index. An actor that keeps its data across a restart sets it
}

// noWait is the wait time of a request that must return immediately. 0 would mean the default.
const noWait = 1

// Run queries until ctx is canceled. It may be called again; the first request then does not block.
func (l *Loop[R]) Run(ctx context.Context) {
	failures, wait := 0, time.Duration(noWait)
	for {
		pause := l.Pause
		err := l.next(ctx, wait)
		switch {
		case ctx.Err() != nil:
			return
		case err != nil:
			failures++
			pause, wait = l.Failed(ctx, err, failures), noWait
		default:
			failures, wait = 0, l.Wait
		}
		if !wallclock.Pause(ctx, pause) {
			return
		}
	}
}

// next gets one response and applies it.
func (l *Loop[R]) next(ctx context.Context, wait time.Duration) error {
	response, index, err := l.Ask(ctx, wire.QueryOptions{AllowStale: true, MinQueryIndex: l.Seen, MaxQueryTime: wait})
	if err == nil && max(index, 1) < l.Seen {
		response, index, err = l.Ask(ctx, wire.QueryOptions{})
	}
	if err != nil {
		return err
	}
	l.Seen = max(index, 1) // an index of 0 would not block
	return l.Use(ctx, response, index)
}
