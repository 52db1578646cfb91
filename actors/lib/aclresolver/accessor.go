package aclresolver

import (
	"github.com/actor-consul/consul/actors/lib/acl"
	"github.com/actor-consul/consul/messages/lib/wallclock"
)

// maxLookups limits the background lookups of Accessor. Any client can send any number of invented secrets.
const maxLookups = 16

// Accessor returns the accessor ID of a token, or "" if it is anonymous or not known. It never waits for a server, so the result may be
// out of date: it is for accounting, not for authorization.
func (r *Resolver) Accessor(secret string) string {
	if secret == "" {
		return ""
	}
	if g, ok := r.rights(acl.Token(secret), (*Resolver).lastKnown).(*acl.Grant); ok && !g.Anonymous {
		return g.Accessor
	}
	return ""
}

// lastKnown returns the permissions that the servers last reported for a token. If there are none, it starts a lookup and returns nil.
func (r *Resolver) lastKnown(secret string) acl.Rights {
	t, ok := r.remoteTokens.get(secret)
	if !ok {
		t = r.newToken(secret)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.rights == nil && t.reading == nil && wallclock.Since(t.at) >= fresh && r.lookups.Load() < maxLookups {
		done := make(chan struct{})
		t.reading = done
		r.lookups.Add(1)
		go func() {
			defer r.lookups.Add(-1)
			r.readRemote(secret, t, done)
		}()
	}
	return t.rights
}
