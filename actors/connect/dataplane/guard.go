package dataplane

import (
	"cmp"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/actor-consul/consul/actors/connect/dataplane/traffic"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
)

// Limits for a service's clients. Only the connections that exceed one are affected.
const (
	maxConnections = 10000 // concurrent; max_inbound_connections overrides it
	maxHandshakes  = 100   // in progress per client address; further connections wait for their turn
	// handshakeWait is how long a connection waits for its turn. By default, a calling proxy waits as long during a burst.
	handshakeWait = maxBurstTimeouts * traffic.DefaultConnectTimeout
	// How long a client may go without reading data that is waiting for it. TCP gets longer, because a database client may pause
	// while it processes a row.
	httpStallTimeout = 5 * time.Minute
	tcpStallTimeout  = time.Hour
)

// guard tracks the connections of a proxy's clients.
type guard struct {
	open       atomic.Int64
	logged     limitLog
	mu         sync.Mutex
	handshakes map[netip.Addr]*handshakeQueue
	admitted   map[*admission]bool
}

// limited wraps a handler so that it gets only the connections that are within the client limits.
func (p *sidecar) limited(handle func(net.Conn)) func(net.Conn) {
	return func(c net.Conn) {
		now := p.active.Load()
		stall := httpStallTimeout
		if !proxy.IsHTTP(now.Own.Protocol) {
			stall = tcpStallTimeout
		}
		defer p.guard.open.Add(-1)
		if allowed := now.connectionLimit(); p.guard.open.Add(1) > int64(allowed) {
			p.reached(connectionLimit, c.RemoteAddr().String(), allowed)
			return
		}
		handle(&stallConn{Conn: c, stall: stall})
	}
}

func (a *activePlan) connectionLimit() int {
	return cmp.Or(a.Own.MaxInboundConnections, maxConnections)
}

// handshakeQueue holds the TLS handshakes of one client address.
type handshakeQueue struct {
	slots   chan struct{} // one element per handshake in progress
	members int           // in progress or waiting; protected by guard.mu
}

// beginHandshake waits until a client's address has fewer than maxHandshakes in progress. A calling proxy is one address, so bursts
// are normal. It returns false after handshakeWait, or if that address already occupies half of the allowed connections.
func (p *sidecar) beginHandshake(c net.Conn) (done func(), ok bool) {
	from := netip.Addr{}
	if tcp, ok := c.RemoteAddr().(*net.TCPAddr); ok {
		from = tcp.AddrPort().Addr()
	}
	queue, position := p.guard.enqueue(from)
	capacity := max(maxHandshakes, p.active.Load().connectionLimit()/2)
	if position <= capacity {
		if position > maxHandshakes {
			p.reached(handshakeLimit, c.RemoteAddr().String(), maxHandshakes)
		}
		select {
		case queue.slots <- struct{}{}:
			if position > minBurst {
				p.bursts.yield()
			}
			return func() {
				<-queue.slots
				p.guard.dequeue(from)
			}, true
		case <-time.After(handshakeWait):
		}
	}
	p.guard.dequeue(from)
	p.reached(handshakeQueueLimit, c.RemoteAddr().String(), capacity)
	return nil, false
}

// enqueue adds a connection to its address's queue. position counts from 1.
func (g *guard) enqueue(from netip.Addr) (queue *handshakeQueue, position int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.handshakes == nil {
		g.handshakes = map[netip.Addr]*handshakeQueue{}
	}
	if queue = g.handshakes[from]; queue == nil {
		queue = &handshakeQueue{slots: make(chan struct{}, maxHandshakes)}
		g.handshakes[from] = queue
	}
	queue.members++
	return queue, queue.members
}

func (g *guard) dequeue(from netip.Addr) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.handshakes[from].members--; g.handshakes[from].members == 0 {
		delete(g.handshakes, from)
	}
}

// stallConn is a connection whose writes time out if the client stops reading.
type stallConn struct {
	net.Conn
	stall time.Duration
	fixed atomic.Bool // the caller has set its own deadline
}

// Write implements io.Writer.
func (c *stallConn) Write(data []byte) (int, error) {
	if !c.fixed.Load() {
		_ = c.Conn.SetWriteDeadline(time.Now().Add(c.stall))
	}
	return c.Conn.Write(data)
}

// SetWriteDeadline implements net.Conn.
func (c *stallConn) SetWriteDeadline(t time.Time) error {
	c.fixed.Store(!t.IsZero())
	return c.Conn.SetWriteDeadline(t)
}

// SetDeadline implements net.Conn.
func (c *stallConn) SetDeadline(t time.Time) error {
	c.fixed.Store(!t.IsZero())
	return c.Conn.SetDeadline(t)
}

// NetConn returns the underlying connection.
func (c *stallConn) NetConn() net.Conn { return c.Conn }
