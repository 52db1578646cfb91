package dispatch

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/querycache"
)

// Outcome says how the request of another agent was executed.
type Outcome struct {
	// Shared is the cached result that the reply was copied from, if other requesters share it.
	Shared *querycache.Answer
	// Parked is set for a blocking query that has no reply yet. The requester must call its Sleep.
	Parked *Parked
}

// Parked is a blocking query that waits without a goroutine. A server holds one for each query of each client agent, so goroutine stacks
// would take most of its memory. The requester calls Sleep and Continue alternately.
type Parked struct {
	read   *LocalRead
	state  atomic.Int32
	resume func()

	timer     *time.Timer
	stopWatch func() bool // stops watching the context
}

// The states of a Parked.
const (
	awake int32 = iota
	asleep
	woken // wake was called since the result was last checked
)

// Sleep returns immediately. It calls resume on another goroutine when the result may have changed, the query times out, or ctx is done.
// resume must call Continue.
func (p *Parked) Sleep(ctx context.Context, resume func()) {
	p.read.request.waiting.Add(1)
	p.resume = resume
	wake := p.wake
	p.timer, p.stopWatch = time.AfterFunc(time.Until(p.read.until), wake), context.AfterFunc(ctx, wake)
	if !p.state.CompareAndSwap(awake, asleep) {
		go resume()
	}
}

func (p *Parked) wake() {
	if p.state.Swap(woken) == asleep {
		go p.resume()
	}
}

// Continue resumes the query that AnswerForAgent parked. Its return values have the same meaning.
func (p *Parked) Continue(ctx context.Context) (Outcome, error) {
	r := p.read.request
	r.waiting.Add(-1)
	p.timer.Stop()
	p.stopWatch()
	p.state.Store(awake)
	r.outcome = Outcome{}
	err := p.step(ctx)
	if Transient(err) { // this server no longer leads
		r.wait.shorten()
		err = r.serve(ctx)
	}
	return r.outcome, r.leftIfDrained(ctx, err)
}

// step fills in the reply, or parks the query.
func (p *Parked) step(ctx context.Context) (err error) {
	l, r := p.read, p.read.request
	defer func() {
		if r.outcome.Parked == nil {
			l.unsubscribe()
		}
	}()
	done := ctx.Err() != nil || !time.Now().Before(l.until)
	if !done && l.shared {
		done, err = l.look(ctx, p.wake)
	}
	switch {
	case done:
	case err == nil && l.shared:
		r.outcome.Parked = p
		return nil
	case err == nil || err == errNoRoom: //nolint:errorlint // it is never wrapped
		l.unsubscribe()
		err = l.block(ctx) // a private query needs a goroutine
	}
	if err == nil {
		r.takeAnswer(l)
	}
	return err
}
