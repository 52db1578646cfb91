package dispatch

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/actor-consul/consul/actors/lib/util/tick"
	"github.com/actor-consul/consul/messages"
)

// errReplaced ends a call to a server that another one has replaced.
var errReplaced = errors.New("the server has stopped responding, or has been replaced by another")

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
	sources func() sources // of what gone returns

	mu      sync.Mutex
	all     map[*pendingCall]struct{}
	timer   *time.Timer
	ticking bool
	settled sources // with which no server of a call is replaced; zero: not known
}

// sources has all that says whether a server is replaced. As long as it stays the same, no call has to be looked at.
type sources struct {
	status *messages.RaftStatus
	routes *messages.Routes
}

func (inv *Invoker) sources() (s sources) {
	if inv.cfg.Routes != nil {
		s.routes = inv.cfg.Routes.Load()
	}
	s.status = inv.cfg.Status.Load()
	return s
}

type pendingCall struct {
	gone   func() time.Duration // see callUntilReplaced
	cancel context.CancelCauseFunc
	since  time.Time // when gone has last returned 0; zero while it does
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
	if gone() > 0 {
		p.settled = sources{}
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
	if now := p.sources(); now != p.settled {
		p.settled = now
		p.endReplaced(time.Now())
	}
	if p.ticking = len(p.all) > 0; p.ticking {
		p.timer.Reset(tick.Align(checkInterval))
	}
}

func (p *pendingCalls) endReplaced(now time.Time) {
	for c := range p.all {
		patience := c.gone()
		if patience == 0 {
			c.since = time.Time{}
			continue
		}
		p.settled = sources{}
		if c.since.IsZero() {
			c.since = now.Add(-checkInterval) // the check before
		}
		if now.Sub(c.since) >= patience {
			c.cancel(errReplaced)
		}
	}
}
