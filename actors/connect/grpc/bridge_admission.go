package grpc

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"sync"
	"sync/atomic"

	"go.uber.org/zap"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/tap"

	"github.com/actor-consul/consul/actors/lib/actorkit/listener"
	"github.com/actor-consul/consul/actors/lib/request/fair"
	"github.com/actor-consul/consul/actors/lib/request/limits"
	"github.com/actor-consul/consul/actors/lib/request/memory"
)

const (
	// DefaultMaxCalls is the default of Config.MaxCalls.
	DefaultMaxCalls = 1 << 20
	// pendingSize is the memory that a call can use outside of the budget: its headers and its flow control window.
	pendingSize = maxHeaders + streamWindow
	// minPending is the lowest limit for the pending calls of all clients.
	minPending = 256
	// usualHeaders is the size of headers beyond which a stream stays pending after its authorization.
	usualHeaders = 8 << 10
	// freeRequest is the memory up to which a request with a token does not count towards the budget. An Envoy's first request, which
	// lists its extensions, fits: a proxy can connect while the budget is used up.
	freeRequest = 512 << 10
)

// unauthenticated is the address under which all callers without a token share one client's part of the memory budget.
var unauthenticated = netip.IPv6Unspecified()

// admission holds the limits on connections and calls of both ports. It is safe for concurrent use.
//
// A call is pending until it has finished or, if it is a long-lived stream, until it is authorized. Only pending calls are limited per
// client address.
type admission struct {
	maxConns   int // unauthenticated connections of one address; 0: no limit
	maxPending int // of all clients; one address gets half
	budget     *memory.Budget
	rejections *limits.Refusals
	tokens     *limits.UnknownTokens

	conns, pending listener.Quota
	calls          *fair.Pool
	accessor       func(secret string) string
}

func newAdmission(cfg Config, log *zap.Logger) *admission {
	budget := int64(memory.DefaultLimit)
	if cfg.Memory != nil {
		budget = cfg.Memory.Limit()
	}
	return &admission{
		maxConns: cfg.MaxConnsPerClient, maxPending: int(max(budget/pendingSize, minPending)), budget: cfg.Memory, rejections: limits.New(log).ReportTo(cfg.Conditions),
		tokens: limits.NewUnknownTokens(log, "a gRPC client sends an ACL token that does not exist: give it one that does, see `consul acl token list`"),
		calls:  fair.NewPool(cmp.Or(cfg.MaxCalls, DefaultMaxCalls)), accessor: cfg.Invoker.Accessor,
	}
}

// reject reports a call that a limit has rejected, and returns its status.
func (a *admission) reject(limit string, caller fair.Caller, format string, most int) error {
	return status.Error(codes.ResourceExhausted, a.rejections.Reject(limit, caller, fmt.Errorf(format, most)).Error())
}

// admitCall runs when the headers of a call arrive, before the library allocates buffers or a goroutine for it. It must not block.
//
// Each connection may have one pending call outside of the quota, so that other clients cannot lock out a proxy.
func (a *admission) admitCall(ctx context.Context, info *tap.Info) (context.Context, error) {
	conn := connOf(ctx)
	if conn == nil {
		return ctx, errLibrary
	}
	caller := fair.Caller{Address: conn.client}
	if secrets := info.Header[tokenKey]; len(secrets) > 0 {
		caller = fair.NewCaller(a.accessor(secrets[0]), conn.client, false)
	}
	if !a.calls.Take(caller) {
		return ctx, a.reject("grpc_calls", caller, "this agent has its maximum of %d open calls: try again, or use another server", a.calls.Limit())
	}
	c := &call{conn: conn, caller: caller, authorized: make(chan struct{}), bulky: sizeOf(info.Header) > usualHeaders}
	switch {
	case conn.spareTaken.CompareAndSwap(false, true):
		c.settle = sync.OnceFunc(func() { conn.spareTaken.Store(false) })
	case a.pending.Take(conn.client, a.maxPending/2, a.maxPending):
		c.settle = sync.OnceFunc(func() { a.pending.Release(conn.client) })
	default:
		a.calls.Release(caller)
		return ctx, a.reject("grpc_pending_calls", caller, "too many calls are unfinished or not yet authorized, the limit is %d per address: try again", a.maxPending/2)
	}
	c.finish = sync.OnceFunc(func() {
		c.settle()
		a.calls.Release(caller)
	})
	c.ctx, c.cancel = context.WithCancelCause(context.WithValue(ctx, callKey{}, c))
	done := c.hold()
	context.AfterFunc(ctx, func() {
		c.releaseRequest()
		done()
	})
	return c.ctx, nil
}

func sizeOf(header metadata.MD) (size int) {
	for name, values := range header {
		for _, value := range values {
			size += len(name) + len(value) + 32 // as HTTP/2 counts it
		}
	}
	return size
}

// call tracks the resources of one call.
type call struct {
	conn   *conn
	caller fair.Caller
	share  *fair.Request // set before the handler runs
	ctx    context.Context
	cancel context.CancelCauseFunc
	bulky  bool // it has unusually large headers

	authenticated atomic.Bool   // the caller has a token, or needs none
	authorized    chan struct{} // closed by authorize
	authorizing   sync.Once

	holds   atomic.Int32
	settle  func()                      // the call is no longer pending
	finish  func()                      // the call no longer counts at all
	request atomic.Pointer[reservation] // the memory of the latest request
}

// callKey is the context key of the call.
type callKey struct{}

// callOf returns the call that admitCall has stored in a context.
func callOf(ctx context.Context) *call { return ctx.Value(callKey{}).(*call) }

// hold keeps the call counted until the result is called.
func (c *call) hold() (done func()) {
	c.holds.Add(1)
	return func() {
		if c.holds.Add(-1) == 0 {
			c.finish()
		}
	}
}

func (c *call) authenticate() {
	c.authenticated.Store(true)
	c.conn.authenticate()
}

// authorize records that the caller has the permission for this stream, which may then stay open without being pending.
func (c *call) authorize() {
	c.authorizing.Do(func() {
		c.authenticate()
		c.releaseRequest()
		if !c.bulky {
			c.settle()
		}
		close(c.authorized)
	})
}

func (c *call) isAuthorized() bool {
	select {
	case <-c.authorized:
		return true
	default:
		return false
	}
}

// reservation is the memory of one message.
type reservation struct {
	account memory.Account
	bytes   int64
}

func (c *call) newReservation() *reservation {
	client := unauthenticated
	if c.authenticated.Load() {
		client = c.conn.client
	}
	return &reservation{account: c.conn.limits.budget.Open(client)}
}

// grow adds bytes to a reservation. It waits briefly if the budget is used up.
func (c *call) grow(r *reservation, bytes int64) error {
	if r.bytes += bytes; r.bytes <= freeRequest && c.authenticated.Load() {
		return nil
	}
	if err := r.account.Take(c.ctx, bytes); err != nil {
		if c.ctx.Err() != nil {
			return err
		}
		c.conn.limits.rejections.Log("request_memory", "rejecting a large gRPC message; see limits.request_memory", zap.Stringer("client", c.conn.client), zap.Error(err))
		return status.Error(codes.ResourceExhausted, err.Error())
	}
	r.account.Keep(r.bytes)
	return nil
}

// reserve adds bytes to the memory of the latest request.
func (c *call) reserve(bytes int64) error {
	r := c.request.Swap(nil)
	if r == nil {
		r = c.newReservation()
	}
	err := c.grow(r, bytes)
	if c.request.Store(r); err != nil || c.ctx.Err() != nil {
		c.releaseRequest()
	}
	return err
}

func (c *call) releaseRequest() {
	if r := c.request.Swap(nil); r != nil {
		r.account.Close()
	}
}
