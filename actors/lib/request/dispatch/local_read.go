package dispatch

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/querycache"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/wire"
)

// jitterFraction limits the random time that is added to the wait of a blocking query, to
// 1/jitterFraction of the wait. Clients that asked together then do not return together.
const jitterFraction = 16

// LocalRead is a read that this agent answers from a state of its own, for one requester. It is used by one goroutine at a
// time. These are its steps:
//
//	startRead  finds the query that all requesters with the same rights share
//	next       gets the newest answer, and reports whether the requester is to have it
//	subscribe  has the requester woken when there may be another answer
//	Wait       takes turns between sleep and look, which takes these two steps, until the requester is to have the answer or the time is up
//
// The requesters differ in how they wait:
//
//	a goroutine           block, with an alarm or a watcher as its Sleeper
//	another agent         Parked, which calls look on a new goroutine whenever it is woken
//	a Subscription        does not sleep: it calls next whenever it is woken
type LocalRead struct {
	request  *invocation
	method   endpoint.ReadMethod
	opts     wire.QueryOptions
	class    acl.Class // of the caller
	query    *querycache.Query
	shared   bool // all requesters of the class use the query
	blocking endpoint.Blocking
	last     *querycache.Answer
	since    uint64 // see acl.Grant
	until    time.Time

	subscribed *querycache.Query // wakes the requester; nil: none
	cancel     func()            // ends that
}

// Sleeper waits until the read has to look at its answer again.
type Sleeper interface {
	// Wake ends Sleep, and also one that begins later. It must not block.
	Wake()
	// Sleep returns true after Wake. It returns false at the given time, or when the read must
	// be answered with the last answer.
	Sleep(until time.Time) bool
}

// startRead begins to answer a read from the state of this agent.
func (r *invocation) startRead(m endpoint.ReadMethod, opts *wire.QueryOptions) *LocalRead {
	l := &LocalRead{
		request: r, method: m, opts: *opts, blocking: endpoint.Blocking{Min: opts.MinQueryIndex},
		until: time.Now().Add(r.queryTime(opts.MaxQueryTime)),
	}
	l.findQuery(r.Rights())
	return l
}

// findQuery finds the query for a caller with these rights. Callers with the same rights share one.
func (l *LocalRead) findQuery(rights acl.Rights) {
	l.query, l.since = nil, 0
	if g, ok := rights.(*acl.Grant); ok {
		l.since = g.Since
	}
	var shared bool
	if l.class, shared = acl.ClassOf(rights); shared {
		l.query = l.request.answers.Query(querycache.Reader{Class: l.class}, l.method, l.request.args)
	}
	if l.shared = l.query != nil; !l.shared {
		l.stopSharing()
	}
}

// stopSharing gives the requester a query of its own.
func (l *LocalRead) stopSharing() {
	l.query, l.shared = l.request.answers.Private(l.request.caller, l.method, l.request.args), false
}

// next gets the newest answer, and reports whether the requester is to have it now: a read that does not block always, a
// blocking one when the answer is another than the requester has seen.
func (l *LocalRead) next(ctx context.Context) (done bool, err error) {
	if err := l.request.mayAnswer(ctx, &l.opts); err != nil {
		return false, err
	}
	was := l.last
	if l.hasOtherRights() {
		l.findQuery(l.request.Rights())
		done = was != nil
	}
	evaluate := func() { l.query, l.last = l.query.AnswerFor(ctx, l.class, l.opts.MinQueryIndex) }
	if canceled := l.request.share.Run(ctx, evaluate); canceled != nil {
		if l.opts.MinQueryIndex == 0 {
			return false, canceled
		}
		evaluate() // a blocking query that is cut short returns the current state
	}
	if l.shared && l.last.Failed() && !errors.Is(l.last.Err, endpoint.ErrFilterTime) {
		l.stopSharing() // the error names the token of this caller
		l.last = l.query.Answer(ctx, l.opts.MinQueryIndex)
	}
	l.last, l.until = l.query.EndOfWait(ctx, l.class, l.last, l.opts.MinQueryIndex, l.until)
	changed, err := l.blocking.Done(max(l.last.LastChange, l.since), l.last.Err)
	// After a snapshot was restored, indexes may be smaller than the one that the client has
	// seen. It gets an answer now, or it could wait for ever.
	restored := was != nil && l.last.RestoredSince(was) || was == nil && l.request.cfg.View().Replaced(l.opts.MinQueryIndex)
	return done || changed || restored, err
}

// hasOtherRights reports whether the caller is no longer of the class that the query is for.
func (l *LocalRead) hasOtherRights() bool {
	class, _ := acl.ClassOf(l.request.Rights())
	return class != l.class
}

// subscribe has wake called when there is another answer, and when the caller has other rights, until unsubscribe. It returns
// false if the table of answers has no room for that.
func (l *LocalRead) subscribe(wake func()) bool {
	l.unsubscribe()
	answer := l.query.Subscribe(wake)
	if answer == nil {
		return false
	}
	l.subscribed, l.cancel = l.query, answer.Cancel
	if g, ok := l.request.Rights().(*acl.Grant); !ok || len(g.Changed) == 0 {
		return true
	}
	if q := l.request.answers.Query(querycache.Reader{Caller: l.request.caller}, &endpoint.OwnRights, new(wire.DCSpecificRequest)); q != nil {
		if rights := q.Subscribe(wake); rights != nil {
			l.cancel = func() { answer.Cancel(); rights.Cancel() }
			return true
		}
	}
	l.unsubscribe()
	return false
}

// unsubscribe ends the subscription, if there is one. wake may still be called while it runs.
func (l *LocalRead) unsubscribe() {
	if l.cancel != nil {
		l.cancel()
	}
	l.subscribed, l.cancel = nil, nil
}

// errNoRoom is returned by Wait if the table of answers has no room for the requester.
var errNoRoom = errors.New("too many blocking queries are waiting")

// Wait waits until the requester is to have another answer (Latest), the time is up, or the Sleeper ends the wait. After an error,
// the read can no longer wait here, or this agent can no longer answer it.
func (l *LocalRead) Wait(ctx context.Context, s Sleeper) error {
	defer l.unsubscribe()
	l.request.waiting.Add(1)
	defer l.request.waiting.Add(-1)
	for wake := s.Wake; ; {
		if done, err := l.look(ctx, wake); done || err != nil || !s.Sleep(l.until) {
			if err != nil {
				l.request.wait.interruptions++
			}
			return err
		}
	}
}

// look reports whether the requester is to have the answer now. If not, wake is called when that may have changed, until
// unsubscribe. The requester of a private query watches the state itself.
func (l *LocalRead) look(ctx context.Context, wake func()) (done bool, err error) {
	for {
		if l.shared && l.subscribed != l.query && !l.subscribe(wake) {
			return false, errNoRoom
		}
		// The answer may have changed before the requester has subscribed.
		if l.query.Changed(l.last) || l.last.MissingKeys() || l.hasOtherRights() {
			done, err = l.next(ctx)
		}
		if done || err != nil || !l.shared || l.subscribed == l.query { // else the query no longer suits the rights of the caller
			return done, err
		}
	}
}

// block waits on the goroutine of the requester.
func (l *LocalRead) block(ctx context.Context) error {
	if l.shared {
		err := l.Wait(ctx, &alarm{ctx: ctx, woken: make(chan struct{}, 1)})
		if err != errNoRoom { //nolint:errorlint // it is never wrapped
			return err
		}
		l.stopSharing()
		if done, err := l.next(ctx); done || err != nil {
			return err
		}
	}
	return l.Wait(ctx, &watcher{ctx, l})
}

// Latest returns the last answer. Other requesters share it.
func Latest[R any](l *LocalRead) Result[R] {
	result := Result[R]{Reply: l.last.Reply.(*R), Cached: l.last}
	if r, ok := l.last.Reply.(wire.Reply); ok {
		result.Meta = *r.Meta()
		l.fillIn(&result.Meta)
	}
	return result
}

// fillIn fills in the fields of a reply's QueryMeta that depend on the requester.
func (l *LocalRead) fillIn(meta *wire.QueryMeta) {
	l.request.fillIn(meta, &l.opts)
	if l.opts.MinQueryIndex > 0 {
		meta.Index = max(meta.Index, l.since) // other rights can change the answer without a write to its data
	}
}

// queryTime returns how long a blocking query waits, given the time that the client asks for.
func (inv *Invoker) queryTime(asked time.Duration) time.Duration {
	least := inv.leastQueryTime(asked)
	return least + rand.N(least/jitterFraction+1)
}

// leastQueryTime is queryTime without the random addition.
func (inv *Invoker) leastQueryTime(asked time.Duration) time.Duration {
	if asked <= 0 {
		asked = inv.cfg.DefaultQueryTime
	}
	return min(asked, inv.cfg.MaxQueryTime)
}

// alarm is the Sleeper of a goroutine that waits on a shared query.
type alarm struct {
	ctx   context.Context
	woken chan struct{}
}

// Wake implements Sleeper.
func (a *alarm) Wake() {
	select {
	case a.woken <- struct{}{}:
	default:
	}
}

// Sleep implements Sleeper.
func (a *alarm) Sleep(until time.Time) bool {
	end := time.NewTimer(time.Until(until))
	defer end.Stop()
	select {
	case <-a.woken:
		return true
	case <-end.C:
	case <-a.ctx.Done():
	}
	return false
}

// watcher is the Sleeper of a goroutine with a private query. It watches the state itself.
type watcher struct {
	ctx  context.Context
	read *LocalRead
}

// Wake implements Sleeper. It does nothing: only the state ends Sleep.
func (*watcher) Wake() {}

// Sleep implements Sleeper.
func (w *watcher) Sleep(until time.Time) bool {
	w.read.query.Wait(w.ctx, until)
	return w.ctx.Err() == nil && time.Now().Before(until)
}
