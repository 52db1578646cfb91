package dispatch

import (
	"cmp"
	"context"
	"errors"

	"github.com/actor-consul/consul/actors/lib/request/limits"
	"github.com/actor-consul/consul/actors/lib/request/quota"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/statusrpc"
)

var noQuotas messages.Quotas

// Quotas returns the storage quotas as last loaded.
func (inv *Invoker) Quotas() *messages.Quotas { return cmp.Or(inv.rates.Load().Quotas, &noQuotas) }

// reserveStorage applies the size limits and quotas to the body of a log entry. It returns the context for proposing the entry, and
// a function to call afterwards. The leader's own writes are exempt, because the cluster depends on them.
func (r *invocation) reserveStorage(ctx context.Context, body any) (_ context.Context, release func(), err error) {
	if _, client := r.caller.Secret(); client {
		release, err = r.ledger.Admit(ctx, r.Quotas(), r.cfg.View, body)
	}
	switch {
	case release != nil: // the space stays reserved until the entry is applied, even if the client disconnects
		return context.WithoutCancel(ctx), release, nil
	case errors.Is(err, quota.ErrExceeded):
		limits.Count("quota")
	case errors.Is(err, quota.ErrTooLarge):
		limits.Count("registration_size")
	}
	return ctx, func() {}, err
}

// ReserveImport applies the cap on the whole state to data from a cluster peer. See quota.Ledger.Admit.
func (inv *Invoker) ReserveImport(ctx context.Context, bytes int64) (release func(), err error) {
	return inv.ledger.Admit(ctx, inv.Quotas(), inv.cfg.View, quota.Import(bytes))
}

// QuotaConditions reports the storage quotas for which this server rejects writes. It may block.
func (inv *Invoker) QuotaConditions() []statusrpc.Condition {
	all := inv.ledger.Conditions(inv.Quotas(), inv.cfg.View) // a former leader also expires its rejections
	if !inv.cfg.Status.Load().Leads() {
		return nil
	}
	return all
}
