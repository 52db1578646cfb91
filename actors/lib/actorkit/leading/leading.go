// Package leading lets an actor run work only while its server is the Raft leader, and propose log entries.
package leading

import (
	"context"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/messages"
)

// Tracker starts and stops an actor's leader work. It belongs to the actor's mailbox, and so do its callbacks. The actor calls
// Sync when it starts and on messages.LeadershipChanged, and Stop when it stops or restarts.
type Tracker struct {
	Raft         ask.Address[messages.Raft]               // required for proposals
	Status       *messages.Published[messages.RaftStatus] // required
	WriteTimeout time.Duration                            // bounds each proposal; default: only the caller's context does

	Begin func(*Term) // required: starts the work of a term
	End   func()      // optional: called once after each Begin, just before the term's context is canceled

	term *Term // nil while this server does not lead
}

// Term is one period in which this server leads. Any goroutine may use it.
type Term struct {
	ctx          context.Context
	cancel       context.CancelFunc
	number       uint64
	raft         ask.Address[messages.Raft]
	status       *messages.Published[messages.RaftStatus]
	writeTimeout time.Duration
}

// Sync begins or ends a term according to the published Raft status. A server that lost and regained leadership since the last
// call gets a new term.
func (t *Tracker) Sync() {
	switch s := t.Status.Load(); {
	case !s.Leads():
		t.Stop()
	case !t.Leads(s.Term):
		t.Start(s.Term)
	}
}

// Leads reports whether the running term has this Raft term number.
func (t *Tracker) Leads(number uint64) bool { return t.term != nil && t.term.number == number }

// Start ends the running term, if any, and begins another. Most actors call Sync instead.
func (t *Tracker) Start(number uint64) {
	t.Stop()
	t.term = &Term{number: number, raft: t.Raft, status: t.Status, writeTimeout: t.WriteTimeout}
	t.term.ctx, t.term.cancel = context.WithCancel(context.Background())
	t.Begin(t.term)
}

// Stop ends the running term, if any.
func (t *Tracker) Stop() {
	if t.term == nil {
		return
	}
	defer t.term.cancel()
	if t.term = nil; t.End != nil {
		t.End()
	}
}

// Number returns the Raft term number.
func (t *Term) Number() uint64 { return t.number }

// Context returns a context that is canceled when the term ends.
func (t *Term) Context() context.Context { return t.ctx }

// Go runs work on a goroutine once this server has applied everything that earlier leaders committed. If the term ends first,
// work is not called.
func (t *Term) Go(work func(context.Context)) {
	go func() {
		if messages.AwaitReady(t.ctx, t.status) {
			work(t.ctx)
		}
	}()
}
