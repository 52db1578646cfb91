package invoke

import (
	"context"
	"errors"
	"sync"
	"time"
)

// errReplaced ends a call to a server that another one has replaced.
var errReplaced = errors.New("another server has replaced it")

const (
	// checkInterval is how often an agent checks whether the servers of its calls have been replaced.
	checkInterval = 500 * time.Millisecond
	// replacedFor is how long a call may go on after its server was replaced. A leader that
	// transfers its leadership, and a server that leaves, still answer their pending requests.
	replacedFor = 2 * time.Second
)

// pendingCalls has the calls that wait for a server, and ends those whose server was replaced. They share one timer: an agent
// may have thousands of blocking queries.
type pendingCalls struct {
	mu      sync.Mutex
	all     map[*pendingCall]struct{}
	timer   *time.Timer
	ticking bool
}

type pendingCall struct {
	gone   func() time.Duration // see callUntilReplaced
	cancel context.CancelCauseFunc
	since  time.Time // when gone has begun to return more than 0; zero while it returns 0
}

func (p *pendingCalls) add(gone func() time.Duration, cancel context.CancelCauseFunc) *pendingCall {
	c := &pendingCall{gone: gone, cancel: cancel}
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.timer == nil:
		p.all, p.timer = map[*pendingCall]struct{}{}, time.AfterFunc(checkInterval, p.check)
	case !p.ticking:
		p.timer.Reset(checkInterval)
	}
	p.all[c], p.ticking = struct{}{}, true
	return c
}

func (p *pendingCalls) remove(c *pendingCall) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.all, c)
}

func (p *pendingCalls) check() {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	for c := range p.all {
		switch patience := c.gone(); {
		case patience == 0:
			c.since = time.Time{}
		case c.since.IsZero():
			c.since = now
		case now.Sub(c.since)+checkInterval >= patience: // it was replaced after the check before since
			c.cancel(errReplaced)
		}
	}
	if p.ticking = len(p.all) > 0; p.ticking {
		p.timer.Reset(checkInterval)
	}
}
