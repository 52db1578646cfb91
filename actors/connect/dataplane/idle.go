package dataplane

import (
	"context"
	"net"
	"sync/atomic"
	"time"

	"github.com/actor-consul/consul/actors/lib/util/wallclock"
)

// quietTime is how long a TCP connection must be idle before a stopping proxy closes it.
const quietTime = time.Second

// The states of an idleConn.
const (
	answered int32 = iota // the server sent last, or nothing has been sent
	awaiting              // the client sent last, and is presumably waiting for a response
	writing               // a write to the client is in progress
	quiet                 // answered, and nothing has been sent since the last check
)

// idleConn is a client's TCP connection that records which side sent last. This distinguishes an idle pooled connection from one
// with a slow query, without knowing the protocol.
type idleConn struct {
	net.Conn
	state atomic.Int32
}

// closeWhenIdle wraps a client's connection so that it is closed if it is idle after keep is canceled. The caller must call done
// when the connection has closed.
func closeWhenIdle(keep context.Context, c net.Conn) (_ net.Conn, done func()) {
	watched := &idleConn{Conn: c}
	open, closed := context.WithCancel(context.Background())
	unwatch := context.AfterFunc(keep, func() {
		for watched.state.Load() != quiet {
			watched.state.CompareAndSwap(answered, quiet)
			if !wallclock.Pause(open, quietTime) {
				return
			}
		}
		watched.Close()
	})
	return watched, func() { unwatch(); closed() }
}

// Read implements io.Reader.
func (c *idleConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 {
		c.state.Store(awaiting)
	}
	return n, err
}

// Write implements io.Writer.
func (c *idleConn) Write(p []byte) (int, error) {
	c.state.Store(writing)
	defer c.state.CompareAndSwap(writing, answered) // unless the client's next request has already arrived
	return c.Conn.Write(p)
}

// NetConn returns the underlying connection.
func (c *idleConn) NetConn() net.Conn { return c.Conn }
