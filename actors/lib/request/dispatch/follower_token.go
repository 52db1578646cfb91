package dispatch

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/go-memdb"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/wire"
)

// confirmTokenTimeout limits how long ConfirmToken delays a request.
const confirmTokenTimeout = time.Second

// ErrTokenNotApplied is the ErrACLNotFound of a token that the leader has, and that this follower has not applied in time.
var ErrTokenNotApplied = fmt.Errorf("%w", wire.ErrACLNotFound)

// ConfirmToken corrects the result of Rights for a request that a follower cannot forward. If the token is unknown or the state lags, it
// asks the leader whether the token exists, and waits for a new one to be applied. Without the leader's response, the local state decides.
func (a Access) ConfirmToken(ctx context.Context, local acl.Rights) (_ acl.Rights, deleted bool) {
	if a.cfg.Client || !a.cfg.ACL.Enabled || a.cfg.Call == nil {
		return local, false
	}
	if isUnknownToken(local) && inElection(a.cfg.Status.Load()) {
		a.awaitElection(ctx) // the token may be among the last leader's final entries
		local = a.Rights()
	}
	s := a.cfg.Status.Load()
	if s == nil || s.Leads() || s.LeaderAddr == "" {
		return local, false
	}
	unknown := isUnknownToken(local)
	if !unknown && (!s.IsLagging() || !isDeletable(local)) {
		return local, false
	}
	ctx, cancel := context.WithTimeout(ctx, confirmTokenTimeout)
	defer cancel()
	secret, _ := a.caller.Secret()
	args := &wire.RemoteACLAuthorizationRequest{Datacenter: a.cfg.Datacenter, QueryOptions: wire.QueryOptions{Token: secret, AllowStale: true}}
	err := a.cfg.Call(ctx, s.LeaderAddr, endpoint.ACLAuthorize.Name(), args, new([]wire.ACLAuthorizationResponse))
	switch {
	case !unknown && errors.Is(err, wire.ErrACLNotFound) && !errors.Is(err, wire.ErrNoACLsYet):
		return &acl.Unresolved{Err: wire.ErrACLNotFound}, true
	case unknown && err == nil:
		a.awaitToken(ctx, secret)
		if a.TokenUnknown() {
			return &acl.Unresolved{Err: ErrTokenNotApplied}, false
		}
	}
	return a.Rights(), false
}

// isDeletable reports whether permissions come from a token in the state that can be deleted. The recovery token is not in the state.
func isDeletable(rights acl.Rights) bool {
	g, ok := rights.(*acl.Grant)
	return ok && !g.Anonymous && len(g.Changed) > 0
}

// awaitToken waits until the state has a token, or ctx is done.
func (a Access) awaitToken(ctx context.Context, secret string) {
	for ctx.Err() == nil {
		view, watch := a.cfg.View(), memdb.NewWatchSet()
		watch.Add(view.Abandoned())
		if view.ACLTokenBySecret(watch, secret) != nil {
			return
		}
		_ = watch.WatchCtx(ctx) // the loop checks ctx
	}
}
