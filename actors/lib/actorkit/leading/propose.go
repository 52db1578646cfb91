package leading

import (
	"context"
	"errors"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// Propose commits an entry through this server's Raft node and returns the state machine's result. It blocks, and never forwards
// the entry to another server. Work that depends on what one leader knows uses Term.Propose instead.
func Propose(ctx context.Context, raft ask.Address[messages.Raft], t wire.MessageType, body any) (result any, err error) {
	entry, err := wire.Encode(t, body)
	if err != nil {
		return nil, rejection{err}
	}
	return apply(ctx, raft, &messages.ApplyEntry{Entry: entry})
}

// Propose is like the function Propose, but returns messages.ErrNotLeader if this server no longer leads in this term.
func (t *Term) Propose(ctx context.Context, typ wire.MessageType, body any) (result any, err error) {
	entry, err := wire.Encode(typ, body)
	if err != nil {
		return nil, rejection{err}
	}
	return t.ProposeEncoded(ctx, entry)
}

// ProposeEncoded is Propose for the output of wire.Encode.
func (t *Term) ProposeEncoded(ctx context.Context, entry []byte) (result any, err error) {
	if s := t.status.Load(); !s.Leads() || s.Term != t.number {
		return nil, messages.ErrNotLeader
	}
	if t.writeTimeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, t.writeTimeout)
		defer cancel()
	}
	return apply(ctx, t.raft, &messages.ApplyEntry{Entry: entry, Term: t.number})
}

func apply(ctx context.Context, raft ask.Address[messages.Raft], request *messages.ApplyEntry) (any, error) {
	if err := context.Cause(ctx); err != nil { // ask.Do would still send the entry
		return nil, err
	}
	applied, err := ask.Do(ctx, raft, request)
	if rejected, ok := applied.Result.(error); ok {
		return nil, rejection{rejected}
	}
	return applied.Result, err
}

// IsRejected reports whether a proposal failed because of the entry itself: the state machine rejected it, or it could not be
// encoded. A retry fails the same way until the state changes.
func IsRejected(err error) bool { return errors.As(err, new(rejection)) }

type rejection struct{ error }

// Unwrap returns the cause.
func (r rejection) Unwrap() error { return r.error }
