package dispatch

import (
	"context"
	"slices"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// anyTerm is the term of an entry that stays valid when the leader changes.
const anyTerm = 0

// write checks a write against the state and commits it to the log.
func (r *invocation) write(ctx context.Context, m endpoint.WriteMethod) error {
	// The state of a leader that is not ready may be old: it may lack the lock delays of
	// sessions that have just ended. The migration of a restored snapshot's intentions would overwrite newer ones.
	s := r.cfg.Status.Load()
	if !s.Leads() || !s.Ready || r.cfg.View().IntentionsNeedMigration() {
		return messages.ErrNotLeader
	}
	r.preparedIn = r.cfg.View()
	body, err := r.prepare(ctx, m)
	if r.prepared = body; err != nil || body == nil {
		return err
	}
	view := r.cfg.View()
	if keys := r.exclusiveKeys(view); len(keys) > 0 {
		return r.lock(ctx, m, s.Term, r.exclusiveKeys, view, keys)
	}
	return r.propose(ctx, m, body, anyTerm)
}

// exclusiveKeys returns the keys whose locks a write acquires, and the IDs that it claims in a view of the catalog. It also returns
// the key of an ACL object, so that no write to it is in flight while a check-and-set compares its index.
func (r *invocation) exclusiveKeys(view *state.View) []string {
	keys := keysToLock(r.args)
	if key, _ := endpoint.ACLObject(view, r.args); key != "" {
		return []string{key}
	}
	if r.cfg.ACL.Enabled || endpoint.AffectsMovedChecks(view, r.args) {
		keys = append(keys, endpoint.ClaimedIDs(view, r.args)...)
	}
	return keys
}

// lock executes a write after the other writes with a common key have been applied. keys is the result of keysIn for view.
func (r *invocation) lock(ctx context.Context, m endpoint.WriteMethod, term uint64, keysIn func(*state.View) []string, view *state.View, keys []string) error {
	for {
		leave, wait := r.locking.enter(keys)
		if wait == nil {
			if now := r.cfg.View(); now == view || slices.Equal(keys, keysIn(now)) {
				defer leave()
				return r.writeExclusively(ctx, m, term)
			}
			leave() // their previous holder has changed the state in between
		} else {
			select {
			case <-wait:
			case <-ctx.Done():
				return context.Cause(ctx)
			}
			if body, err := r.prepare(ctx, m); err != nil || body == nil {
				return err
			}
		}
		view = r.cfg.View()
		keys = keysIn(view)
	}
}

// writeExclusively checks a write again if the state has changed, and commits it, while no other request can acquire its locks. The check
// is valid only in the given term: another leader may have granted a lock and invalidated its session.
func (r *invocation) writeExclusively(ctx context.Context, m endpoint.WriteMethod, term uint64) error {
	for {
		view := r.cfg.View() // must not be newer than the view in which prepare checks the lock delays
		body, err := r.prepared, error(nil)
		if view != r.preparedIn {
			body, err = r.prepare(ctx, m)
		}
		if err != nil || body == nil {
			return err
		}
		switch args := body.(type) {
		case *wire.TxnRequest:
			guarded := *args
			guarded.Ops = view.GuardLocks(args.Ops)
			body = &guarded
		case *wire.RegisterRequest:
			body = endpoint.WithMovedChecks(view, args)
		}
		// The next request must see the outcome of this entry, even if the client has given up.
		if err := r.propose(context.WithoutCancel(ctx), m, body, term); err != nil {
			return err
		}
		// A guard also fails if the holder has released the lock, which starts no delay. A failed transaction has written nothing,
		// and each of its locks can be released only once, so it is checked again.
		reply, ok := r.reply.(*wire.TxnResponse)
		if !ok || len(reply.Errors) == 0 || sameHolders(view, r.cfg.View(), keysToLock(r.args)) {
			return nil
		}
	}
}

// prepare returns the body of the entry for the log, or nil if the reply is complete without one.
func (r *invocation) prepare(ctx context.Context, m endpoint.WriteMethod) (body any, err error) {
	env := r.Env(ctx)
	if err := endpoint.CheckOmitted(env, r.args); err != nil {
		return nil, err
	}
	body, err = m.PrepareAny(env, r.args, r.reply)
	if err != nil || body != nil {
		return body, err
	}
	// The reply comes from the state, like that of a read. An earlier write whose client has
	// given up must not be applied after this one. A new or a deposed leader may lack writes
	// that other leaders have acknowledged.
	if err := r.proposed.await(ctx, r.cfg.Raft); err != nil {
		return nil, err
	}
	if err := r.mayAnswer(ctx, &wire.QueryOptions{}); err != nil {
		return nil, err
	}
	if r.cfg.View() == env.View {
		return nil, nil
	}
	return m.PrepareAny(r.Env(ctx), r.args, r.reply)
}

// propose writes an entry to the log, and fills in the reply with its result.
func (r *invocation) propose(ctx context.Context, m endpoint.WriteMethod, body any, term uint64) error {
	ctx, release, err := r.reserveStorage(ctx, body)
	if err != nil {
		return err
	}
	defer release()
	entry, err := r.encode(m.EntryType(), body)
	if err != nil {
		return err
	}
	applied, err := r.proposed.apply(ctx, r.cfg.Raft, &messages.ApplyEntry{Entry: entry, Term: term})
	if err != nil {
		return err
	}
	return m.ResultAny(r.Env(ctx), applied.Result, r.reply)
}

// encode returns an entry for the log. An entry about the catalog does not get the token of the caller: followers of an earlier
// version pass it on to replicas as it is. The request keeps the token, because it may still go to another leader.
func (r *invocation) encode(t wire.MessageType, body any) ([]byte, error) {
	if args, ok := body.(wire.Request); ok && (t == wire.RegisterRequestType || t == wire.DeregisterRequestType) {
		defer args.SetTokenSecret(args.TokenSecret())
		args.SetTokenSecret("")
	}
	return wire.Encode(t, body)
}
