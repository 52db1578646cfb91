// Package watch delivers the reply to a read, and then every change to it.
//
//	an actor ──Read──▶ watch ──Subscribe──▶ dispatch: this agent's state
//	                         ──Invoke─────▶ a server, for data that this agent lacks
//	watch ──deliver──▶ the actor
//
// Watchers of the same read with equivalent permissions share the data and the blocking query. An idle watcher costs no
// goroutine, and a write wakes only the watchers whose reply changes.
//
// A watch survives a lost server, a leader election and a snapshot restore. It gets an error if its token is revoked, and
// resumes when the token has permissions again. It never sees an older state after a newer one, unless the leader confirms
// a restore.
//
// The package is not an actor. An actor that restarts cancels its watches and starts new ones.
//
// State is the loop for actors that query this server's state store directly.
//
// Loop repeats a blocking query against the servers. Watchers are built on it, and an actor uses it directly if it needs
// every response, or needs one again after failing to apply it, as replication does.
package watch

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/wire"
)

// Update is what a watch delivers.
type Update[R any] struct {
	Reply *R // shared, so it must not be modified. Its QueryMeta is filled in only by another server. nil if Err is set
	Index uint64
	// Err is why no reply is currently available; the previous one is still the latest known. Each distinct error is delivered once.
	Err error

	reply *dispatch.Reply
}

// Encoding returns the result of encode, which runs once for all watchers that share the reply and the name. size is its
// approximate size in bytes.
func (u *Update[R]) Encoding(name string, encode func() (encoding any, size int)) any {
	return u.reply.Encoding(name, encode)
}

// Manager runs the watches of an agent's actors. It is safe for concurrent use.
type Manager struct {
	invoker *dispatch.Invoker

	mu      sync.Mutex
	feeds   map[feedKey]*feed
	leaders map[string]*leaderPoll // by datacenter
}

// New returns a Manager.
func New(invoker *dispatch.Invoker) *Manager {
	return &Manager{invoker: invoker, feeds: map[feedKey]*feed{}, leaders: map[string]*leaderPoll{}}
}

// Read calls deliver with the reply to a read, and again on every change until ctx is canceled. The calls are sequential and run
// on this package's goroutines, so deliver should not block. One call may still be running after cancellation. Of the query
// options in args, only Filter applies.
func Read[A, R any](ctx context.Context, m *Manager, caller acl.Caller, read endpoint.Read[A, R], args *A, deliver func(Update[R])) {
	w := &watcher{
		ctx: ctx, manager: m, caller: caller, access: m.invoker.As(caller), read: &read,
		args: func() wire.Read {
			own := *args
			return any(&own).(wire.Read)
		},
		deliver: func(reply *dispatch.Reply, err error) {
			if err != nil {
				deliver(Update[R]{Err: err})
				return
			}
			deliver(Update[R]{Reply: reply.Value.(*R), Index: reply.Index, reply: reply})
		},
	}
	context.AfterFunc(ctx, w.wake)
	w.wake()
}

// watcher is one call of Read. Its fields belong to the goroutine in run, of which there is at most one.
type watcher struct {
	ctx     context.Context
	manager *Manager
	caller  acl.Caller
	access  dispatch.Access
	read    endpoint.ReadMethod
	args    func() wire.Read // a copy for each use
	deliver func(*dispatch.Reply, error)

	wakes atomic.Int64 // since run was last idle

	local    *dispatch.Subscription // nil if feed serves the read
	feed     *feed                  // nil if local serves the read
	last     *dispatch.Reply        // the last reply delivered
	from     any                    // the local subscription or feed that it came from; nil: the leader
	older    bool                   // a reply had a lower index, so the leader must be queried
	problem  string                 // the last error; "" after a reply
	failures int                    // consecutive
	retry    *time.Timer
}

// wake makes the watcher check for a new reply. It does not block.
func (w *watcher) wake() {
	if w.wakes.Add(1) == 1 {
		go w.run()
	}
}

// run polls until no wake has arrived in the meantime.
func (w *watcher) run() {
	for {
		wakes := w.wakes.Load()
		if w.ctx.Err() != nil {
			w.close() // wakes stays above 0, so run never starts again
			return
		}
		w.poll()
		if w.wakes.CompareAndSwap(wakes, 0) {
			return
		}
	}
}

func (w *watcher) close() {
	if w.local != nil {
		w.local.Close()
	}
	if w.feed != nil {
		w.feed.leave(w)
	}
	if w.retry != nil {
		w.retry.Stop()
	}
	w.local, w.feed = nil, nil
}

// poll delivers the latest reply if it has changed.
func (w *watcher) poll() {
	if w.local == nil {
		if w.local = w.access.Subscribe(w.read, w.args(), w.wake); w.local == nil {
			w.pollFeed()
			return
		}
		if w.feed != nil {
			w.feed.leave(w)
			w.feed = nil
		}
	}
	reply, err := w.local.Next(w.ctx)
	switch {
	case err == dispatch.ErrElsewhere: //nolint:errorlint // it is never wrapped
		w.local = nil
		w.pollFeed()
	case err != nil:
		w.failed(err)
	case reply != nil:
		w.offer(reply, w.local)
	case w.older:
		w.queryLeader()
	default:
		w.recovered()
	}
}

// pollFeed delivers the latest reply from a server.
func (w *watcher) pollFeed() {
	key := feedKeyOf(w)
	if w.feed == nil || w.feed.key != key {
		if w.feed != nil {
			w.feed.leave(w)
		}
		w.feed = w.manager.join(key, w)
	}
	switch latest := w.feed.latest.Load(); {
	case latest == nil: // no response yet
	case latest.err != nil:
		w.report(latest.err)
	case latest.reply == w.last && w.problem == "": // after an error, an unchanged reply reports the recovery
	default:
		w.offer(latest.reply, w.feed)
	}
}

// offer delivers a reply unless it may be stale. Neither the local state nor a feed goes back in time without a reason, but one
// may be behind the other.
func (w *watcher) offer(reply *dispatch.Reply, from any) {
	if w.last != nil && reply.Index < w.last.Index && from != w.from {
		w.queryLeader()
		return
	}
	w.recovered()
	w.last, w.from, w.older = reply, from, false
	w.deliver(reply, nil)
}

// queryLeader delivers the leader's reply, which shows whether an older index came from a restore or from a lagging source.
func (w *watcher) queryLeader() {
	reply, err := query(w.ctx, w, wire.QueryOptions{})
	if err != nil {
		w.older = true
		w.failed(err)
		return
	}
	w.last = nil
	w.offer(reply, nil)
}

func (w *watcher) recovered() { w.problem, w.failures = "", 0 }

// failed reports an error and schedules a retry.
func (w *watcher) failed(err error) {
	if w.ctx.Err() != nil {
		return
	}
	w.failures++
	w.retry = time.AfterFunc(backoffAfter(w.failures), w.wake)
	w.report(err)
}

// report delivers an error unless it repeats the previous one.
func (w *watcher) report(err error) {
	if err.Error() != w.problem {
		w.problem = err.Error()
		w.deliver(nil, err)
	}
}
