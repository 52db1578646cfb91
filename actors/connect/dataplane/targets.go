package dataplane

import (
	"context"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/actor-consul/consul/actors/connect/dataplane/http1"
	"github.com/actor-consul/consul/actors/connect/dataplane/traffic"
)

const (
	maxIdle = 64 // idle connections per instance
	// poolIdleTimeout is how long an idle connection is kept. It is shorter than idleTimeout, so that the other proxy does not close
	// a connection just as a request is sent.
	poolIdleTimeout = idleTimeout - 10*time.Second
)

// targets holds the HTTP connection pools for the local service and for each target. Targets with the same key share a pool.
type targets struct{ byKey sync.Map }

// dialer connects to an address, offering protocols through ALPN.
type dialer func(ctx context.Context, address string, protocols ...string) (net.Conn, error)

// connPool holds the connections to a target's instances.
type connPool struct {
	h1 *http1.Client
	h2 *http2Client

	used usage
}

// busy reports whether the pool has been used since the previous call, or closing it would interrupt a request.
func (c *connPool) busy() bool { return c.used.take() || c.h2.busy() }

// close closes the connections. HTTP/1 requests finish first.
func (c *connPool) close() {
	c.h1.Close()
	c.h2.Close()
}

// to returns a target's pool.
func (t *targets) to(p *sidecar, target *traffic.Target) *connPool {
	return t.of(target.Key, target.MaxAge, func(ctx context.Context, address string, protocols ...string) (net.Conn, error) {
		return p.dial(ctx, target, address, protocols...)
	})
}

// local returns the local service's pool.
func (t *targets) local(p *sidecar) *connPool {
	return t.of(localCluster, 0, func(ctx context.Context, address string, _ ...string) (net.Conn, error) {
		return p.dialLocal(ctx, address)
	})
}

func (t *targets) of(key string, maxAge time.Duration, dial dialer) *connPool {
	if have, ok := t.byKey.Load(key); ok {
		have.(*connPool).used.mark()
		return have.(*connPool)
	}
	created := &connPool{
		h1: &http1.Client{
			MaxIdle: maxIdle, IdleTimeout: poolIdleTimeout, MaxAge: maxAge,
			Dial: func(ctx context.Context, address string) (net.Conn, error) { return dial(ctx, address, "http/1.1") },
		},
		h2: newHTTP2Client(dial, maxAge),
	}
	kept, _ := t.byKey.LoadOrStore(key, created)
	return kept.(*connPool)
}

// drainReplaced drains the HTTP/1 pools through mesh gateways that a plan does not use. Their successors reach the same instances, where
// the idle connections would count against a limit until the next sweep.
func (t *targets) drainReplaced(plan *traffic.Plan) {
	used := sync.OnceValue(func() map[string]bool { return poolKeys(plan) })
	for key, pool := range t.byKey.Range {
		if h1 := pool.(*connPool).h1; h1.MaxAge > 0 {
			h1.SetDraining(!used()[key.(string)])
		}
	}
}

// poolKeys returns the keys of the pools that a plan uses.
func poolKeys(plan *traffic.Plan) map[string]bool {
	keys := map[string]bool{localCluster: true, new(authzEndpoint).key(): true}
	for _, t := range plan.AllTargets() {
		keys[t.Key], keys[(&authzEndpoint{target: t}).key()] = true, true
	}
	return keys
}

// close closes the connections, once the proxy has stopped.
func (t *targets) close() {
	t.byKey.Range(func(_, c any) bool {
		c.(*connPool).close()
		return true
	})
}

// reply is an instance's response while its body is being forwarded.
type reply struct {
	*http.Response
	counted func(status int)
	release func() // decrements the instance's active requests; may be nil
	ended   func() // records the final outcome; may be nil

	incomplete bool // the client did not get the whole body
	truncated  bool // the instance is the cause
}

func (r *reply) close() {
	_ = r.Body.Close()
	r.counted(r.StatusCode)
	if r.ended != nil {
		r.ended()
	}
	if r.release != nil {
		r.release()
	}
}

// addressed returns a copy of a request for one attempt, because an earlier attempt may still be reading its own.
func addressed(r *http.Request, address string, body *attemptBody) *http.Request {
	sent, to := *r, *r.URL
	to.Scheme, to.Host, to.User = "http", address, nil
	sent.URL, sent.Body, sent.Close = &to, http.NoBody, false
	if body != nil {
		sent.Body, sent.Trailer = body, body.trailer
	}
	return &sent
}

// send sends a request to the address in its URL, and counts it. Only HTTP/1 can upgrade a connection.
func (c *connPool) send(r *http.Request, http2 bool, metrics *statSet) (*reply, error) {
	var transport http.RoundTripper = c.h1
	if http2 && r.Header["Upgrade"] == nil {
		transport = c.h2
	}
	counted := metrics.begin()
	resp, err := transport.RoundTrip(r)
	if err != nil {
		counted(http.StatusServiceUnavailable)
		return nil, err
	}
	return &reply{Response: resp, counted: counted}, nil
}
