package transport

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"time"
)

// Conn is a client's connection, above TLS if it has any.
type Conn struct {
	net.Conn
	socket net.Conn // below TLS
	server *Server
	ctx    context.Context // of its requests

	mayGetTLS bool // it is on the plain HTTP port, and has received nothing yet

	opened       opened   // for clients that close their writing side, see outlive
	readDeadline deadline // see SetReadDeadline
}

// Read implements net.Conn. While net/http handles a request, it reads a single byte to learn whether the client is
// still there. It also does so if its buffer is nearly full, but outlive does not wait between requests.
func (c *Conn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if n > 0 && c.mayGetTLS {
		if c.mayGetTLS = false; b[0] == tlsHandshake {
			c.refuseTLS()
			return 0, io.EOF
		}
	}
	if len(b) == 1 && n == 0 && errors.Is(err, io.EOF) {
		err = c.outlive()
	}
	return n, err
}

// The first byte of a TLS handshake, and the answer to it. It is plain HTTP, whose status line
// many TLS clients recognize and report.
const (
	tlsHandshake = 0x16
	noTLSHere    = "HTTP/1.0 400 Bad Request\r\nContent-Type: text/plain\r\nConnection: close\r\n\r\nThis port speaks HTTP, not HTTPS.\n"
)

// refuseTLS answers a client that speaks TLS. Otherwise the client would wait for an answer that does
// not come.
func (c *Conn) refuseTLS() {
	c.server.clientErrors.refused(c.RemoteAddr().String(), "closed a TLS connection on the plain HTTP port; see ports.https")
	_ = c.SetWriteDeadline(time.Now().Add(time.Second)) // if this fails, the write fails, too
	_, _ = io.WriteString(c.Conn, noTLSHere)
}

const (
	// systemBuffer is how much of a large body the system holds for a client that reads slowly. By default it
	// would be several MiB.
	systemBuffer = 256 << 10
	// largeBody is the size from which on a connection gets such a buffer.
	largeBody = 1 << 20
)

// LimitSendBuffer limits the kernel's memory for an HTTP/1 connection before a response with a body of this size.
func LimitSendBuffer(r *http.Request, size int) {
	if size <= largeBody || r.ProtoMajor != 1 {
		return
	}
	if c := connOf(r.Context()); c != nil {
		if tcp, ok := c.socket.(*net.TCPConn); ok {
			_ = tcp.SetWriteBuffer(systemBuffer) // without it, the buffer is larger
		}
	}
}

// lingerTimeout is how long the rest of a refused request is read.
const lingerTimeout = 5 * time.Second

// CloseWrite ends the answer to a request that net/http has refused or not read to its end. It
// then reads and discards what the client still sends: many clients read the answer only after
// they have sent everything, and closing a connection with unread data resets it.
func (c *Conn) CloseWrite() error {
	half, ok := c.Conn.(interface{ CloseWrite() error })
	if !ok {
		return nil
	}
	if err := half.CloseWrite(); err != nil {
		return err
	}
	_ = c.SetReadDeadline(time.Now().Add(lingerTimeout)) // an error means that the connection is closed
	_, _ = io.Copy(io.Discard, c.Conn)
	return nil
}
