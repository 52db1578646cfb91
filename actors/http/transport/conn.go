package transport

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/panics"
)

// Conn is a client's connection. It reads requests and answers them, until one comes that
// only net/http can serve. The connection then belongs to net/http.
type Conn struct {
	net.Conn
	server *Server
	ctx    context.Context // of its requests
	from   string          // address of the client

	socket *tlsSocket           // nil without TLS
	tls    *tls.ConnectionState // set after the handshake

	in         []byte        // received, and not yet used
	buffer     *[]byte       // the memory of in; nil while a request waits
	head       string        // of the current request
	header     http.Header   // of its response, used again for the next one; nil while a request waits
	parsed     parsedHeaders // of the latest request
	names      []string      // of the latest response's headers, sorted
	kept       *keptResponse // the response to head, see Keep; nil: none
	mayTrail   bool          // fewer than minRequest bytes do not begin a request, because they may belong to the previous one
	afterPost  bool          // line breaks may follow the body of that request
	writeUntil writeDeadline
	state      atomic.Int32

	opened       opened   // for clients that close their writing side, see outlive
	readDeadline deadline // see SetReadDeadline
}

// The states of a connection. They decide whether it can be closed from outside.
const (
	busy    int32 = iota // a request is being received or answered
	idle                 // between two requests
	waiting              // a request waits, see Wait
	closed               // closed while it was idle
)

const (
	// bufferSize limits the head of a request that is served without net/http.
	bufferSize = 4 << 10
	// maxBody limits its body.
	maxBody = 64 << 10
	// patience is how long to wait for the rest of a request. After that net/http waits for it.
	patience = time.Second
)

var (
	errFull  = errors.New("the connection buffer is full")
	errOther = errors.New("net/http has to serve the request")
)

// serve answers requests until the connection is closed or belongs to net/http.
func (c *Conn) serve() {
	if c.buffer == nil {
		c.buffer = inputs.Get().(*[]byte)
	}
	for {
		r, repeated, err := c.next()
		if errors.Is(err, errOther) && c.state.Load() != closed { // else the client repeats what it has sent
			c.handToNetHTTP(c.in)
			return
		}
		if err != nil {
			c.end()
			return
		}
		out := &response{conn: c, header: c.emptyHeader(), isHead: r.Method == http.MethodHead, close: r.Close, repeated: repeated}
		switch ctx := r.Context().(*requestContext); {
		case !c.handle(ctx, func() { c.server.handler.ServeHTTP(out, r) }):
			c.end()
			return
		case out.handToNetHTTP:
			body, _ := Body(r)
			c.handToNetHTTP(slices.Concat([]byte(c.head), body, c.in))
			return
		case out.later != nil:
			go c.wait(out) // on a small stack
			return
		case !out.finish():
			c.end()
			return
		}
	}
}

// emptyHeader returns the header for a response. A new one would be a quarter of the memory that a request allocates.
func (c *Conn) emptyHeader() http.Header {
	if c.header == nil {
		c.header = http.Header{}
	}
	clear(c.header)
	return c.header
}

// handle calls a function of the Handler, and reports whether it has returned without a panic.
func (c *Conn) handle(ctx *requestContext, f func()) (ok bool) {
	c.opened.begun = false // nothing else uses it between two requests
	defer ctx.end()
	defer func() {
		reason := recover()
		if ok = reason == nil; !ok && reason != http.ErrAbortHandler { //nolint:errorlint // net/http compares in the same way
			panics.Log(c.server.log, "panic while serving a request", reason)
		}
	}()
	f()
	return true
}

// wait answers a request later, and then serves the next ones.
func (c *Conn) wait(out *response) {
	c.forgetRequest()
	if len(c.in) == 0 {
		c.releaseBuffer()
	}
	later := out.later
	*out = response{conn: c, header: http.Header{}, isHead: out.isHead, close: out.close}
	w := &Waiting{ResponseWriter: out, conn: c, ctx: &requestContext{Context: c.ctx, conn: c}}
	c.state.Store(waiting)
	ok := c.handle(w.ctx, func() {
		defer w.stop()
		later(w)
	})
	c.state.Store(busy)
	if !ok || w.gone || !out.finish() {
		c.end()
		return
	}
	c.serve()
}

// forgetRequest frees the memory that would speed up the next request.
func (c *Conn) forgetRequest() {
	c.head, c.parsed, c.header, c.names, c.kept = "", parsedHeaders{}, nil, nil, nil
}

// end closes the connection.
func (c *Conn) end() {
	_ = c.Close()
	c.releaseBuffer()
	c.server.remove(c)
	c.server.clients.connClosed(c)
}

// handToNetHTTP gives the connection to net/http, which first reads in.
func (c *Conn) handToNetHTTP(in []byte) {
	c.in = slices.Clone(in)
	c.forgetRequest()
	if c.buffer != nil {
		inputs.Put(c.buffer)
		c.buffer = nil
	}
	// No byte may be sent early until net/http has read a request.
	c.opened.begun, c.writeUntil = true, never
	_, _ = c.SetReadDeadline(time.Time{}), c.SetWriteDeadline(time.Time{}) // an error means that the connection is closed; net/http notices that, too
	if c.socket == nil {
		c.passToNetHTTP(c)
		return
	}
	c.socket.timed.Store(false)
	c.passToNetHTTP(secureConn{c})
}

// passToNetHTTP makes net/http accept the connection in one of the forms that connOf knows.
func (c *Conn) passToNetHTTP(as net.Conn) {
	c.server.remove(c)
	if !c.server.toNetHTTP.Pass(as) {
		_ = c.Close()
		c.server.clients.connClosed(c)
	}
}

// Read implements net.Conn, for net/http. While net/http handles a request, it reads a single byte to learn whether the client is
// still there. It also does so if its buffer is nearly full, but outlive does not wait between requests.
func (c *Conn) Read(b []byte) (int, error) {
	if len(c.in) == 0 {
		n, err := c.Conn.Read(b)
		if len(b) == 1 && n == 0 && errors.Is(err, io.EOF) {
			err = c.outlive()
		}
		return n, err
	}
	n := copy(b, c.in)
	c.in = c.in[n:]
	return n, nil
}

// writeDeadline is the write deadline that a connection has.
type writeDeadline struct{ at time.Time }

// never is the writeUntil of a connection whose deadlines are set by net/http or by its tlsSocket.
var never = writeDeadline{time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC)}

// renew gives the next write at least the timeout. It sets a later deadline than necessary, so that most writes need no new one.
func (d *writeDeadline) renew(conn net.Conn, timeout time.Duration) {
	if timeout > 0 && *d != never && time.Until(d.at) < timeout {
		d.at = time.Now().Add(2 * timeout)
		_ = conn.SetWriteDeadline(d.at) // if this fails, the write also fails
	}
}

func (c *Conn) allowWrite() { c.writeUntil.renew(c.Conn, c.server.writeTimeout) }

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
