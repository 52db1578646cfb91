package client

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/actor-consul/consul/actors/lib/util/wallclock"
	"github.com/actor-consul/consul/actors/serverrpc/frame"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// maxIdleStreams is how many unused streams of a connection are kept open for later calls.
const maxIdleStreams = 64

// serverConn is a multiplexed connection to a server, or the attempt to make one.
type serverConn struct {
	pool    *Pool
	address string

	dialed chan struct{} // closed when the attempt has ended, and mux or err is set
	mux    *frame.Mux
	err    error

	closedHere atomic.Bool                       // the pool has closed the connection, which was not broken
	answered   atomic.Bool                       // the server has answered a call
	identity   atomic.Pointer[wire.PingResponse] // see checkServer; nil until it is known

	// Guarded by Pool.mu.
	users     int
	idleTimer *time.Timer // runs while there are no users

	mu          sync.Mutex
	idleStreams []*stream
}

// dial makes the connection, once for all requesters that wait for it.
func (c *serverConn) dial() {
	defer close(c.dialed)
	ctx, cancel := context.WithTimeout(c.pool.ctx, c.pool.cfg.DialTimeout)
	defer cancel()
	if c.mux, c.err = c.pool.connect(ctx, c.address); c.err != nil {
		if isRefusal(c.err) {
			c.pool.refused(c.address, c.err)
		} else if !errors.As(c.err, new(notDialed)) {
			c.pool.unreached(c.address, c.err)
		}
		c.err = fmt.Errorf("connect to the server at %s: %w", c.address, c.err)
		c.pool.remove(c)
		return
	}
	go c.reportLoss()
}

// exitDelay is how long a server usually takes to exit after it has retired its connections.
const exitDelay = 500 * time.Millisecond

// reportLoss waits until the server closes or retires the connection, or it breaks, and then tells the gossip pools.
func (c *serverConn) reportLoss() {
	select {
	case <-c.mux.Retired():
		c.pool.reportStopping(c.address)
		c.pool.remove(c)
		if !wallclock.Pause(c.pool.ctx, exitDelay) {
			return
		}
	case <-c.mux.Done():
		if c.closedHere.Load() {
			return
		}
		if !c.answered.Load() {
			c.pool.refused(c.address, cmp.Or(c.mux.Cause(), net.ErrClosed))
		}
	}
	c.pool.cfg.GossipLAN.Tell(&messages.ConnectionLost{Address: c.address})
	c.pool.cfg.GossipWAN.Tell(&messages.ConnectionLost{Address: c.address})
}

// reportStopping tells the router to prefer other servers. Otherwise the next request would dial this one, and wait for the dial
// timeout if its address has gone silent, as a deleted container's does.
func (p *Pool) reportStopping(address string) {
	for dc, servers := range cmp.Or(p.cfg.Routes.Load(), new(messages.Routes)).Servers {
		for _, s := range servers {
			if p.Locate(dc, s.Addr.String()) == address {
				p.cfg.Router.Tell(&messages.ServerFailed{Datacenter: dc, Address: s.Addr.String()})
			}
		}
	}
}

// connect also waits for a first answer from the server. A server that requires TLS closes a plain
// connection only after it was accepted, and in TLS 1.3 the handshake ends for the client before
// the server has checked the client's certificate. Without this wait, a request could be sent
// before the server closes the connection, and its outcome would be unknown.
func (p *Pool) connect(ctx context.Context, address string) (*frame.Mux, error) {
	conn, err := p.dialKind(ctx, address, frame.MultiplexV2)
	if err != nil {
		return nil, err
	}
	mux := frame.NewClient(conn)
	if err := mux.Greet(ctx); err != nil {
		mux.Close()
		if ctx.Err() != nil || os.IsTimeout(err) {
			return nil, fmt.Errorf("%w: %w", errSilent, err)
		}
		if _, isTLS := conn.(*tls.Conn); isTLS {
			return nil, fmt.Errorf("%w: %w", errDistrusted, err)
		}
		return nil, fmt.Errorf("%w: %w", errRequiresTLS, err)
	}
	return mux, nil
}

// connectAndClose tests whether the server at address responds on a new connection.
func (p *Pool) connectAndClose(ctx context.Context, address string, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	mux, err := p.connect(ctx, address)
	if err == nil {
		mux.Close()
	}
	return err
}

// broken reports whether the attempt to connect has failed, or the connection has ended.
func (c *serverConn) broken() bool { return c.hasDialed() && (c.err != nil || c.mux.Broken()) }

func (c *serverConn) hasDialed() bool {
	select {
	case <-c.dialed:
		return true
	default:
		return false
	}
}

// stopIdleTimer is called with Pool.mu locked.
func (c *serverConn) stopIdleTimer() {
	if c.idleTimer != nil {
		c.idleTimer.Stop()
		c.idleTimer = nil
	}
}

// close closes the connection. If the pool is still connecting, close waits for that; closing
// the pool cancels the attempt.
func (c *serverConn) close() {
	<-c.dialed
	if c.mux != nil {
		if c.mux.Cause() == nil { // the connection has not ended before
			c.closedHere.Store(true)
		}
		c.mux.Close()
	}
}

// stream returns an idle stream, or opens one.
func (c *serverConn) stream(ctx context.Context) (*stream, error) {
	if c.mux.Broken() {
		return nil, net.ErrClosed
	}
	c.mu.Lock()
	if n := len(c.idleStreams); n > 0 {
		s := c.idleStreams[n-1]
		c.idleStreams = c.idleStreams[:n-1]
		c.mu.Unlock()
		return s, nil
	}
	c.mu.Unlock()
	nc, err := c.mux.Open(ctx)
	if err != nil {
		return nil, err
	}
	s := &stream{conn: c, nc: nc}
	s.in = frame.NewReader(s, frame.ReplyLimits(c.pool.cfg.MaxReply))
	return s, nil
}

// keepStream keeps a stream for a later call, or closes it if there are enough.
func (c *serverConn) keepStream(s *stream) {
	c.mu.Lock()
	full := len(c.idleStreams) >= maxIdleStreams
	if !full {
		c.idleStreams = append(c.idleStreams, s)
	}
	c.mu.Unlock()
	if full {
		_ = s.nc.Close()
	}
}
