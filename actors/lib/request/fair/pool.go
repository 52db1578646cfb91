package fair

import (
	"context"
	"sync"
)

// Pool limits how many slots are held at the same time. One caller can fill the limit, and others then use a reserve; see Capacity.
type Pool struct {
	mu     sync.Mutex
	shares shares
	freed  chan struct{} // wakes one call of Await
}

// NewPool returns an empty Pool.
func NewPool(limit int) *Pool { return &Pool{shares: newShares(limit), freed: make(chan struct{}, 1)} }

// Limit returns the argument of NewPool.
func (p *Pool) Limit() int { return p.shares.common.limit }

// Used returns how many slots are taken.
func (p *Pool) Used() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.shares.used()
}

// Take takes a slot, and returns false if the caller has used up its share.
func (p *Pool) Take(c Caller) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.shares.take(c)
}

// Await is Take, but waits for a slot until ctx is done.
func (p *Pool) Await(ctx context.Context, c Caller) bool {
	for !p.Take(c) {
		select {
		case <-p.freed:
		case <-ctx.Done():
			return false
		}
	}
	return true
}

// Release undoes a successful Take or Await.
func (p *Pool) Release(c Caller) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.shares.release(c)
	select {
	case p.freed <- struct{}{}:
	default:
	}
}
