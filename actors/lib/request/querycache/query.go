package querycache

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-memdb"

	"github.com/actor-consul/consul/actors/lib/actorkit/panics"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/util/metric"
	"github.com/actor-consul/consul/messages/wire"
)

// Query is a read with its latest answer.
type Query struct {
	table      *Table
	key        key // its read is "" if the query is private, see Table.Private
	read       endpoint.ReadMethod
	args       wire.Request // never changed
	used       atomic.Int64 // by the clock of the table
	latest     atomic.Pointer[Answer]
	evaluating sync.Mutex                  // held during an evaluation
	wokenFor   atomic.Pointer[keysWritten] // see followMissing
	shared     atomic.Bool                 // with other classes: each answer has its decisions
	idleSweeps int                         // since its last use; guarded by Table.evicting
	others     []Reader                    // the other classes that have a key for the query; guarded by Table.sharing

	mu       sync.Mutex
	subs     []*Subscription
	followed bool // Follow runs, or is about to
	evicted  bool // the table no longer knows the query
}

// Subscription wakes a blocking query when there is another answer.
type Subscription struct {
	query *Query
	wake  func()
	at    int // index in subs of the query
}

func (q *Query) touch() *Query {
	if now := q.table.clock.Load(); q.used.Load() != now {
		q.used.Store(now)
	}
	return q
}

// Answer returns the answer of the newest state, for a client that has seen index. If the
// latest answer is not current, it evaluates the query. Requests that arrive during the
// evaluation wait for it and share its answer. The evaluation ends early when ctx does; the next request
// then evaluates the query again.
//
// It also evaluates the query if the client has seen a greater index than that of the answer
// and the state has changed since. Some indexes, such as that of a missing key, also move with
// changes that the evaluation does not watch. A client must never get a smaller index than it
// has seen.
func (q *Query) Answer(ctx context.Context, index uint64) *Answer {
	good := func(a *Answer) bool {
		return a.Current() && (a.decisions != nil || !q.shared.Load()) && (a.Index >= index || a.stateIndex >= min(index, q.table.cfg.View().LastIndex()))
	}
	before := q.latest.Load()
	if good(before) {
		return before
	}
	q.evaluating.Lock()
	defer q.evaluating.Unlock()
	was := q.latest.Load()
	if good(was) || was != before && errors.Is(was.Err, endpoint.ErrFilterTime) {
		return was
	}
	is := q.evaluate(ctx)
	if abandoned := is.Failed() && ctx.Err() != nil; abandoned || q.private() {
		is.evicted = true // the table does not count this answer, which nobody else gets
		if !abandoned {
			q.latest.Store(is)
		}
		return is
	}
	q.replace(was, is)
	return is
}

// Changed reports whether there is, or may be, another answer than a. It evaluates nothing.
func (q *Query) Changed(a *Answer) bool {
	if q.private() {
		return !a.Current()
	}
	return q.latest.Load() != a
}

func (q *Query) private() bool { return q.key.read == "" }

func (q *Query) evaluate(ctx context.Context) (a *Answer) {
	q.table.evaluated.Add(1)
	metric.WatchEvaluated.Add(1)
	a = &Answer{table: q.table, Reply: q.read.NewReply()}
	defer func() {
		if reason := recover(); reason != nil {
			panics.Log(q.table.cfg.Logger, q.read.Name()+" panicked", reason)
			a.Err = fmt.Errorf("%s failed: %v", q.read.Name(), reason)
		}
	}()
	env := q.table.cfg.Env(ctx, q.key.reader)
	a.class = q.key.reader.Class
	if q.shared.Load() {
		env.Rights, a.decisions = a.class.Record()
	}
	env.Watch = memdb.NewWatchSet()
	a.abandoned, a.next, a.stateIndex = env.View.Abandoned(), env.View.Next(), env.View.LastIndex()
	a.Err = q.read.EvalAny(env, q.args, a.Reply)
	if r, ok := a.Reply.(wire.Reply); ok {
		a.Index = r.Meta().Index
		a.LastChange = env.ChangedAt(a.Index)
	}
	if a.decisions != nil {
		a.decisions = a.decisions.Or(q.latest.Load().decided())
	}
	a.missingKeys = env.MissingKeys
	if len(env.Watch) > 0 && !a.Failed() {
		for ch := range env.Watch {
			a.watch = append(a.watch, ch)
		}
	}
	return a
}

// replace stores the latest answer, and wakes the blocking queries if it differs from the previous one.
func (q *Query) replace(previous, latest *Answer) {
	q.mu.Lock()
	q.latest.Store(latest)
	var subs []*Subscription
	if latest.differs(previous) {
		subs = slices.Clone(q.subs)
	}
	if q.evicted {
		latest.evict()
	}
	q.mu.Unlock()
	previous.evict()
	latest.account(sizeOf(latest.Reply)+latest.decisions.Size()+2*len(q.key.read), 0) // the arguments take as much as the key
	if len(subs) == 0 {
		return
	}
	for _, s := range subs {
		s.wake()
	}
	q.table.woken.Add(int64(len(subs)))
	metric.WatchWoken.Add(len(subs))
}

// Subscribe calls wake whenever there is another answer, until the subscription is cancelled.
// wake must not block. Subscribe returns nil if the table has evicted the query, and for a
// private query, whose requester calls Wait instead.
func (q *Query) Subscribe(wake func()) *Subscription {
	if q.private() {
		return nil
	}
	q.mu.Lock()
	if q.evicted {
		q.mu.Unlock()
		return nil
	}
	s := &Subscription{query: q, wake: wake, at: len(q.subs)}
	q.subs = append(q.subs, s)
	follow := !q.followed
	q.followed = true
	q.mu.Unlock()
	if follow {
		q.table.countFollowed(1)
		q.table.cfg.Follow(q)
	}
	return s
}

// Cancel ends a subscription. It must be called once. wake may still be called while it runs.
func (s *Subscription) Cancel() {
	q := s.query
	q.mu.Lock()
	defer q.mu.Unlock()
	last := len(q.subs) - 1
	q.subs[s.at] = q.subs[last]
	q.subs[s.at].at = s.at
	q.subs[last] = nil
	q.subs = q.subs[:last]
	if cap(q.subs) > 4*last+64 {
		q.subs = slices.Clone(q.subs)
	}
}

// Wait blocks until the latest answer may have changed, until the time is up, or until
// ctx ends. It is for the requester of a private query.
func (q *Query) Wait(ctx context.Context, until time.Time) {
	ctx, cancel := context.WithDeadline(ctx, until)
	defer cancel()
	_ = q.latest.Load().wait(ctx) // the requester checks the time and ctx itself
}

// Waited reports whether a blocking query waits on this one.
func (q *Query) Waited() bool { return q.Waiting() > 0 }

// Waiting returns how many blocking queries wait on this one.
func (q *Query) Waiting() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.subs)
}

// idleCheck is how often Follow checks that a client still waits, if the answer does not change.
const idleCheck = 30 * time.Second

// Follow evaluates the query after each change, for all clients that wait on it. It blocks until ctx ends, or
// until a change or a check finds no waiting client. The query is thus followed a little longer than a client
// waits: most clients ask again after an answer.
func (q *Query) Follow(ctx context.Context) {
	for q.keepFollowing(ctx) {
		a := q.Answer(ctx, 0) // after a failure, the clients have got the error
		check, cancel := context.WithTimeout(ctx, idleCheck)
		if a.missingKeys {
			q.followMissing(check, a)
		} else {
			_ = a.wait(check)
		}
		cancel()
	}
}

// keepFollowing reports whether Follow goes on. If not, the next subscription starts it again.
func (q *Query) keepFollowing(ctx context.Context) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.subs) > 0 && ctx.Err() == nil {
		return true
	}
	q.followed = false
	q.table.countFollowed(-1)
	return false
}

// evict removes a query that nothing waits on, and reports whether it could.
func (q *Query) evict() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.subs) > 0 {
		return false
	}
	q.evicted = true
	q.latest.Load().evict()
	return true
}
