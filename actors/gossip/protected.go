package gossip

import (
	"slices"
	"sync/atomic"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/rules/defaults"
	"github.com/actor-consul/consul/messages"
)

// ProtectedPool finds out whether the LAN pool has servers that check tokens. A server on which access control is
// off has their whole state, and would show it to every client.
type ProtectedPool struct {
	Logger *zap.Logger                            // required
	LAN    *messages.Published[messages.PoolView] // required

	// Allowing returns the rights of a caller while other servers check tokens, and all of them allow by default.
	Allowing func(acl.Caller) acl.Rights // required for Rights

	last atomic.Pointer[protection]
}

// protection is what a view says about the pool. It is found once for each view.
type protection struct {
	view           *messages.PoolView
	checks, denies bool // there are servers that check tokens, and that deny by default
}

// Rights returns what a caller may do at a server without access control. If another server denies by default,
// that is nothing but what is open to everybody, unless the caller is a part of the agent that keeps it running.
func (p *ProtectedPool) Rights(c acl.Caller) acl.Rights {
	_, isToken := c.Secret()
	switch is := p.load(); {
	case is.denies && (isToken || c == acl.Agent("dns") || c == acl.Agent("rpc")):
		return acl.OnlyOpen
	case is.checks:
		return p.Allowing(c)
	}
	return acl.Unrestricted(c)
}

// Denies reports whether a server of the pool denies by default.
func (p *ProtectedPool) Denies() bool { return p.load().denies }

func (p *ProtectedPool) load() *protection {
	view, last := p.LAN.Load(), p.last.Load()
	if last != nil && last.view == view {
		return last
	}
	is := &protection{view: view}
	if view != nil {
		is.checks = slices.ContainsFunc(view.Members, defaults.ChecksTokens)
		is.denies = slices.ContainsFunc(view.Members, defaults.DeniesByDefault)
	}
	p.last.Store(is)
	if is.denies && (last == nil || !last.denies) {
		p.Logger.Named("agent").Error("other servers of this cluster deny requests without an ACL token, but ACLs are disabled on this one: " +
			"it rejects all clients until acl.enabled is true in its configuration; use the acl settings of the other servers")
	}
	return is
}
