package logs

import (
	"slices"
	"sync"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/messages"
)

// queueSize is the number of entries of each level that can wait for the actor: as many as the
// actor keeps, and room for a burst.
const queueSize = 4 * recentSize

// entriesWaiting tells the actor that the queue has entries for its subscribers.
type entriesWaiting struct{}

// IgnoreDeadLetterLogging keeps the framework from logging a dead letter if the actor
// does not run.
func (*entriesWaiting) IgnoreDeadLetterLogging() {}

// A queue holds entries between the goroutines that log and the actor. Adding an
// entry never waits for the actor, since the lock is only held while an entry is
// copied. If the queue is full, the oldest entry of the same level is dropped.
//
// The actor is notified once for many entries, and only while it has subscribers. Without
// subscribers the entries stay in the queue.
type queue struct {
	mu      sync.Mutex
	seq     uint64
	taken   uint64 // seq at the last take
	entries levelRings
	lost    levelCounts // dropped since the last take

	to             ask.Own // the actor; the zero address while it does not run
	hasSubscribers bool    // the actor has subscribers
	notified       bool    // entriesWaiting was sent and not yet handled
}

// put numbers an entry and adds it.
func (q *queue) put(e messages.LogEntry) {
	q.mu.Lock()
	q.seq++
	e.Seq = q.seq
	if dropped, full := q.entries[levelIndex(e.Level)].push(e); full {
		q.lost.add(dropped.Level)
	}
	notify, to := q.mustNotify(), q.to
	q.mu.Unlock()
	if notify {
		to.Tell(&entriesWaiting{})
	}
}

// mustNotify reports whether the caller must send entriesWaiting to the actor. It
// returns true once until the actor has read the queue.
func (q *queue) mustNotify() bool {
	if !q.hasSubscribers || q.notified || q.taken == q.seq || !q.to.Exists() {
		return false
	}
	q.notified = true
	return true
}

// take moves all entries to dst and returns the number of entries that were dropped
// before.
func (q *queue) take(dst []messages.LogEntry) ([]messages.LogEntry, levelCounts) {
	q.mu.Lock()
	lost := q.lost
	q.lost, q.notified, q.taken = levelCounts{}, false, q.seq
	for i := range q.entries {
		dst = q.entries[i].drain(dst)
	}
	q.mu.Unlock()
	slices.SortFunc(dst, bySeq)
	return dst, lost
}

// attach sets the address of the actor. The zero address means that the actor does
// not run.
func (q *queue) attach(to ask.Own) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.to, q.notified = to, false
}

// setSubscribers sets whether the actor has subscribers and so must be notified of
// new entries.
func (q *queue) setSubscribers(subscribers bool) {
	q.mu.Lock()
	q.hasSubscribers = subscribers
	notify, to := q.mustNotify(), q.to
	q.mu.Unlock()
	if notify {
		to.Tell(&entriesWaiting{})
	}
}
