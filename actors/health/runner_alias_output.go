package health

import (
	"github.com/asynkron/protoactor-go/actor"

	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/secret"
	"github.com/actor-consul/consul/messages/wire"
)

// A local alias repeats the name and output of a failing check. Its target may be registered or replaced after the alias, so the
// permission to read that check is evaluated when it fails. Without the permission the alias takes only the status.

// grant is a permission of the token that registered an alias.
type grant struct {
	caller     acl.Caller
	permission acl.Right
}

// grantResolved reports whether the token has the permission.
type grantResolved struct {
	instance *aliasActor
	grant
	allowed bool
}

// readable returns the check, or a copy without name and output unless the alias's token is known to have read access to it.
func (a *aliasActor) readable(ctx actor.Context, c *wire.HealthCheck) *wire.HealthCheck {
	view := viewOf(a.cfg)
	own := view.Checks.Get(a.id)
	if a.cfg.Allows == nil || c.Status == wire.HealthPassing || view.AliasReaders.Get(a.id).Agent || own != nil && own.ServiceName == c.ServiceName {
		return c
	}
	g := grant{a.reader(), acl.ServiceRead(c.ServiceName)}
	if c.ServiceID == "" {
		g.permission = acl.NodeRead(a.cfg.NodeName)
	}
	allowed, requested := a.grants[g]
	if allowed {
		return c
	}
	if !requested {
		if a.grants == nil {
			a.grants = map[grant]bool{}
		}
		a.grants[g] = false
		a.resolveGrant(ctx, g)
	}
	hidden := *c
	hidden.Name, hidden.Output = secret.Hidden, "the alias check's token has no read access to that check"
	return &hidden
}

// refreshGrants resolves the known permissions again, because the token's policies may have changed.
func (a *aliasActor) refreshGrants(ctx actor.Context) {
	for g := range a.grants {
		if g.caller != a.reader() {
			delete(a.grants, g)
			continue
		}
		a.resolveGrant(ctx, g)
	}
}

// resolveGrant looks up a permission on a goroutine, because a client agent may have to query a server.
func (a *aliasActor) resolveGrant(ctx actor.Context, g grant) {
	self, allows := mailbox.Self(ctx), a.cfg.Allows
	go func() { self.Tell(&grantResolved{a, g, allows(g.caller, g.permission)}) }()
}
