package dispatch

import (
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/fair"
	"github.com/actor-consul/consul/messages/wire"
)

// Scheduler returns the scheduler that all listeners of the agent share.
func (inv *Invoker) Scheduler() *fair.Scheduler { return inv.scheduler }

// Accessor returns the accessor ID under which a token's requests are counted, or "". It never waits.
func (inv *Invoker) Accessor(secret string) string { return inv.AwaitAccessor(secret, 0) }

// AwaitAccessor is Accessor, but waits until the timeout for the servers to identify a new token.
func (inv *Invoker) AwaitAccessor(secret string, timeout time.Duration) string {
	if inv.cfg.Accessor == nil {
		return ""
	}
	return inv.cfg.Accessor(secret, timeout)
}

// Sharing returns an Access whose work is scheduled and counted as part of a listener's request.
func (a Access) Sharing(share *fair.Request) Access {
	a.share = share
	return a
}

// Share returns the argument of Sharing, or nil.
func (a Access) Share() *fair.Request { return a.share }

// IsUrgent reports whether a call is a session renewal, a health update, or something that operators and agents need during an
// overload. accessor is empty if the call has no valid token.
func IsUrgent(method string, args wire.Request, accessor string) bool {
	switch service, _, _ := strings.Cut(method, "."); service {
	case "ACL", "Operator", "Peer", "Status":
		return true
	case "Credentials", "JoinToken": // Credentials.Sync is also served to peers without a certificate
		return accessor != ""
	}
	if r, ok := args.(*wire.RegisterRequest); ok {
		return r.SkipNodeUpdate && r.Service == nil
	}
	return method == "Session.Renew"
}

// IsBackground reports whether agents call a method for their own housekeeping.
func IsBackground(method string) bool {
	switch method {
	case "ACL.OwnRights", "ACL.PolicyResolve", "ACL.RoleResolve", "ACL.TokenRead", "Catalog.NodeServiceList", "Coordinate.Update",
		"Health.NodeChecks", "Mesh.ReportTroubles", reportStatusMethod, reportTrafficMethod, wire.CredentialsSyncMethod:
		return true
	}
	return strings.HasPrefix(method, "Replica.") || strings.HasPrefix(method, "Status.")
}

// rateCaller returns the owner of the request's share of a rate limit. DNS queries and anti-entropy have a token, but no address.
func (r *invocation) rateCaller() fair.Caller {
	c := r.share.Caller()
	if secret, _ := r.caller.Secret(); r.share == nil {
		c.Accessor = r.Accessor(secret)
	}
	c.Urgent = IsUrgent(r.method.Name(), r.args, c.Accessor)
	return c
}
