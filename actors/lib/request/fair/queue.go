package fair

import (
	"container/list"
	"context"
	"sync"
	"time"
)

// stallTimeout is how long a queue may stand still before it stops counting the current holders. One stuck request must not block
// all others of its token.
const stallTimeout = time.Second

// queue is a weighted FIFO semaphore whose limit can change. It always admits one holder, whatever its weight.
type queue struct {
	mu          sync.Mutex
	limit, used int64
	epoch       int       // counts the stalls; only holders of the current epoch are in used
	waiters     list.List // of *waiter
	stall       *time.Timer
}

type waiter struct {
	permit
	granted chan struct{}
}

// permit is a holder's part of a queue's limit.
type permit struct {
	weight int64
	epoch  int
	waited bool
}

// acquire waits for a permit. The limit replaces that of earlier calls.
func (q *queue) acquire(ctx context.Context, weight, limit int64) (permit, error) {
	q.mu.Lock()
	if q.limit = limit; q.waiters.Len() == 0 && q.fits(weight) {
		defer q.mu.Unlock()
		q.used += weight
		return permit{weight: weight, epoch: q.epoch}, nil
	}
	w := &waiter{permit{weight: weight, waited: true}, make(chan struct{})}
	position := q.waiters.PushBack(w)
	if q.waiters.Len() == 1 {
		q.restartTimer()
	}
	q.mu.Unlock()

	select {
	case <-w.granted:
		return w.permit, nil
	case <-ctx.Done():
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	select {
	case <-w.granted:
		return w.permit, nil
	default:
		q.waiters.Remove(position)
		q.grant()
		return permit{}, context.Cause(ctx)
	}
}

func (q *queue) release(p permit) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if p.epoch == q.epoch {
		q.used -= p.weight
		q.grant()
	}
}

func (q *queue) fits(weight int64) bool { return q.used == 0 || q.used+weight <= q.limit }

func (q *queue) grant() {
	for first := q.waiters.Front(); first != nil && q.fits(first.Value.(*waiter).weight); first = q.waiters.Front() {
		w := q.waiters.Remove(first).(*waiter)
		q.used += w.weight
		w.epoch = q.epoch
		close(w.granted)
		q.restartTimer()
	}
}

func (q *queue) restartTimer() {
	if q.stall != nil {
		q.stall.Reset(stallTimeout)
		return
	}
	q.stall = time.AfterFunc(stallTimeout, func() {
		q.mu.Lock()
		defer q.mu.Unlock()
		if q.waiters.Len() > 0 {
			q.epoch, q.used = q.epoch+1, 0
			q.grant()
		}
	})
}
