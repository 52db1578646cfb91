package session

import (
	"container/heap"
	"iter"
	"slices"
	"time"

	"github.com/actor-consul/consul/actors/lib/util/backoff"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	// retryMin is the delay before the end of a session is proposed again after a
	// failure. It doubles with each failure, up to retryMax.
	retryMin = time.Second
	retryMax = time.Minute
)

// lease is the deadline of a session that has a TTL.
type lease struct {
	id        string
	due       time.Time // when the session expires; if it is ending, when its end is proposed again
	heapIndex int       // -1 while it is not in the heap
	ending    bool      // the session has expired and can no longer be renewed
	failures  int       // consecutive failures to end the session
	synced    uint64    // the last sync that found the session
}

// leases holds the deadlines of one leadership. The earliest is at the top of the heap.
type leases struct {
	byID  map[string]*lease
	queue queue
	syncs uint64
}

func newLeases() *leases { return &leases{byID: map[string]*lease{}} }

// sync adds a lease for each new session, which starts its time, and removes the leases
// of sessions that no longer exist.
func (l *leases) sync(sessions iter.Seq[*wire.Session], now time.Time) {
	l.syncs++
	for s := range sessions {
		if l.byID[s.ID] == nil {
			if s.TTL == "" || s.Lease() <= 0 { // parsing an empty TTL would allocate an error
				continue
			}
			l.renew(s.ID, s.Lease(), now)
		}
		l.byID[s.ID].synced = l.syncs
	}
	for id, s := range l.byID {
		if s.synced != l.syncs {
			l.remove(id)
		}
	}
}

// renew restarts the time of a session, which need not have a lease yet. It returns false
// if the session has already expired.
func (l *leases) renew(id string, ttl time.Duration, now time.Time) bool {
	s := l.byID[id]
	if s == nil {
		s = &lease{id: id, heapIndex: -1}
	}
	if s.ending {
		return false
	}
	s.due = now.Add(ttl * wire.SessionTTLMultiplier)
	l.schedule(s)
	return true
}

// expire returns at most limit sessions whose deadline has passed, the earliest first,
// and marks them as ending. It returns a session again only after a call of failed.
func (l *leases) expire(now time.Time, limit int) (ids []string) {
	for len(l.queue) > 0 && len(ids) < limit && !l.queue[0].due.After(now) {
		s := heap.Pop(&l.queue).(*lease)
		s.ending = true
		ids = append(ids, s.id)
	}
	return ids
}

// failed schedules another attempt to end a session, with a delay that grows each time.
func (l *leases) failed(id string, now time.Time) {
	s := l.byID[id]
	if s == nil {
		return
	}
	s.failures++
	s.due = now.Add(backoff.Delay(s.failures, retryMin, retryMax))
	l.schedule(s)
}

// remove deletes the lease of a session that has ended.
func (l *leases) remove(id string) {
	if s := l.byID[id]; s != nil {
		delete(l.byID, id)
		if s.heapIndex >= 0 {
			heap.Remove(&l.queue, s.heapIndex)
		}
	}
}

// next returns the earliest deadline, and false if there is none.
func (l *leases) next() (time.Time, bool) {
	if len(l.queue) == 0 {
		return time.Time{}, false
	}
	return l.queue[0].due, true
}

// schedule puts a lease into the heap, or moves it after its deadline has changed.
func (l *leases) schedule(s *lease) {
	l.byID[s.id] = s
	if s.heapIndex >= 0 {
		heap.Fix(&l.queue, s.heapIndex)
		return
	}
	heap.Push(&l.queue, s)
}

// queue implements heap.Interface.
type queue []*lease

func (q queue) Len() int           { return len(q) }
func (q queue) Less(i, j int) bool { return q[i].due.Before(q[j].due) }
func (q queue) Swap(i, j int) {
	q[i], q[j] = q[j], q[i]
	q[i].heapIndex, q[j].heapIndex = i, j
}

func (q *queue) Push(x any) {
	s := x.(*lease)
	s.heapIndex = len(*q)
	*q = append(*q, s)
}

func (q *queue) Pop() any {
	last := len(*q) - 1
	s := (*q)[last]
	*q = slices.Delete(*q, last, last+1)
	s.heapIndex = -1
	return s
}
