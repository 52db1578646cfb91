package aclresolver

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/lib/wallclock"
	"github.com/actor-consul/consul/messages/wire"
)

// A client agent does not learn that an unused token was deleted, and the down policy needs idle tokens during an outage. After maxIdle
// without a use, and if minRemembered new tokens have arrived since, it therefore queries a server, and forgets the token if it no
// longer exists. Above maxRemembered tokens, it forgets idle ones without a query. It keeps its own tokens.
const (
	maxIdle       = 3 * time.Minute
	minRemembered = 1024
	maxRemembered = maxCached / 2
	recheckDelay  = 5 * time.Millisecond // between two queries
)

// deleted reports whether a token is no longer in this server's state. An outdated grant of an existing token stays, because blocking
// queries need to know when it changed (acl.Grant.Since).
func (r *Resolver) deleted(secret string, e *entry) bool {
	return !e.current() && r.cfg.View().ACLTokenBySecret(nil, secret) == nil
}

// superseded reports whether a token that other servers have resolved may be forgotten.
func (r *Resolver) superseded(secret string, t *remoteToken) bool {
	t.mu.Lock()
	reading, missing, at := t.reading != nil, t.rights == nil, t.at
	idle := !r.cfg.Server && wallclock.Since(at) >= maxIdle && r.remoteTokens.added.Load()-t.added >= minRemembered
	t.mu.Unlock()
	switch {
	case reading:
		return false
	case missing:
		return true
	case !idle || r.isOwn(secret):
		return false
	case r.remoteTokens.count.Load() > maxRemembered:
		return true
	default:
		return r.recheck(secret, t, at)
	}
}

// recheck updates an idle token's permissions, and reports whether the token no longer exists. The token stays idle.
func (r *Resolver) recheck(secret string, t *remoteToken, idleSince time.Time) (gone bool) {
	ctx, cancel := context.WithTimeout(context.Background(), readTimeout)
	defer cancel()
	wallclock.Pause(ctx, recheckDelay)
	reply, err := r.cfg.Remote.ReadAsAgent(ctx, &wire.ACLTokenGetRequest{
		TokenID: secret, TokenIDType: wire.ACLTokenBySecret, Expanded: true, Datacenter: r.cfg.Datacenter,
		QueryOptions: wire.QueryOptions{AllowStale: true},
	})
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case t.reading != nil || !t.at.Equal(idleSince): // a request has used it meanwhile
		return false
	case err != nil:
		return errors.Is(err, wire.ErrACLNotFound)
	case reply.Token == nil, reply.Token.Local && reply.SourceDatacenter != r.cfg.Datacenter:
		return true
	}
	t.rights = r.remoteGrant(secret, reply)
	return false
}

// isOwn reports whether the agent uses a token for itself, for DNS or for requests without a token.
func (r *Resolver) isOwn(secret string) bool {
	tokens := r.cfg.Tokens.Load()
	return secret == wire.ACLTokenAnonymousSecret || slices.ContainsFunc(messages.TokenUses, func(use messages.TokenUse) bool { return tokens.Secret(use) == secret })
}

// settled reports whether an entry of newTokens has moved to remoteTokens, or holds no more than a new entry.
func (t *remoteToken) settled() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.added > 0 || t.rights == nil && t.reading == nil && wallclock.Since(t.at) >= fresh
}
