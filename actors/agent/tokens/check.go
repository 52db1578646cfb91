package tokens

import (
	"context"
	"maps"
	"math/rand/v2"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/actorkit/listener"
	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/actors/lib/request/aclresolver"
	"github.com/actor-consul/consul/actors/lib/util/backoff"
	"github.com/actor-consul/consul/actors/lib/util/tick"
	"github.com/actor-consul/consul/actors/lib/util/wallclock"
	"github.com/actor-consul/consul/messages"
)

const (
	// firstRecheck is the first delay after a check that found a fault or had no result. It doubles up to Checks.Interval.
	firstRecheck = 500 * time.Millisecond
	// inspectTimeout limits each request to the servers.
	inspectTimeout = 5 * time.Second
)

// Checks configures the periodic check of the agent's tokens. All fields are required, and the functions run on a goroutine.
type Checks struct {
	Needs
	Conditions condition.Reporter

	ServersHaveACLs func() bool
	Interval        func() time.Duration
	// Inspect reads a token from any server if stale is set, and otherwise from the leader.
	Inspect func(ctx context.Context, secret string, stale bool) (aclresolver.Inspection, error)
}

// checking is the actor's state for the check.
type checking struct {
	known     inspections // kept while no server responds
	unsettled int         // consecutive checks with a fault or without a result
	cancel    context.CancelFunc
}

// checked is the result of one check.
type checked struct {
	tokens   *messages.AgentTokens
	enforced bool // the servers have ACLs
	settled  bool // every token is known to work
	found    inspections
	interval time.Duration
}

func (c *checking) stop() {
	if c.cancel != nil {
		c.cancel()
	}
}

// scheduleCheck replaces the pending check.
func (a *tokensActor) scheduleCheck(ctx actor.Context, delay time.Duration) {
	if a.cfg.Checks == nil {
		return
	}
	a.check.stop()
	running, cancel := context.WithCancel(context.Background())
	a.check.cancel = cancel
	self, checks, tokens := mailbox.Self(ctx), a.cfg.Checks, a.cfg.Tokens.Load()
	go func() {
		if wallclock.Pause(running, delay) {
			self.Tell(checks.run(running, tokens))
		}
	}()
}

func (c *Checks) run(ctx context.Context, tokens *messages.AgentTokens) *checked {
	listener.GrowStack[listener.Stack16KiB]()
	result := &checked{tokens: tokens, enforced: c.ServersHaveACLs(), found: inspections{}, interval: c.Interval()}
	if !result.enforced {
		return result
	}
	result.settled = true
	for use, secret := range c.secrets(tokens) {
		var err error
		i, ok := result.found[secret]
		if !ok {
			i, err = c.inspect(ctx, secret, true)
		}
		if cause, _ := c.fault(use, i); err == nil && cause != "" { // a follower may lack a new token or policy
			result.settled = false
			i, err = c.inspect(ctx, secret, false)
		}
		if result.found[secret] = i; err != nil {
			delete(result.found, secret)
			result.settled = false
		}
	}
	return result
}

func (c *Checks) inspect(ctx context.Context, secret string, stale bool) (aclresolver.Inspection, error) {
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	return c.Inspect(ctx, secret, stale)
}

func (a *tokensActor) checked(ctx actor.Context, msg *checked) {
	if msg.tokens != a.cfg.Tokens.Load() {
		return // a check of the new tokens is pending
	}
	checks, known := a.cfg.Checks, inspections{}
	if msg.enforced {
		for _, secret := range checks.secrets(msg.tokens) {
			if i, ok := a.check.known[secret]; ok {
				known[secret] = i
			}
		}
		maps.Copy(known, msg.found)
		needs := checks.Needs
		needs.OwnDNS = len(a.state.managed) > 0 && a.state.managed[messages.TokenForDNS] == ""
		checks.Conditions.Set("tokens", needs.conditions(msg.tokens, known, time.Now())...)
	} else {
		checks.Conditions.Set("tokens")
	}
	a.check.known = known
	delay := msg.interval
	if a.check.unsettled++; msg.settled {
		a.check.unsettled = 0
	} else {
		delay = backoff.Delay(a.check.unsettled, firstRecheck, delay)
	}
	a.scheduleCheck(ctx, tick.Align(delay-rand.N(delay/5)))
}
