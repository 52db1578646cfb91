package dispatch

import (
	"context"
	"errors"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/querycache"
	"github.com/actor-consul/consul/messages/wire"
)

// ErrElsewhere closes a Subscription that this agent can no longer serve from local state. The caller can query a server instead.
var ErrElsewhere = errors.New("this agent has no local state to serve the read from")

// Subscription watches a read on this agent's local state: a server's state store, or a client agent's replica. It runs no goroutine, and
// is not safe for concurrent use.
type Subscription struct {
	read *LocalRead
	wake func()
}

// Reply is a result of a watched read. It may be shared, and must not be modified.
type Reply struct {
	Value any // a pointer to the reply type of the read; its QueryMeta is not filled in
	Index uint64

	cached *querycache.Answer // nil: a server has answered
}

// Encoding returns the result of encode. For a shared reply, encode runs only once per name (see querycache.Answer.Encoding).
func (r *Reply) Encoding(name string, encode func() (encoding any, size int)) any {
	if r.cached == nil {
		encoding, _ := encode()
		return encoding
	}
	return r.cached.Encoding(name, encode)
}

// Subscribe starts watching a read. wake is called, on any goroutine, whenever Next may have a new reply; it must not block. Subscribe
// returns nil if this agent cannot serve the read from local state. args must not be modified afterwards.
func (a Access) Subscribe(m endpoint.ReadMethod, args wire.Read, wake func()) *Subscription {
	r := &invocation{Access: a, method: m, args: args}
	*args.Options() = wire.QueryOptions{AllowStale: true, Filter: args.Options().Filter}
	if r.identify() != nil || r.OtherDatacenter(args.RequestDatacenter()) != "" || a.cfg.Client && !r.replicaMayAnswer() {
		return nil
	}
	l := r.startRead(m, args.Options())
	if !l.shared || !a.cfg.Client && r.limited(context.Background()) != nil { // leave it to a server to respond, or to report the limit
		return nil
	}
	return &Subscription{read: l, wake: wake}
}

// Next returns the latest reply, or nil if it has not changed since the previous call. ErrElsewhere means that the subscription is closed.
// Other errors come from the read, and the next call may succeed.
func (s *Subscription) Next(ctx context.Context) (*Reply, error) {
	l := s.read
	if l.request.cfg.Client && !l.request.replicaMayAnswer() {
		return nil, s.end()
	}
	for changed := false; ; {
		if l.subscribed != l.query && !l.subscribe(s.wake) { // the first call, or the caller's permissions have changed
			return nil, s.end()
		}
		done, err := l.next(ctx)
		changed = changed || done
		if err != nil && !l.shared { // the error came from a private query, because it may name the caller's token
			l.findQuery(l.request.Rights())
		}
		switch {
		case !l.shared: // its token is unknown here, or there are too many queries
			return nil, s.end()
		case err != nil:
			return nil, err
		case l.subscribed != l.query:
			continue
		case !changed:
			return nil, nil
		}
		l.opts.MinQueryIndex = max(l.last.Index, l.since, 1)
		l.blocking.Min = l.opts.MinQueryIndex
		return &Reply{Value: l.last.Reply, Index: l.last.Index, cached: l.last}, nil
	}
}

func (s *Subscription) end() error {
	s.Close()
	return ErrElsewhere
}

// Close ends the subscription. wake may still be called while it runs. A closed subscription can be closed again.
func (s *Subscription) Close() { s.read.unsubscribe() }
