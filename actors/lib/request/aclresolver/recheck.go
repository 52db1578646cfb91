package aclresolver

import (
	"context"
	"errors"
	"time"

	"github.com/actor-consul/consul/actors/lib/util/tick"
	"github.com/actor-consul/consul/actors/lib/util/wallclock"
	"github.com/actor-consul/consul/messages/wire"
)

// During an outage, the down policy extends cached tokens of any age. The agent therefore rechecks each cached token once per TTL while
// the servers respond, even if no request uses it.
const (
	recheckRounds    = 4 // per TTL
	minRecheckPeriod = 2 * time.Second
	recheckDelay     = 5 * time.Millisecond // between two queries
)

// Recheck keeps the idle cached tokens up to date, until ctx is canceled. It returns immediately if the agent resolves all tokens itself.
func (r *Resolver) Recheck(ctx context.Context) {
	if r.cfg.Remote == nil {
		return
	}
	period := max(r.cfg.Remote.TTL, minRecheckPeriod)
	round := period / recheckRounds
	for wallclock.Pause(ctx, tick.AlignFine(round)) {
		for secret, t := range r.remoteTokens.values.Range {
			if t := t.(*remoteToken); t.due(period-round) && !r.recheck(ctx, secret.(string), t) {
				break
			}
		}
	}
}

// due reports whether a cached token was last confirmed at least this long ago.
func (t *remoteToken) due(age time.Duration) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.rights != nil && wallclock.Since(t.confirmed) >= age
}

// recheck updates a token without counting as a use of it. It returns false if the servers do not resolve any token.
func (r *Resolver) recheck(ctx context.Context, secret string, t *remoteToken) (serversRespond bool) {
	began := time.Now()
	var reply *wire.ACLTokenResponse
	var err error
	for range 2 { // the first query may go to a server that has just failed
		if reply, err = r.readIdle(ctx, secret); err == nil {
			break
		}
		// Servers that are down or have lost their state also fail for the anonymous token. That says nothing about this one.
		if _, err := r.readIdle(ctx, wire.ACLTokenAnonymousSecret); err != nil {
			return false
		}
		if errors.Is(err, wire.ErrACLNotFound) {
			break
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case t.at.After(began): // a request has a later response
	case errors.Is(err, wire.ErrACLNotFound), err == nil && reply.Token == nil:
		t.rights, t.missing = nil, wire.ErrACLNotFound
	case err != nil: // a follower that lacks a token asks the leader, so only a deleted token fails while the leader is down
		t.doubted = true
	case reply.Token.Local && reply.SourceDatacenter != r.cfg.Datacenter:
		t.rights, t.missing = nil, wire.ErrACLNotFound
	default:
		r.confirm(secret, t, reply)
	}
	return true
}

func (r *Resolver) readIdle(ctx context.Context, secret string) (*wire.ACLTokenResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	wallclock.Pause(ctx, recheckDelay)
	return r.cfg.Remote.ReadAsAgent(ctx, wire.TokenLookup(secret, r.cfg.Datacenter))
}
