package querycache

import (
	"context"
	"slices"
	"time"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
)

// Some programs wait for several prefixes of keys in turn, some of them without keys. They count on Consul, where any
// write of a key ends a wait for keys that do not exist. Here that takes a moment, so that clients do not poll
// while others write all the time.
const (
	// missingKeysDelay is the time from the last write of a key until a wait for missing keys ends.
	missingKeysDelay = 2 * time.Second
	// missingKeysPause is added for each client, and for each query, that waits for missing keys: together, they
	// ask no more than a hundred times a second.
	missingKeysPause = 10 * time.Millisecond
)

// keysWritten says when the last write of a key was noticed.
type keysWritten struct {
	index uint64
	at    time.Time
}

// lastKeys returns the last write of a key.
func (t *Table) lastKeys() *keysWritten {
	index := t.cfg.View().KeysIndex()
	last := t.keys.Load()
	if last != nil && last.index == index {
		return last
	}
	next := &keysWritten{index, time.Now()}
	t.keys.CompareAndSwap(last, next)
	return next
}

// EndOfWait returns the latest answer, and when a client of a class that has seen index stops waiting for it: at until, or
// earlier if there are no such keys, and others were written since.
func (q *Query) EndOfWait(ctx context.Context, class acl.Class, latest *Answer, index uint64, until time.Time) (*Answer, time.Time) {
	if !latest.missingKeys || index == 0 {
		return latest, until
	}
	written := q.table.lastKeys()
	newer := q.Answer(ctx, written.index) // its index is that of the last write, if no such key was ever deleted
	if !q.private() && !newer.suits(class) {
		return latest, until // it has changed, so the client looks again
	}
	latest = newer
	if end := written.at.Add(q.missingKeysDelay()); latest.missingKeys && latest.Index > index && end.Before(until) {
		until = end
	}
	return latest, until
}

func (q *Query) missingKeysDelay() time.Duration {
	return missingKeysDelay + time.Duration(int(q.table.missingKeys.Load())+q.Waiting())*missingKeysPause
}

// followMissing waits as Answer.wait does, for an answer that there are no such keys. After a write of other keys it
// wakes the blocking queries, which then look for the end of their wait; not more often than they end.
func (q *Query) followMissing(ctx context.Context, a *Answer) {
	q.table.missingKeys.Add(1)
	defer q.table.missingKeys.Add(-1)
	view, last := q.table.cfg.View(), q.wokenFor.Load()
	index, pause := view.KeysIndex(), time.Duration(0)
	if last != nil {
		pause = time.Until(last.at.Add(q.missingKeysDelay()))
	}
	switch {
	case last != nil && last.index == index:
		if a.wait(ctx, view.KeysChanged()) == nil && a.Current() {
			select { // the view with the write is about to be published
			case <-view.Next():
			case <-ctx.Done():
			}
		}
	case pause > 0:
		ctx, cancel := context.WithTimeout(ctx, pause)
		defer cancel()
		_ = a.wait(ctx)
	default:
		q.wokenFor.Store(&keysWritten{index, time.Now()})
		q.wake()
	}
}

// wake wakes the blocking queries.
func (q *Query) wake() {
	q.mu.Lock()
	subs := slices.Clone(q.subs)
	q.mu.Unlock()
	for _, s := range subs {
		s.wake()
	}
}
