package grpc

import (
	"context"
	"net"
	"net/netip"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/peer"

	"github.com/actor-consul/consul/actors/lib/actorkit/listener"
	"github.com/actor-consul/consul/actors/lib/request/fair"
)

// Only unauthenticated connections count towards Config.MaxConnsPerClient, so a host may run any number of proxies. All of them
// reconnect together after a restart of the agent: a connection beyond the limit therefore gets a grace period to present a token.
const (
	connGrace = 2 * time.Second
	connBurst = 5 // times the limit; further connections are closed immediately
)

// conn is the connection of a client.
type conn struct {
	net.Conn
	handshakes *handshakeTracker
	limits     *admission
	client     netip.Addr // the zero Addr for a unix socket, whose connections are not limited

	ctx    context.Context // canceled by Close
	cancel context.CancelFunc

	excess        bool        // its client was at the limit when it connected
	uncount       func()      // removes it from the client's unauthenticated connections
	authenticated atomic.Bool // a call has presented a token
	spareTaken    atomic.Bool // see admission.admitCall
	writing       chan struct{}
}

// connAddr is the address of a client, and its connection. The library passes only the address on.
type connAddr struct {
	net.Addr
	conn *conn
}

// connOf returns the connection of a call, or nil.
func connOf(ctx context.Context) *conn {
	if p, ok := peer.FromContext(ctx); ok {
		if addr, ok := p.Addr.(connAddr); ok {
			return addr.conn
		}
	}
	return nil
}

// admitConn counts a new connection. It returns nil if the client has too many.
func (a *admission) admitConn(nc net.Conn, h *handshakeTracker) *conn {
	c := &conn{Conn: nc, handshakes: h, limits: a, client: listener.ClientOf(nc), uncount: func() {}, writing: make(chan struct{}, 1)}
	limited := a.maxConns > 0 && c.client.IsValid()
	if limited && !a.conns.Take(c.client, connBurst*a.maxConns, 0) {
		_ = c.tooMany() // a closed connection cannot carry the error
		return nil
	}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	if !limited {
		return c
	}
	c.uncount = c.atMostUntilClose(func() { a.conns.Release(c.client) })
	if c.excess = a.conns.Count(c.client) > a.maxConns; c.excess {
		time.AfterFunc(connGrace, func() {
			if c.ctx.Err() == nil && c.checkLimit() != nil {
				_ = c.Close()
			}
		})
	}
	return c
}

// atMostUntilClose returns a function that calls release. Closing the connection also does. release runs exactly once.
func (c *conn) atMostUntilClose(release func()) func() {
	stop := context.AfterFunc(c.ctx, release)
	return func() {
		if stop() {
			release()
		}
	}
}

// authenticate exempts the connection from the limit of its client.
func (c *conn) authenticate() {
	c.authenticated.Store(true)
	c.uncount()
}

// checkLimit returns an error if the connection is still beyond the limit of its client.
func (c *conn) checkLimit() error {
	if c.excess && !c.authenticated.Load() && c.limits.conns.Count(c.client) > c.limits.maxConns {
		return c.tooMany()
	}
	return nil
}

func (c *conn) tooMany() error {
	return c.limits.reject("limits.grpc_max_conns_per_client", fair.Caller{Address: c.client},
		"your address has more than %d connections without an ACL token: close some, or send a token", c.limits.maxConns)
}

// Read implements net.Conn. While an unauthenticated client does not read, its requests are not read either: the library would keep
// each finished stream in memory until it has sent the status.
func (c *conn) Read(b []byte) (int, error) {
	if !c.authenticated.Load() {
		c.writing <- struct{}{}
		<-c.writing
	}
	return c.Conn.Read(b)
}

// Write implements net.Conn.
func (c *conn) Write(b []byte) (int, error) {
	c.writing <- struct{}{}
	defer func() { <-c.writing }()
	return c.Conn.Write(b)
}

// RemoteAddr implements net.Conn.
func (c *conn) RemoteAddr() net.Addr { return connAddr{c.Conn.RemoteAddr(), c} }

// Close implements net.Conn.
func (c *conn) Close() error {
	c.handshakes.remove(c)
	c.uncount()
	c.cancel()
	return c.Conn.Close()
}
