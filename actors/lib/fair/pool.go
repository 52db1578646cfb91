package fair

import "sync"

// Pool limits how many slots are held at the same time. One caller can fill the limit, and others then use a reserve; see Capacity.
type Pool struct {
	mu     sync.Mutex
	shares shares
}

// NewPool returns an empty Pool.
func NewPool(limit int) *Pool { return &Pool{shares: newShares(limit)} }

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

// Release undoes a successful Take.
func (p *Pool) Release(c Caller) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.shares.release(c)
}
