package dispatch

import (
	"errors"
	"time"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// minServed is how long a server must have kept a blocking query for that to count as normal waiting, and not as a failed try.
const minServed = 500 * time.Millisecond

// queryWait tracks a blocking query across the servers at which it waits. It is zero for other requests.
type queryWait struct {
	opts *wire.QueryOptions
	end  time.Time // without jitter
	// interruptions counts how often the query has lost a server at which it waited normally. Earlier failures then no longer count.
	interruptions int
}

// beginWait starts the wait of a blocking query.
func (r *invocation) beginWait() {
	if r.blocks() {
		opts := optionsOf(r.args)
		r.wait = queryWait{opts: opts, end: time.Now().Add(r.leastQueryTime(opts.MaxQueryTime))}
	}
}

func (w *queryWait) blocks() bool { return w.opts != nil }

// shorten limits the next try to the rest of the wait.
func (w *queryWait) shorten() {
	if w.blocks() {
		w.opts.MaxQueryTime = max(time.Until(w.end), 1) // 0 means the default
	}
}

// callFailed records a failed call. connected is zero if the call had no connection. Time after the end of the wait does not count,
// which limits the retries at servers that accept the query and never respond.
func (w *queryWait) callFailed(connected time.Time, hold time.Duration, err error) {
	if !w.blocks() || connected.IsZero() {
		return
	}
	served := min(time.Since(connected), w.end.Sub(connected))
	if !errors.As(err, new(*Unsent)) && !errors.Is(err, errReplaced) && !errors.Is(err, messages.ErrLeaving) {
		served -= hold // the server may have held the query before it responded
	}
	if served >= minServed {
		w.interruptions++
	}
}
