package transport

import (
	"crypto/tls"
	"errors"
	"net"
	"runtime"
	"sync/atomic"
	"time"
)

// tlsSocket is the connection below a tls.Conn.
type tlsSocket struct {
	*lingeringConn
	conn *Conn // above the tls.Conn

	// timed is true while the socket sets its own write deadlines. A timeout breaks a tls.Conn permanently, and a tls.Conn also writes
	// while it reads, to respond to a key update. So the deadline is renewed here, for each record.
	timed      atomic.Bool
	writeUntil writeDeadline // tls.Conn serializes its writes

	http2 bool // set after the handshake
	begun bool // the client has sent data; tls.Conn serializes its reads
}

// Read implements net.Conn.
func (s *tlsSocket) Read(b []byte) (int, error) {
	n, err := s.lingeringConn.Read(b)
	if n > 0 && !s.begun {
		s.begun = true
		protectHandshake(s.conn.ctx)
	}
	return n, err
}

// http2Buffer is how many bytes of frames net/http collects for one write, unless it has no more to send.
const http2Buffer = 4 << 10

// Write implements net.Conn.
func (s *tlsSocket) Write(record []byte) (int, error) {
	if s.timed.Load() {
		s.writeUntil.renew(s.Conn, s.conn.server.writeTimeout)
	}
	if s.http2 && len(record) < http2Buffer && !s.conn.server.stopping.Load() {
		// The connection's other handlers can now queue their frames, which then share the next write. Otherwise each response
		// takes up to two system calls.
		runtime.Gosched()
	}
	return s.Conn.Write(record)
}

// useTLS wraps a new connection in TLS.
func (c *Conn) useTLS(config *tls.Config) {
	c.socket = &tlsSocket{lingeringConn: &lingeringConn{Conn: c.Conn}, conn: c}
	c.Conn, c.writeUntil = tls.Server(c.socket, config), never
}

// serveTLS runs the handshake, and then serves HTTP/1.1. It hands any other connection to net/http, which serves HTTP/2. After a failed
// handshake, net/http gets the same error from the tls.Conn, logs it, and responds to a client that has sent plain HTTP.
func (c *Conn) serveTLS() {
	secure := c.Conn.(*tls.Conn)
	if limit := c.server.handshakeTimeout; limit > 0 {
		_ = c.SetDeadline(time.Now().Add(limit)) // if this fails, the handshake also fails
	}
	var err error
	if !c.handle(new(requestContext), func() { err = c.whileIdle(secure.Handshake) }) || c.state.Load() == closed || errors.Is(err, net.ErrClosed) {
		c.end()
		return
	}
	_ = c.SetDeadline(time.Time{})
	state := secure.ConnectionState()
	if protocol := state.NegotiatedProtocol; err != nil || protocol != "" && protocol != "http/1.1" {
		c.socket.http2 = protocol == "h2"
		c.passToNetHTTP(secure)
		return
	}
	c.tls = &state
	c.socket.timed.Store(true)
	c.serve()
}

// secureConn is a Conn with TLS that net/http serves.
type secureConn struct{ *Conn }

// ConnectionState is where net/http gets Request.TLS.
func (c secureConn) ConnectionState() tls.ConnectionState { return *c.tls }

// connOf returns the Conn that has accepted a connection of net/http, or nil.
func connOf(nc net.Conn) *Conn {
	switch nc := nc.(type) {
	case *Conn:
		return nc
	case secureConn:
		return nc.Conn
	case *tls.Conn:
		return nc.NetConn().(*tlsSocket).conn
	}
	return nil
}
