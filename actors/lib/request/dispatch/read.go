package dispatch

import (
	"context"
	"errors"
	"reflect"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/querycache"
	"github.com/actor-consul/consul/actors/lib/util/metric"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// Result is the reply to a read. Other requesters may share it.
type Result[R any] struct {
	// Reply must not be changed. Its QueryMeta is that of Meta only when Cached is nil.
	Reply *R
	// Meta is the QueryMeta for this requester.
	Meta wire.QueryMeta
	// Cached has the cached encodings of the reply; nil when the reply was made for this
	// requester alone.
	Cached *querycache.Answer
}

// Own returns a reply whose QueryMeta is the requester's. It shares all else.
func (s *Result[R]) Own() *R {
	if s.Cached == nil {
		return s.Reply
	}
	own := *s.Reply
	if r, ok := any(&own).(wire.Reply); ok {
		*r.Meta() = s.Meta
	}
	return &own
}

// ReadShared is Read for a requester that accepts a reply that other requesters share. The
// answer to a blocking query is always cached. The answer to another read is cached only if it
// is cacheable, which pays when the evaluation costs more than the search for a cached answer.
func ReadShared[A, R any](ctx context.Context, a Access, ep endpoint.Read[A, R], args *A, cacheable bool) (Result[R], error) {
	read := func() (Result[R], error) {
		r := &invocation{Access: a.Until(ctx), method: &ep, args: any(args).(wire.Request), reply: new(R), shares: true, cacheable: cacheable}
		err := r.dispatch(ctx)
		if r.shared != nil {
			return Latest[R](r.shared), err
		}
		result := Result[R]{Reply: r.reply.(*R)}
		if reply, ok := r.reply.(wire.Reply); ok {
			result.Meta = *reply.Meta()
		}
		if r.confirmed != nil {
			result.Reply, result.Cached = r.confirmed.Reply.(*R), r.confirmed
		}
		return result, err
	}
	result, err := read()
	if err == nil && insistOnFresh(optionsOf(any(args).(wire.Request)), &result.Meta) {
		return read()
	}
	return result, err
}

// ReadFresh is Read, and asks the leader when the answer is older than the MaxStaleDuration
// of args allows.
func ReadFresh[A, R any](ctx context.Context, a Access, ep endpoint.Read[A, R], args *A, reply *R) error {
	err := Read(ctx, a, ep, args, reply)
	if err == nil && insistOnFresh(optionsOf(any(args).(wire.Request)), any(reply).(wire.Reply).Meta()) {
		return Read(ctx, a, ep, args, reply)
	}
	return err
}

// insistOnFresh reports whether a stale answer is older than the client accepts. If so, it has changed the options for another
// read, which the leader answers.
func insistOnFresh(opts *wire.QueryOptions, meta *wire.QueryMeta) bool {
	if !opts.AllowStale || opts.MaxStaleDuration <= 0 || meta.LastContact <= opts.MaxStaleDuration {
		return false
	}
	opts.AllowStale, opts.UseCache, opts.MaxStaleDuration, opts.MinQueryIndex = false, false, 0, 0
	return true
}

// read answers a read from the state of this server.
func (r *invocation) read(ctx context.Context, m endpoint.ReadMethod, opts *wire.QueryOptions) error {
	blocks := opts.MinQueryIndex > 0
	if !blocks && !r.cacheable {
		return r.evaluate(ctx, m, opts)
	}
	l := r.startRead(m, opts)
	if !blocks && !l.shared {
		return r.evaluate(ctx, m, opts)
	}
	switch done, err := l.next(ctx); {
	case err != nil:
		return err
	case done:
	case r.parks:
		r.until = context.Background() // a parked read outlives ctx
		return (&Parked{read: l}).step(ctx)
	default:
		if err := l.block(ctx); err != nil {
			return err
		}
	}
	r.takeAnswer(l)
	return nil
}

// takeAnswer gives the requester the last answer of a read.
func (r *invocation) takeAnswer(l *LocalRead) {
	countCached(l.method, r.args, l.last)
	if r.shares && l.shared {
		r.shared = l
		return
	}
	reflect.ValueOf(r.reply).Elem().Set(reflect.ValueOf(l.last.Reply).Elem()) // what is in it stays shared
	if reply, ok := r.reply.(wire.Reply); ok {
		l.fillIn(reply.Meta())
	}
	if l.shared {
		r.outcome.Shared = l.last
	}
}

// Evaluate answers a read at once from the state of this server.
func (a Access) Evaluate(ctx context.Context, m endpoint.ReadMethod, args wire.Request, reply any) error {
	r := &invocation{Access: a.Until(ctx), method: m, args: args, reply: reply}
	return r.evaluate(ctx, m, optionsOf(args))
}

// evaluate answers a read at once, for its requester alone.
func (r *invocation) evaluate(ctx context.Context, m endpoint.ReadMethod, opts *wire.QueryOptions) error {
	if err := r.mayAnswer(ctx, opts); err != nil {
		return err
	}
	reflect.ValueOf(r.reply).Elem().SetZero()
	var err error
	rights := r.Rights() // this may wait for another server, so it precedes the turn
	if canceled := r.share.Run(ctx, func() { err = m.EvalAny(r.envOf(ctx, rights), r.args, r.reply) }); canceled != nil {
		return canceled
	}
	if reply, ok := r.reply.(wire.Reply); ok {
		r.fillIn(reply.Meta(), opts)
	}
	if err != nil && !errors.Is(err, endpoint.ErrNotFound) {
		return err
	}
	countRead(m, r.args, r.reply)
	return nil
}

// mayAnswer returns nil when this server may answer the read now.
func (inv *Invoker) mayAnswer(ctx context.Context, opts *wire.QueryOptions) error {
	if opts.AllowStale && !opts.RequireConsistent {
		if !inv.HasState() {
			return inv.noLeader()
		}
		return nil
	}
	if s := inv.cfg.Status.Load(); s != nil && s.LocalReadIndex != nil {
		if _, ok := s.LocalReadIndex(); ok {
			return nil // this server alone is the quorum
		}
	}
	defer metric.RPCConsistent.Since(time.Now())
	_, err := ask.Do(ctx, inv.cfg.Raft, &messages.ConfirmLeader{})
	return err
}

// HasState reports whether this server has a state to answer from. A server that has
// nothing yet, or still replays its log after a start, would answer with lists that are
// empty or too short, and clients would take those for a change.
func (inv *Invoker) HasState() bool {
	view := inv.cfg.View()
	return view.LastIndex() > 0 && !view.AwaitsRestore() && !inv.cfg.Status.Load().IsReplaying()
}

// fillIn notes in the QueryMeta of a reply how the reply was found.
func (inv *Invoker) fillIn(meta *wire.QueryMeta, opts *wire.QueryOptions) {
	meta.ConsistencyLevel = opts.ConsistencyLevel()
	if inv.cfg.Client {
		meta.Copied, meta.LastContact = true, inv.replicaAge()
		meta.KnownLeader = meta.LastContact == 0
		return
	}
	if s := inv.cfg.Status.Load(); s != nil {
		meta.KnownLeader = s.LeaderID != ""
		if !s.Leads() && s.LastContact != nil {
			if last := s.LastContact(); !last.IsZero() {
				meta.LastContact = time.Since(last)
			}
		}
	}
}
