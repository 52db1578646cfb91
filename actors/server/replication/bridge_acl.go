package replication

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/leading"
	"github.com/actor-consul/consul/actors/lib/request/watch"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/actors/lib/util/wallclock"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// collectTime is the pause after a comparison of the ACLs. One write in the primary datacenter can wake several watches.
const collectTime = 200 * time.Millisecond

func (r *replicator) aclSubjects() []subject {
	if r.ACLTokens {
		return []subject{policies, roles, tokens}
	}
	return []subject{policies, roles}
}

// replicateACLs compares all ACL objects whenever the primary datacenter changes one, until ctx is canceled. Policies, roles and tokens
// are replicated together, because a token's permissions depend on all three.
func (r *replicator) replicateACLs(ctx context.Context, b *backups) {
	if !r.Tokens.Load().Has(messages.TokenForReplication) {
		r.report(outcome{subject: policies, err: errNoToken})
		return
	}
	changed := make(chan struct{}, 1)
	var watches sync.WaitGroup
	defer watches.Wait()
	for _, s := range r.aclSubjects() {
		watches.Go(func() { r.watchACLs(ctx, s, changed) })
	}
	for failures := 0; ; {
		err := r.syncACLs(ctx, b)
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			failures++
			for i, s := range r.aclSubjects() {
				r.report(outcome{subject: s, err: err, quiet: i > 0})
			}
			wallclock.Pause(ctx, retryAfter(failures, err))
			continue
		}
		failures = 0
		wallclock.Pause(ctx, collectTime)
		select {
		case <-changed:
		case <-time.After(compareInterval):
		case <-ctx.Done():
			return
		}
	}
}

// watchACLs signals each change of a subject in the primary datacenter. It also signals errors, which the comparison then reports.
func (r *replicator) watchACLs(ctx context.Context, s subject, changed chan<- struct{}) {
	signal := func() {
		select {
		case changed <- struct{}{}:
		default:
		}
	}
	loop := watch.Loop[struct{}]{
		Pause: pause,
		Ask: func(ctx context.Context, opts wire.QueryOptions) (struct{}, uint64, error) {
			lists := newACLLists()
			err := r.list(ctx, s, opts, lists)
			return struct{}{}, lists.indexes[s], err
		},
		Use: func(context.Context, struct{}, uint64) error {
			signal()
			return nil
		},
		Failed: func(_ context.Context, err error, inARow int) time.Duration {
			signal()
			return retryAfter(inARow, err)
		},
	}
	loop.Run(ctx)
}

// syncACLs makes the local ACL objects equal to the primary datacenter's.
func (r *replicator) syncACLs(ctx context.Context, b *backups) error {
	view := r.View()
	_, storedPolicies := view.AllACLPolicies(nil)
	storedRoles, storedTokens := view.StoredACLLinks()
	local := aclSet{byID(storedPolicies, policyID), byID(storedRoles, roleID), byID(storedTokens, tokenID)}
	target, indexes, err := r.readACLs(ctx, local)
	if err != nil {
		return err
	}
	subjects := r.aclSubjects()
	if r.ACLTokens && target.tokens == nil {
		subjects = slices.DeleteFunc(subjects, func(s subject) bool { return s == tokens })
		r.report(outcome{subject: tokens, err: errRedacted})
	}
	plan := planACLs(local, target, newRuleChecker(r.Datacenter, r.DefaultAllow))
	for _, s := range subjects {
		if err := b.protect(ctx, s, indexes[s], plan.losses[s]); err != nil {
			return err
		}
	}
	if err := r.writeACLs(ctx, plan); err != nil {
		return err
	}
	for _, s := range subjects {
		b.synced(s, indexes[s])
		r.report(outcome{subject: s, index: indexes[s]})
	}
	return nil
}

// writeACLs proposes the writes of a plan.
func (r *replicator) writeACLs(ctx context.Context, p *aclPlan) error {
	w := &aclWriter{term: r.term}
	deleteTokens := aclWrite[string]{wire.ACLTokenDeleteRequestType, func(ids []string) any { return &wire.ACLTokenBatchDelete{TokenIDs: ids} }}
	deleteRoles := aclWrite[string]{wire.ACLRoleDeleteRequestType, func(ids []string) any { return &wire.ACLRoleBatchDelete{RoleIDs: ids} }}
	deletePolicies := aclWrite[string]{wire.ACLPolicyDeleteRequestType, func(ids []string) any { return &wire.ACLPolicyBatchDelete{PolicyIDs: ids} }}
	setPolicies := aclWrite[*wire.ACLPolicy]{wire.ACLPolicySetRequestType, func(some []*wire.ACLPolicy) any { return &wire.ACLPolicyBatchSet{Policies: some} }}
	setRoles := aclWrite[*wire.ACLRole]{wire.ACLRoleSetRequestType, func(some []*wire.ACLRole) any {
		return &wire.ACLRoleBatchSet{Roles: some, AllowMissingLinks: true}
	}}
	setTokens := aclWrite[*wire.ACLToken]{wire.ACLTokenSetRequestType, func(some []*wire.ACLToken) any {
		return &wire.ACLTokenBatchSet{Tokens: some, AllowMissingLinks: true, FromReplication: true}
	}}

	deleteTokens.propose(ctx, w, p.deleteTokens, maxBatch)
	if len(p.suspendTokens) > 0 {
		setPolicies.propose(ctx, w, []*wire.ACLPolicy{suspendedPolicy()}, maxBatch)
		setTokens.propose(ctx, w, p.suspendTokens, maxBatch)
	}
	for _, batch := range p.policies {
		setPolicies.propose(ctx, w, batch, state.MaxEntry)
	}
	for _, batch := range p.roles {
		setRoles.propose(ctx, w, batch, state.MaxEntry)
	}
	setTokens.propose(ctx, w, p.updateTokens, maxBatch)
	deleteRoles.propose(ctx, w, p.deleteRoles, maxBatch)
	deletePolicies.propose(ctx, w, p.deletePolicies, maxBatch)
	setTokens.propose(ctx, w, p.addTokens, maxBatch)
	if len(p.suspendTokens) > 0 && w.rejected == nil {
		deletePolicies.propose(ctx, w, []string{suspendedPolicyID}, maxBatch)
	}
	return cmp.Or(w.failed, w.rejected)
}

// aclWriter holds the first errors of a sequence of writes. The sequence continues after the state has rejected an object, so that one
// object cannot hold up all others. It stops after any other error.
type aclWriter struct {
	term             *leading.Term
	rejected, failed error
}

// aclWrite is a type of log entry that holds several items.
type aclWrite[T any] struct {
	typ  wire.MessageType
	body func([]T) any
}

// propose writes items to the log. It splits an entry that is longer than limit, or that the state rejects because of some of its items.
func (a aclWrite[T]) propose(ctx context.Context, w *aclWriter, items []T, limit int) {
	if len(items) == 0 || w.failed != nil {
		return
	}
	entry, err := wire.Encode(a.typ, a.body(items))
	fits := len(entry) <= limit || len(items) == 1
	if err == nil && fits {
		_, err = w.term.ProposeEncoded(ctx, entry)
	}
	switch {
	case err != nil && !leading.IsRejected(err):
		w.failed = err
	case len(items) == 1:
		w.rejected = cmp.Or(w.rejected, err)
	case err != nil || !fits:
		a.propose(ctx, w, items[:len(items)/2], limit)
		a.propose(ctx, w, items[len(items)/2:], limit)
	}
}
