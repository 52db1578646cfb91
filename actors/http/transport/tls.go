package transport

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"runtime"
	"time"
)

// tlsSocket is the connection below a tls.Conn.
type tlsSocket struct {
	*lingeringConn
	conn *Conn // above the tls.Conn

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
	if s.http2 && len(record) < http2Buffer && !s.conn.server.stopping.Load() {
		// The connection's other handlers can now queue their frames, which then share the next write. Otherwise each response
		// takes up to two system calls.
		runtime.Gosched()
	}
	return s.Conn.Write(record)
}

// secureConn is a Conn with TLS. net/http treats it like a tls.Conn because of its methods.
type secureConn struct {
	*Conn
	tls   *tls.Conn
	below *tlsSocket
}

// HandshakeContext applies the handshake timeout. net/http logs an error, and responds to a client that has sent plain HTTP.
func (c secureConn) HandshakeContext(context.Context) error {
	if limit := c.server.handshakeTimeout; limit > 0 {
		_ = c.SetDeadline(time.Now().Add(limit)) // if this fails, the handshake also fails
	}
	err := c.tls.Handshake()
	if errors.Is(err, net.ErrClosed) { // the server has closed the connection, so there is no client error to log
		return io.EOF
	}
	_ = c.SetDeadline(time.Time{})
	c.below.http2 = c.ConnectionState().NegotiatedProtocol == "h2"
	return err
}

// ConnectionState is where net/http gets the protocol and Request.TLS.
func (c secureConn) ConnectionState() tls.ConnectionState { return c.tls.ConnectionState() }

// Close implements net.Conn. A tls.Conn first sends an alert, which takes seconds if the client does not read. A stopping server does not
// wait for that.
func (c secureConn) Close() error {
	if c.server.stopping.Load() {
		go c.Conn.Close()
		return nil
	}
	return c.Conn.Close()
}
