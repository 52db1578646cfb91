package rpc

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/panics"
	"github.com/actor-consul/consul/actors/lib/util/platform"
	"github.com/actor-consul/consul/messages/agentrpc"
)

const (
	// requestTimeout is how long a request may take to arrive after its first byte.
	requestTimeout = 10 * time.Second

	// optionalBodyTimeout is how long to wait for the body of list-keys. Clients before 0.7.4
	// send none. Later ones send it in one write with the header.
	optionalBodyTimeout = 100 * time.Millisecond

	// replyTimeout is how long a client may take to read a response, as with HTTP.
	replyTimeout = 2 * time.Minute

	// lingerTimeout is how long the rest of a request that is too large is read.
	lingerTimeout = 5 * time.Second

	// monitorBuffer is how many lines a monitor buffers for a slow client before it drops
	// lines, as in Consul.
	monitorBuffer = 512
)

// errRefused ends a connection after a refused request; see refuse.
var errRefused = errors.New("request refused")

// conn is a connection. One goroutine (serve) reads and answers the requests, one after the
// other. Another one (writeLoop) writes all answers and the lines of a monitor, so that they do
// not interleave.
type conn struct {
	srv *server
	nc  net.Conn
	dec *agentrpc.Decoder

	ctx    context.Context // ends with the connection
	cancel context.CancelFunc

	replies chan reply
	lines   chan line

	// Only the goroutine of serve uses these.
	handshakeDone bool
	monitor       *monitor                // nil: none
	nextHeader    *agentrpc.RequestHeader // of the next request, if it was already read
	ignoreBody    bool                    // the body of list-keys may still arrive, instead of a header
}

// reply is an answer for writeLoop.
type reply struct {
	values  []any
	written chan<- error // receives the result; has a buffer of one
}

func newConn(s *server, nc net.Conn) *conn {
	c := &conn{
		srv: s, nc: nc,
		dec:     agentrpc.NewDecoder(nc, agentrpc.MaxRequest),
		replies: make(chan reply),
		lines:   make(chan line, monitorBuffer),
	}
	c.ctx, c.cancel = context.WithCancel(s.ctx)
	return c
}

// serve reads requests and answers them until the client closes the connection or sends an invalid
// request, or the server is closed.
func (c *conn) serve() {
	context.AfterFunc(c.ctx, func() { _ = c.nc.Close() })
	defer c.cancel()
	defer c.recoverPanic()
	go c.writeLoop()

	_ = c.nc.SetReadDeadline(time.Now().Add(c.srv.cfg.HandshakeTimeout))
	for {
		h, err := c.readHeader()
		if err == nil {
			if err = c.serveRequest(h); errors.Is(err, agentrpc.ErrTooLarge) {
				c.refuseTooLarge(h, err)
			}
		}
		if err != nil {
			c.logError(err)
			return
		}
	}
}

// refuseTooLarge answers a request whose body is too large, and discards what the client still sends:
// closing a connection with unread data resets it, and the client could lose the answer.
func (c *conn) refuseTooLarge(h agentrpc.RequestHeader, why error) {
	if c.reply(h.Seq, why) != nil {
		return
	}
	if half, ok := c.nc.(interface{ CloseWrite() error }); ok {
		_ = half.CloseWrite() // errors mean that the connection is closed
	}
	_ = c.nc.SetReadDeadline(time.Now().Add(lingerTimeout))
	_, _ = io.Copy(io.Discard, c.nc)
}

// recoverPanic is deferred by every goroutine of a connection. A panic closes this connection and
// affects no other one.
func (c *conn) recoverPanic() {
	if reason := recover(); reason != nil {
		panics.Log(c.srv.log, "a connection failed", reason, fromField(c.nc))
		c.cancel()
	}
}

// logError logs why a connection ends, unless the client or this server has closed it.
func (c *conn) logError(err error) {
	if errors.Is(err, io.EOF) || errors.Is(err, platform.ErrConnReset) || c.ctx.Err() != nil {
		return
	}
	if !c.handshakeDone && errors.Is(err, os.ErrDeadlineExceeded) {
		err = fmt.Errorf("no handshake within %v", c.srv.cfg.HandshakeTimeout)
	}
	c.srv.log.Warn("closed an RPC connection", fromField(c.nc), zap.Error(err))
}

// readHeader reads the header of the next request.
func (c *conn) readHeader() (agentrpc.RequestHeader, error) {
	if h := c.nextHeader; h != nil {
		c.nextHeader = nil
		return *h, nil
	}
	for {
		if err := c.awaitRequest(); err != nil {
			return agentrpc.RequestHeader{}, err
		}
		var h agentrpc.RequestHeader
		if err := c.dec.Decode(&h); err != nil {
			return h, err
		}
		isLateBody := c.ignoreBody && h.Command == ""
		c.ignoreBody = false
		if !isLateBody {
			return h, nil
		}
	}
}

// awaitRequest waits for the first byte of the next request, without a time limit, and then sets
// the deadline for the rest. Before the handshake, the deadline for the handshake applies.
func (c *conn) awaitRequest() error {
	if !c.handshakeDone {
		return nil
	}
	if err := c.nc.SetReadDeadline(time.Time{}); err != nil {
		return err
	}
	if err := c.dec.Await(); err != nil {
		return err
	}
	return c.nc.SetReadDeadline(time.Now().Add(requestTimeout))
}

// readBody reads the body of a request. The end of the stream before it is an error, not the
// regular end of a connection.
func (c *conn) readBody(v any) error {
	err := c.dec.Decode(v)
	if errors.Is(err, io.EOF) {
		return fmt.Errorf("missing request body: %w", io.ErrUnexpectedEOF)
	}
	return err
}

// readOptionalBody reads the body of a request, or leaves v as it is if the client sends none, as
// old clients do. If the next value is the header of another request, readHeader returns it later.
func (c *conn) readOptionalBody(v any) error {
	if err := c.nc.SetReadDeadline(time.Now().Add(optionalBodyTimeout)); err != nil {
		return err
	}
	if err := c.dec.Await(); err != nil {
		c.ignoreBody = true // the body may arrive later
		if errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, io.EOF) {
			return nil
		}
		return err
	}
	if err := c.nc.SetReadDeadline(time.Now().Add(requestTimeout)); err != nil {
		return err
	}
	b, err := c.dec.Next()
	if err != nil {
		return err
	}
	var h agentrpc.RequestHeader
	if agentrpc.Decode(b, &h) == nil && h.Command != "" {
		c.nextHeader = &h
		return nil
	}
	return agentrpc.Decode(b, v)
}

// reply sends an answer and returns when it was written.
func (c *conn) reply(seq uint64, err error, body ...any) error {
	h := &agentrpc.ResponseHeader{Seq: seq}
	if err != nil {
		h.Error = err.Error()
	}
	written := make(chan error, 1)
	select {
	case c.replies <- reply{append([]any{h}, body...), written}:
	case <-c.ctx.Done():
		return c.ctx.Err()
	}
	select {
	case err := <-written:
		return err
	case <-c.ctx.Done():
		return c.ctx.Err()
	}
}

// writeLoop is the goroutine that writes everything.
func (c *conn) writeLoop() {
	defer c.cancel()
	defer c.recoverPanic()
	enc := agentrpc.NewEncoder(c.nc)
	var text []byte
	for {
		var err error
		select {
		case r := <-c.replies:
			_ = c.nc.SetWriteDeadline(time.Now().Add(replyTimeout)) // if this fails, the write also fails
			if err = enc.Encode(r.values...); err == nil {
				err = enc.Flush()
			}
			_ = c.nc.SetWriteDeadline(time.Time{})
			r.written <- err
		case l := <-c.lines:
			text, err = c.writeLines(enc, l, text)
		case <-c.ctx.Done():
			return
		}
		if err != nil {
			return
		}
	}
}

// writeLines writes a line and those that are buffered behind it, with one flush. text is a buffer,
// which is returned for reuse.
func (c *conn) writeLines(enc *agentrpc.Encoder, l line, text []byte) ([]byte, error) {
	for waiting := len(c.lines); ; waiting-- {
		var err error
		if text, err = l.encode(enc, text); err != nil {
			return text, err
		}
		if waiting == 0 {
			return text, enc.Flush()
		}
		l = <-c.lines
	}
}
