package grpc

import (
	"context"
	"net"
	"sync"

	"google.golang.org/grpc/stats"

	"github.com/actor-consul/consul/actors/lib/actorkit/listener"
)

// handshakeTracker tracks the connections that have not completed the gRPC handshake. The library does not, so a stop would wait
// for each to time out. It needs a lock because listener and connection goroutines share it.
type handshakeTracker struct {
	mu     sync.Mutex
	conns  map[*conn]struct{}
	closed bool
}

// trackingListener registers new connections with the handshakeTracker, and closes those that exceed their client's limit.
type trackingListener struct {
	net.Listener
	handshakes *handshakeTracker
	limits     *admission
}

// Accept implements net.Listener.
func (l trackingListener) Accept() (net.Conn, error) {
	for {
		nc, err := listener.Next(l.Listener)
		if err != nil {
			return nil, err
		}
		c := l.limits.admitConn(nc, l.handshakes)
		if c == nil {
			_ = nc.Close()
			continue
		}
		if !l.handshakes.add(c) {
			_ = c.Close()
		}
		return c, nil
	}
}

// add returns false if no more connections are accepted.
func (h *handshakeTracker) add(c *conn) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.closed {
		h.conns[c] = struct{}{}
	}
	return !h.closed
}

func (h *handshakeTracker) remove(c *conn) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.conns, c)
}

func (h *handshakeTracker) close() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.closed = true
	for c := range h.conns {
		_ = c.Conn.Close()
	}
}

// TagConn implements stats.Handler. The library calls it when a client completes the handshake.
func (h *handshakeTracker) TagConn(ctx context.Context, info *stats.ConnTagInfo) context.Context {
	if addr, ok := info.RemoteAddr.(connAddr); ok {
		h.remove(addr.conn)
	}
	return ctx
}

// HandleConn, TagRPC and HandleRPC implement stats.Handler.
func (*handshakeTracker) HandleConn(context.Context, stats.ConnStats)                     {}
func (*handshakeTracker) TagRPC(ctx context.Context, _ *stats.RPCTagInfo) context.Context { return ctx }
func (*handshakeTracker) HandleRPC(context.Context, stats.RPCStats)                       {}
