package aclresolver

import (
	"time"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/util/wallclock"
	"github.com/actor-consul/consul/messages/wire"
)

// maxLookups limits the background lookups of Accessor. Any client can send any number of invented secrets.
const maxLookups = 16

// Accessor returns the accessor ID of a token, or "" if it is anonymous or not known. It waits for a server only if the token is new,
// and only until the timeout. The result may be out of date: it is for accounting, not for authorization.
func (r *Resolver) Accessor(secret string, timeout time.Duration) string {
	if secret == "" {
		return ""
	}
	remote := func(secret string) acl.Rights {
		rights, lookup := r.lastKnown(secret)
		if lookup != nil && timeout > 0 {
			select {
			case <-lookup:
				rights, _ = r.lastKnown(secret)
			case <-time.After(timeout):
			}
		}
		return rights
	}
	if g, ok := r.rights(acl.Token(secret), remote).(*acl.Grant); ok && !g.Anonymous {
		return g.Accessor
	}
	return ""
}

// lastKnown returns the grant that the servers last reported for a token, whose Rights must not be read. If there is none, it may start
// a lookup, which closes done.
func (r *Resolver) lastKnown(secret string) (_ acl.Rights, done <-chan struct{}) {
	t := r.cachedToken(secret)
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.rights == nil && t.reading == nil && wallclock.Since(t.at) >= fresh && r.lookups.Load() < maxLookups {
		r.lookups.Add(1)
		r.startLookup(secret, t, func() { r.lookups.Add(-1) })
		done = t.reading.done
	}
	return t.rights, done
}

// IsNew reports whether a token needs a lookup, and none has succeeded or is in flight.
func (r *Resolver) IsNew(secret string) bool {
	isNew := false
	if secret != "" {
		r.rights(acl.Token(secret), func(string) acl.Rights {
			t := r.cachedToken(secret)
			t.mu.Lock()
			defer t.mu.Unlock()
			isNew = t.isNew()
			return nil
		})
	}
	return isNew
}

// Learn stores a lookup result that a server has sent with another response. It never replaces a different result, which may be later.
func (r *Resolver) Learn(secret string, reply *wire.ACLTokenResponse) {
	t := r.cachedToken(secret)
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.isNew() && reply.Token != nil && reply.Token.SecretID == secret {
		r.store(secret, t, reply, nil)
	}
}

// isNew requires the lock of t.
func (t *remoteToken) isNew() bool { return t.at.IsZero() && t.reading == nil }
