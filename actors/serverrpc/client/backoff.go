package client

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"github.com/actor-consul/consul/actors/lib/util/backoff"
)

// The pause before the next connection to a server that refuses connections. The first refusal
// causes none, because the server may be restarting.
const (
	backoffMin = 100 * time.Millisecond // after the second refusal in a row; doubled with each further one
	backoffMax = 5 * time.Second
)

// The pause before the next attempt to connect to a server that cannot be reached. It is short, because the server is wanted as soon as
// it is back. Without it, each request that waits would make attempts of its own.
const (
	freeAttempts   = 10 // in a row, before the first pause
	unreachedStep  = 10 * time.Millisecond
	unreachedPause = 500 * time.Millisecond // the longest
)

// refusals counts the connections that a server has refused in a row. The server was reachable,
// but ended the connection before it answered anything: it may want TLS, or not trust the
// certificate of this agent. Many requests wait for a server at the same time, and each tries
// again and again. Without a pause the server would log dozens of refused connections a second.
type refusals struct {
	count     int
	unreached int       // attempts since then that have not reached the server
	until     time.Time // no connection is made before
	last      error
}

// refused counts a refused connection to address.
func (p *Pool) refused(address string, why error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	r := p.refusalsOf(address)
	r.count++
	r.last, r.unreached = why, 0
	if r.count > 1 {
		r.until = time.Now().Add(backoff.Delay(r.count-1, backoffMin, backoffMax))
	}
}

// unreached counts an attempt to connect that has not reached the server at address.
func (p *Pool) unreached(address string, why error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	r := p.refusalsOf(address)
	if r.unreached++; r.unreached > freeAttempts {
		r.last, r.until = why, time.Now().Add(min(time.Duration(r.unreached-freeAttempts)*unreachedStep, unreachedPause))
	}
}

// refusalsOf is called with mu locked.
func (p *Pool) refusalsOf(address string) *refusals {
	if p.refusals[address] == nil {
		p.refusals[address] = &refusals{}
	}
	return p.refusals[address]
}

// accepted forgets the refusals of the server at address.
func (p *Pool) accepted(address string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.refusals, address)
}

// backoff returns an error if no connection to address should be made yet. It is called with mu
// locked.
func (p *Pool) backoff(address string) error {
	switch r := p.refusals[address]; {
	case r == nil || !time.Now().Before(r.until):
		return nil
	case r.unreached > 0:
		return fmt.Errorf("connect to the server at %s: %w", address, r.last)
	default:
		return fmt.Errorf("the server at %s refused the last %d connections; retrying shortly: %w", address, r.count, r.last)
	}
}

// isRefusal reports whether a server that was reached has ended the attempt to connect to it.
func isRefusal(err error) bool {
	var dialing *net.OpError
	return !errors.As(err, new(notDialed)) && !errors.Is(err, context.Canceled) && !errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, os.ErrDeadlineExceeded) &&
		(!errors.As(err, &dialing) || dialing.Op != "dial")
}
