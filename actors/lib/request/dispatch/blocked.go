package dispatch

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/util/metric"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// cutOff is the error of a request that could not leave this agent. Nothing was done, so callers handle it like ErrNoLeader. Its text
// differs, because the cluster may well have a leader.
type cutOff struct {
	from string
	why  error
}

// Error implements error.
func (c *cutOff) Error() string { return "Cannot reach " + c.from + ": " + c.why.Error() }

// Unwrap returns ErrNoLeader.
func (c *cutOff) Unwrap() error { return messages.ErrNoLeader }

// Blocked describes the condition that keeps this agent from calling any server. It returns nil if none is known.
func (inv *Invoker) Blocked() error {
	if inv.cfg.Conditions == nil || inv.cfg.Conditions.Load() == nil {
		return nil
	}
	c, found := condition.Blocker(*inv.cfg.Conditions.Load())
	if !found {
		return nil
	}
	text := condition.Lookup(c.Cause).Summary
	// Clients search for these texts, and would take them for the response to their own request.
	matched := []error{wire.ErrPermissionDenied, wire.ErrACLNotFound, wire.ErrACLDisabled, wire.ErrNotBootstrapped, wire.ErrNoLeader}
	if c.Detail != "" && !slices.ContainsFunc(matched, func(e error) bool { return strings.Contains(c.Detail, e.Error()) }) {
		text += ": " + c.Detail
	}
	return fmt.Errorf("this agent reports %s (%s); run `consul status` for the remedy", c.Cause, text)
}

// conditionDelay is how long a condition can outlast its cause.
const conditionDelay = 3 * time.Second

// noteResponse records that a server has completed a call although it reports being blocked. Its condition is then probably outdated.
// Client agents probe instead; see tryUnlessBlocked.
func (inv *Invoker) noteResponse(dc string) {
	if !inv.cfg.Client && dc == inv.cfg.Datacenter && inv.Blocked() != nil {
		inv.unblocked.Store(new(time.Now()))
	}
}

func (inv *Invoker) recentlyUnblocked() bool {
	at := inv.unblocked.Load()
	return at != nil && time.Since(*at) < conditionDelay
}

// explainBlocked replaces a transient error with a final one if a known condition explains it.
func (inv *Invoker) explainBlocked(err error) error {
	if !Transient(err) {
		return err
	}
	var none *unreached
	switch why := inv.Blocked(); {
	case why == nil, inv.recentlyUnblocked(), errors.As(err, &none) && none.anyResponded():
		return err
	case errors.Is(err, ErrNoServers):
		return fmt.Errorf("%w: %w", ErrNoServers, why)
	default:
		return &cutOff{"the servers", why}
	}
}

// anyResponded reports whether a server has declined the request, for example while it was starting.
func (u *unreached) anyResponded() bool {
	return slices.ContainsFunc(u.tried, func(s triedServer) bool {
		return errors.Is(s.why, messages.ErrNotLeader) && !errors.As(s.why, new(*Unsent)) && !errors.Is(s.why, errReplaced)
	})
}

// tryUnlessBlocked is tryServers for a client agent. If the agent is known to be blocked, the router first probes all servers.
// The request then neither waits for each connection to time out, nor fails after the fault is gone.
func (r *invocation) tryUnlessBlocked(ctx context.Context, servers []messages.Server) error {
	if wire.IsUnverified(r.method.Name()) { // it requests the certificate, without which probes fail
		return r.tryServers(ctx, servers)
	}
	if why := r.Blocked(); why != nil {
		servers = r.respondingFirst(ctx, servers, false)
		if servers == nil {
			metric.ClientFailed.Add(1)
			return &cutOff{"the servers", why}
		}
	}
	return r.explainBlocked(r.tryServers(ctx, servers))
}
