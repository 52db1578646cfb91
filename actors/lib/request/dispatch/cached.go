package dispatch

import (
	"bytes"
	"context"
	"errors"
	"math"
	"reflect"
	"slices"
	"time"
	"weak"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/lastgood"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// survivesOutage reports whether this agent's own client has asked for a cacheable read with ?cached.
func (r *invocation) survivesOutage() bool {
	read, ok := r.args.(wire.Read)
	return ok && read.Options().UseCache && !read.Options().RequireConsistent && !r.forAgent && r.is(endpoint.Cached)
}

// outageMaxAge returns how old a cached response may be while no server responds. It is 0 if the client accepts none.
func outageMaxAge(opts *wire.QueryOptions) time.Duration {
	switch {
	case opts.MustRevalidate:
		return opts.StaleIfError
	case opts.MaxAge != 0:
		return opts.MaxAge + opts.StaleIfError
	default:
		return math.MaxInt64
	}
}

// allowStaleWithoutLeader lets a server without a leader use its own state as the cache.
func (r *invocation) allowStaleWithoutLeader() {
	var meta wire.QueryMeta
	opts := optionsOf(r.args)
	r.fillIn(&meta, opts)
	opts.AllowStale = opts.AllowStale || !meta.KnownLeader && r.HasState() && meta.LastContact < outageMaxAge(opts)
}

// replyKey identifies a forwarded read. request includes the token. accessor changes if acl.down_policy stops trusting that token.
type replyKey struct {
	method, request, accessor string
	// rules is zero for a token that may do everything. Equal rules are the same object while the resolver remembers a token with them.
	rules weak.Pointer[acl.Authorizer]
}

// outages are the responses of a server that has not executed a read.
var outages = []error{
	messages.ErrNoLeader, messages.ErrNotLeader, messages.ErrUnavailable, messages.ErrOverloaded, wire.ErrRetryElsewhere, ErrNoPath, ErrUnavailable,
}

func newLastReplies(log *zap.Logger) *lastgood.Cache[replyKey, []byte] {
	return &lastgood.Cache[replyKey, []byte]{
		Logger: log,
		Size:   func(key replyKey, reply []byte) int { return len(key.request) + cap(reply) },
		Final: func(err error) bool {
			return errors.As(err, new(wire.RemoteError)) && !slices.ContainsFunc(outages, func(e error) bool { return errors.Is(err, e) })
		},
	}
}

// forwardCached forwards a read, and falls back on the last reply to the same read with the same token and permissions.
func (r *invocation) forwardCached(ctx context.Context, dc string) error {
	opts, key := *optionsOf(r.args), replyKey{method: r.method.Name()}
	switch rights := r.Rights().(type) {
	case *acl.Unresolved:
		err := r.forward(ctx, dc) // a server explains the error, if one responds
		if err != nil && !r.lastReplies.Final(err) && !errors.Is(rights.Err, endpoint.ErrTokenUnchecked) {
			return rights.Err
		}
		return err
	case *acl.Grant:
		rules, _ := acl.Enforced(rights.Rights).(*acl.Authorizer)
		key.accessor, key.rules = rights.Accessor, weak.Make(rules)
	}
	args := reflect.New(reflect.TypeOf(r.args).Elem()) // a copy, because the request may continue in the background
	args.Elem().Set(reflect.ValueOf(r.args).Elem())
	own := &invocation{Access: r.Access, method: r.method, args: args.Interface().(wire.Request), reply: r.method.NewReply(), redirected: r.redirected}
	*optionsOf(own.args) = wire.QueryOptions{Token: opts.Token, Filter: opts.Filter}
	request, err := wire.EncodeCompact(0, own.args)
	if err != nil {
		return err
	}
	*optionsOf(own.args), key.request = opts, string(request)
	own.beginWait()

	maxAge := outageMaxAge(&opts)
	policy := lastgood.Policy{AllowStale: maxAge > 0 && !r.blocks(), MaxStale: maxAge} // a blocking query's client has the last reply
	got, err := r.lastReplies.Get(key, policy, func(background bool) ([]byte, error) {
		ctx := ctx
		if background {
			ctx, own.share, own.hasFallback = context.Background(), nil, true // the client's resources end with its request
		}
		if err := own.forward(ctx, dc); err != nil {
			return nil, err
		}
		var reply bytes.Buffer
		err := wire.NewEncoder(&reply).Encode(own.reply)
		return reply.Bytes(), err
	})
	if err != nil {
		return err
	}
	if err := wire.Decode(got.Value, len(got.Value), r.reply); err != nil || !got.Cached {
		return err
	}
	meta := &r.meta
	if reply, ok := r.reply.(wire.Reply); ok {
		meta = reply.Meta()
	}
	meta.Copied, meta.KnownLeader, meta.LastContact = true, false, meta.LastContact+got.Age
	return nil
}

// DoCached is Do for a reply without a QueryMeta. The result says whether the reply came from the cache, and its age.
func DoCached[A, R any](ctx context.Context, a Access, op *Operation[A, R], args *A, reply *R) (wire.QueryMeta, error) {
	r := &invocation{Access: a.Until(ctx), method: op, args: any(args).(wire.Request), reply: reply}
	err := r.dispatch(ctx)
	return r.meta, err
}
