package aclresolver

import (
	"slices"
	"time"

	"github.com/actor-consul/consul/actors/lib/util/wallclock"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// A client agent keeps idle tokens, because the down policy needs them during an outage. A token is idle after maxIdle without a use, if
// minRemembered new tokens have arrived since. Above maxRemembered tokens, the agent forgets the idle ones, except its own.
const (
	maxIdle       = 3 * time.Minute
	minRemembered = 1024
	maxRemembered = maxCached / 2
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
	default:
		return idle && r.remoteTokens.count.Load() > maxRemembered && !r.isOwn(secret)
	}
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
