package local

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/messages"
)

// resultSaveTimeout is how long the response to a TTL update waits for the result's file.
const resultSaveTimeout = 500 * time.Millisecond

// ttlResults holds the results of TTL checks on their way to the state, and from there to the disk. A result takes effect before it is
// saved, because a hung or full disk must not keep a dead service healthy.
type ttlResults struct {
	received []*messages.SetCheckStatus // not yet applied; a resultsReceived is in the mailbox
	next     *resultBatch               // waits in the queue of changes; nil: none
	late     bool                       // a save has timed out; until one finishes, responses do not wait
	failing  bool                       // the last save has failed
}

// A resultBatch is saved as one change. It holds only the latest result of each check, so a hung disk does not make it grow.
type resultBatch struct {
	records map[string]record
	waiting []*messages.SetCheckStatus
	timer   mailbox.Timer // pending until respond is called
}

// Messages that the actor sends to itself.
type (
	resultsReceived struct{}
	resultsOverdue  struct{ batch *resultBatch }
)

// receiveResult collects the results that are in the mailbox. They then share one view and one save.
func (a *localActor) receiveResult(ctx actor.Context, msg *messages.SetCheckStatus) {
	if a.results.received = append(a.results.received, msg); len(a.results.received) == 1 {
		a.selfSender(ctx)(&resultsReceived{})
	}
}

func (a *localActor) applyReceivedResults(ctx actor.Context) {
	batch := a.nextResultBatch(ctx)
	var together []record
	seen := map[string]bool{}
	for _, msg := range a.results.received {
		if seen[msg.ID] { // a result can depend on the previous one
			_ = a.applyResults(ctx, together) // resultRecord has checked them
			together, seen = nil, map[string]bool{}
		}
		records, err := a.state.resultRecord(msg)
		if err != nil {
			msg.Refuse(err)
			continue
		}
		a.state.setHeartbeats(msg.ID, records[0].result.heartbeats)
		seen[msg.ID], batch.records[msg.ID] = true, records[0]
		together, batch.waiting = append(together, records...), append(batch.waiting, msg)
	}
	_ = a.applyResults(ctx, together) // likewise
	a.results.received = nil
	if a.results.late || !batch.timer.Pending() {
		batch.respond()
	}
	a.startNextChange(ctx)
}

// nextResultBatch returns the batch that waits in the queue, and adds one if there is none.
func (a *localActor) nextResultBatch(ctx actor.Context) *resultBatch {
	if a.results.next != nil {
		return a.results.next
	}
	batch := &resultBatch{records: map[string]record{}}
	batch.timer.Set(ctx, resultSaveTimeout, &resultsOverdue{batch})
	a.results.next = batch
	a.queue = append(a.queue, &change{
		records: func() ([]record, error) { return a.takeUnsavedResults(), nil },
		apply:   func(actor.Context, []record) {},
		answer:  func(_ messages.Unit, err error) { a.resultsSaved(batch, err) },
	})
	return batch
}

// takeUnsavedResults returns the records of the batch that waits in the queue. Later results begin a new batch.
func (a *localActor) takeUnsavedResults() (current []record) {
	if a.results.next == nil {
		return nil
	}
	for id, r := range a.results.next.records {
		if c := a.state.checks[id]; c != nil && c.expires.Equal(r.result.expires) { // not deregistered meanwhile
			current = append(current, r)
		}
	}
	a.results.next = nil
	return current
}

func (a *localActor) resultsSaved(batch *resultBatch, err error) {
	a.cfg.Conditions.Attempted(a.ctx, "save TTL check results", err)
	if err != nil && !a.results.failing && a.ctx.Err() == nil {
		a.log.Error("cannot save the results of TTL checks; they are in effect, but will not survive a restart of the agent", zap.Error(err))
	}
	a.results.late, a.results.failing = false, err != nil
	batch.respond()
}

// respond answers the waiting requests. Results that join the batch afterwards do not wait for it.
func (b *resultBatch) respond() {
	b.timer.Stop()
	for _, msg := range b.waiting {
		msg.Answer(messages.Unit{})
	}
	b.waiting = nil
}
