package dispatch

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// slowCall is how long a call may take before the router checks its server.
const slowCall = 600 * time.Millisecond

// errClientTimeout is the cause of a call that has taken too long.
var errClientTimeout = errors.New("limits.rpc_client_timeout exceeded")

// timedCall is the context of one call to another agent. It is canceled if the call makes no progress for too long, so a long list on
// a slow link may take any time. The same timer notifies the router while the call is slow.
type timedCall struct {
	context.Context
	cancel  context.CancelCauseFunc
	timeout time.Duration // 0: none
	router  *ask.Address[messages.Router]
	slowIn  string // the datacenter to report to the router; empty: none

	connected    time.Time                    // see Connected
	receiveToken func(*wire.ACLTokenResponse) // see TokenReceiver

	mu       sync.Mutex
	timer    *time.Timer // nil after end
	advanced time.Time
}

// beginCall returns the context for a call. The caller must call its end method.
func (inv *Invoker) beginCall(ctx context.Context, args wire.Request, slowIn string) *timedCall {
	c := &timedCall{timeout: max(inv.rates.Load().Timeout, 0), router: &inv.cfg.Failed, slowIn: slowIn, advanced: time.Now()}
	if o := optionsOf(args); o.MinQueryIndex > 0 && c.timeout > 0 {
		c.timeout = max(c.timeout, inv.longestQuery(o.MaxQueryTime)+inv.cfg.Hold)
	}
	c.Context, c.cancel = context.WithCancelCause(ctx)
	if c.timeout > 0 || slowIn != "" {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.timer = time.AfterFunc(c.untilCheck(0), c.check)
	}
	return c
}

// untilCheck returns the time until the next check of a call that has stalled for the given time.
func (c *timedCall) untilCheck(stalled time.Duration) time.Duration {
	if c.slowIn != "" && (c.timeout == 0 || c.timeout-stalled > slowCall) {
		return slowCall
	}
	return c.timeout - stalled
}

func (c *timedCall) check() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.timer == nil {
		return
	}
	c.reportSlow()
	if stalled := time.Since(c.advanced); c.timeout > 0 && stalled >= c.timeout {
		c.cancel(errClientTimeout)
	} else {
		c.timer.Reset(c.untilCheck(stalled))
	}
}

func (c *timedCall) reportSlow() {
	if c.slowIn != "" {
		c.router.Tell(&messages.ServerSlow{Datacenter: c.slowIn})
	}
}

func (c *timedCall) advance() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.advanced = time.Now()
}

func (c *timedCall) end() {
	c.cancel(nil)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.timer != nil {
		c.timer.Stop()
		c.timer = nil
	}
}

type timedCallKey struct{}

// Value implements context.Context.
func (c *timedCall) Value(key any) any {
	if _, ok := key.(timedCallKey); ok {
		return c
	}
	return c.Context.Value(key)
}

// Connected records that a call has a working connection. Config.Call calls it on the caller's goroutine, before it sends the request.
func Connected(ctx context.Context) {
	if c, ok := ctx.Value(timedCallKey{}).(*timedCall); ok {
		c.connected = time.Now()
	}
}

// Progress returns the function that Config.Call calls whenever a part of the request was sent, or a part of the response has arrived.
func Progress(ctx context.Context) func() {
	if c, ok := ctx.Value(timedCallKey{}).(*timedCall); ok {
		return c.advance
	}
	return func() {}
}

// TokenReceiver returns nil, or the function to which Config.Call passes the request's token if the server sends it with the response.
func TokenReceiver(ctx context.Context) func(*wire.ACLTokenResponse) {
	if c, ok := ctx.Value(timedCallKey{}).(*timedCall); ok {
		return c.receiveToken
	}
	return nil
}
