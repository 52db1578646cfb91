package dispatch

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/fair"
	"github.com/actor-consul/consul/messages"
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

// NewTokens is the part of a client agent's token cache that saves a new token's separate lookup.
type NewTokens interface {
	IsNew(secret string) bool
	Learn(secret string, token *wire.ACLTokenResponse)
}

// MayIdentifyLater reports whether a token is new, and its request would get the same treatment in the given share as in the token's own.
// A secondary datacenter's server may have to wait for the primary, and a later lookup would add its own wait to that.
func (inv *Invoker) MayIdentifyLater(secret string, share fair.Caller) bool {
	return inv.cfg.NewTokens != nil && inv.cfg.NewTokens.IsNew(secret) && inv.PrimaryDatacenter() == inv.cfg.Datacenter &&
		inv.rates.Load().client == nil && inv.scheduler.Idle(share)
}

// tokenReceiver returns the function that caches the caller's token, or nil if the call need not ask for it.
func (r *invocation) tokenReceiver() func(*wire.ACLTokenResponse) {
	secret, _ := r.caller.Secret()
	if tokens := r.cfg.NewTokens; tokens != nil && r.share != nil && r.share.Caller().Accessor == "" && tokens.IsNew(secret) {
		return func(token *wire.ACLTokenResponse) { tokens.Learn(secret, token) }
	}
	return nil
}

// IsServer reports whether an address belongs to one of this datacenter's servers.
func (inv *Invoker) IsServer(address netip.Addr) bool {
	working, _ := inv.Servers()
	return slices.ContainsFunc(working, func(s messages.Server) bool { return s.Addr.Addr() == address })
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
func (inv *Invoker) IsUrgent(m endpoint.Method, args wire.Request, accessor string) bool {
	if r, ok := args.(*wire.RegisterRequest); ok {
		return r.SkipNodeUpdate && r.Service == nil
	}
	traits := endpoint.TraitsOf(m)
	if !traits.Has(endpoint.UrgentWithToken) {
		return traits.Has(endpoint.Urgent)
	}
	op, ok := m.(operation)
	return accessor != "" || ok && op.hasCredentials(inv.cfg.View(), args)
}

// rateCaller returns the owner of the request's share of a rate limit. DNS clients share one token, so each counts as its address.
func (r *invocation) rateCaller(ctx context.Context) fair.Caller {
	c := r.share.Caller()
	if r.share == nil {
		c.Address = fair.AddressIn(ctx)
	}
	if secret, _ := r.caller.Secret(); r.share == nil && !c.Address.IsValid() { // anti-entropy
		c.Accessor = r.Accessor(secret)
	}
	c.Urgent = r.IsUrgent(r.method, r.args, c.Accessor)
	return c
}
