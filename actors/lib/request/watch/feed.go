package watch

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/util/backoff"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	// maxQueryTime is how long a blocking query to a server waits for a change.
	maxQueryTime = 2 * time.Minute
	// minInterval is the minimum time between two queries for the same read.
	minInterval = 100 * time.Millisecond
	// maxBackoff is the longest delay after failures.
	maxBackoff = 15 * time.Second
)

// backoffAfter returns the delay after some consecutive failures.
func backoffAfter(failures int) time.Duration {
	return backoff.Random(failures, 2*minInterval, maxBackoff)
}

// feedKey identifies a read that is sent to a server, for callers with equivalent permissions.
type feedKey struct {
	read   string // see endpoint.CacheKey
	class  acl.Class
	agent  bool       // the agent may do everything here, but the servers see only its token
	local  bool       // other datacenters treat the token as anonymous
	caller acl.Caller // set only if the results cannot be shared with other callers
}

func feedKeyOf(w *watcher) feedKey {
	read, shared := endpoint.CacheKey(w.read, w.args())
	rights := w.access.Rights()
	class, known := acl.ClassOf(rights)
	if !shared || !known {
		return feedKey{read: read, caller: w.caller}
	}
	_, isToken := w.caller.Secret()
	grant, resolved := rights.(*acl.Grant)
	return feedKey{read: read, class: class, agent: !isToken, local: resolved && grant.Local}
}

// feed is a Loop for one read, shared by all of its watchers.
type feed struct {
	key      feedKey
	manager  *Manager
	watchers map[*watcher]struct{} // guarded by the manager's lock
	cancel   context.CancelFunc
	latest   atomic.Pointer[feedResult]
}

// feedResult is a feed's latest result.
type feedResult struct {
	reply *dispatch.Reply
	err   error // nil if reply is set
}

// join adds a watcher to a read's feed, starting the feed if necessary.
func (m *Manager) join(key feedKey, w *watcher) *feed {
	m.mu.Lock()
	defer m.mu.Unlock()
	joined := m.feeds[key]
	if joined == nil {
		joined = &feed{key: key, manager: m, watchers: map[*watcher]struct{}{}}
		m.feeds[key] = joined
		var ctx context.Context
		ctx, joined.cancel = context.WithCancel(context.Background())
		go joined.run(ctx)
	}
	joined.watchers[w] = struct{}{}
	return joined
}

// leave removes a watcher. The feed stops with its last one.
func (d *feed) leave(w *watcher) {
	d.manager.mu.Lock()
	defer d.manager.mu.Unlock()
	delete(d.watchers, w)
	if len(d.watchers) == 0 {
		d.cancel()
		if d.manager.feeds[d.key] == d {
			delete(d.manager.feeds, d.key)
		}
	}
}

// first returns any of the watchers, which all have equivalent permissions, or nil.
func (d *feed) first() *watcher {
	d.manager.mu.Lock()
	defer d.manager.mu.Unlock()
	for w := range d.watchers {
		return w
	}
	return nil
}

// run repeats the query until ctx is canceled.
func (d *feed) run(ctx context.Context) {
	last := new(feedResult)
	local := 0 // how many of the consecutive failures came before this datacenter's servers responded again
	loop := Loop[*dispatch.Reply]{
		Pause: minInterval, Wait: maxQueryTime,
		Ask: func(ctx context.Context, opts wire.QueryOptions) (*dispatch.Reply, uint64, error) {
			w := d.first()
			if w == nil {
				return nil, 0, context.Canceled // the last watcher has just left
			}
			reply, err := query(ctx, w, opts)
			if err != nil {
				return nil, 0, err
			}
			return reply, reply.Index, nil
		},
		Use: func(_ context.Context, latest *dispatch.Reply, index uint64) error {
			if last.reply == nil || index != last.reply.Index {
				last = &feedResult{reply: latest}
			}
			local = 0
			d.publish(last)
			return nil
		},
		Failed: func(_ context.Context, err error, inARow int) time.Duration {
			d.publish(&feedResult{err: err})
			if dispatch.DatacenterUnreachable(err) { // a server that has just returned is about to rejoin the WAN pool
				return backoffAfter(inARow - local)
			}
			local = inARow
			return backoffAfter(inARow)
		},
	}
	loop.Run(ctx)
}

// publish stores the latest result and wakes the watchers. They also check whether their token's permissions have changed, and
// whether the local state can serve the read again.
func (d *feed) publish(latest *feedResult) {
	d.latest.Store(latest)
	d.manager.mu.Lock()
	defer d.manager.mu.Unlock()
	for w := range d.watchers {
		w.wake()
	}
}

// query sends one request with a watcher's token.
func query(ctx context.Context, w *watcher, opts wire.QueryOptions) (*dispatch.Reply, error) {
	args, value := w.args(), w.read.NewReply()
	opts.Filter = args.Options().Filter
	*args.Options() = opts
	if err := w.access.Invoke(ctx, w.read, args, value); err != nil {
		return nil, err
	}
	reply := &dispatch.Reply{Value: value}
	if r, ok := value.(wire.Reply); ok {
		reply.Index = r.Meta().Index
	}
	return reply, nil
}
