package http1

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/net/http/httpguts"

	"github.com/actor-consul/consul/actors/lib/mesh/match"
)

const (
	// maxInline is the largest body that is written before the response is read, if it has already arrived. It fits into a socket's buffer.
	maxInline = 16 << 10
	// maxInterimBytes limits the total size of the 1xx responses before the final one.
	maxInterimBytes = 1 << 20
	// sweepEvery is how often idle connections are checked.
	sweepEvery = 10 * time.Second
	// bodyWriteTimeout is how long to wait, after the response, for the goroutine that writes the request body.
	bodyWriteTimeout = 50 * time.Millisecond
)

var (
	errNoResponse = errors.New("the connection closed before the response")
	errInterim    = errors.New("the 1xx responses exceed 1 MiB")
)

// ErrTarget is the error for a request that cannot be written in HTTP/1.
var ErrTarget = errors.New("invalid request method, path or host")

// Client is an http.RoundTripper that sends each request to the address in its URL and reuses connections. The body of a 101
// response is a net.Conn.
type Client struct {
	Dial        func(ctx context.Context, address string) (net.Conn, error)
	MaxIdle     int // per address
	IdleTimeout time.Duration
	MaxAge      time.Duration // an older connection is not reused; 0: no limit

	draining atomic.Bool

	mu      sync.Mutex
	idle    map[string][]*clientConn // most recently used last
	sweeper *time.Timer              // nil while there is no idle connection
	closed  bool
}

// clientConn is a connection to a server.
type clientConn struct {
	net.Conn
	client  *Client
	address string
	in      *bufio.Reader
	out     writer
	isIdle  func() bool // reports whether the connection is open and has no unread data
	since   time.Time   // when it became idle
	opened  time.Time
}

// expired reports whether the connection must not be used for another request.
func (cc *clientConn) expired() bool {
	return cc.client.draining.Load() || cc.client.MaxAge > 0 && time.Since(cc.opened) >= cc.client.MaxAge
}

// RoundTrip implements http.RoundTripper.
func (c *Client) RoundTrip(r *http.Request) (*http.Response, error) {
	if cc := c.take(r.URL.Host); cc != nil {
		resp, err := cc.exchange(r)
		if !errors.Is(err, errNoResponse) || !idempotent(r) || r.Context().Err() != nil { // otherwise the server has just closed the idle connection: retry
			return resp, err
		}
	}
	conn, err := c.Dial(r.Context(), r.URL.Host)
	if err != nil {
		return nil, err
	}
	cc := &clientConn{Conn: conn, client: c, address: r.URL.Host, in: bufio.NewReader(conn), out: writer{bufio.NewWriter(conn)}, isIdle: idleCheck(conn)}
	cc.opened = time.Now()
	return cc.exchange(r)
}

// idempotent reports whether a request can safely be sent twice.
func idempotent(r *http.Request) bool {
	return r.ContentLength == 0 && (r.Method == http.MethodGet || r.Method == http.MethodHead || r.Method == http.MethodOptions)
}

// take returns an idle connection, or nil.
func (c *Client) take(address string) *clientConn {
	for {
		c.mu.Lock()
		all := c.idle[address]
		if len(all) == 0 {
			c.mu.Unlock()
			return nil
		}
		cc := all[len(all)-1]
		c.idle[address] = slices.Delete(all, len(all)-1, len(all))
		c.mu.Unlock()
		if !cc.expired() && cc.isIdle() {
			return cc
		}
		cc.Close()
	}
}

// keep returns a connection to the idle pool. It returns false if the pool is full or closed, or the connection has expired.
func (c *Client) keep(cc *clientConn) bool {
	cc.since = time.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed || cc.expired() || len(c.idle[cc.address]) >= c.MaxIdle {
		return false
	}
	if c.sweeper == nil {
		c.idle, c.sweeper = map[string][]*clientConn{}, time.AfterFunc(sweepEvery, c.sweep)
	}
	c.idle[cc.address] = append(c.idle[cc.address], cc)
	return true
}

// sweep closes idle connections that have timed out or that the server has closed.
func (c *Client) sweep() {
	var ended []*clientConn
	c.mu.Lock()
	for address, all := range c.idle {
		c.idle[address] = slices.DeleteFunc(all, func(cc *clientConn) bool {
			over := c.closed || cc.expired() || time.Since(cc.since) > c.IdleTimeout-sweepEvery || !cc.isIdle()
			if over {
				ended = append(ended, cc)
			}
			return over
		})
	}
	maps.DeleteFunc(c.idle, func(_ string, all []*clientConn) bool { return len(all) == 0 })
	if c.sweeper != nil {
		c.sweeper.Stop()
		c.sweeper = nil
	}
	if len(c.idle) > 0 {
		c.sweeper = time.AfterFunc(sweepEvery, c.sweep)
	}
	c.mu.Unlock()
	for _, cc := range ended {
		cc.Close()
	}
}

// SetDraining stops or resumes the reuse of connections. It does not block.
func (c *Client) SetDraining(draining bool) {
	was := c.draining.Swap(draining)
	if draining && !was {
		go c.sweep() // closing TLS can block
	}
}

// Close closes idle connections now, and the others when their requests finish.
func (c *Client) Close() {
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	c.sweep()
}

// exchange sends a request and reads the response headers.
func (cc *clientConn) exchange(r *http.Request) (*http.Response, error) {
	a := &responseBody{conn: cc, detach: context.AfterFunc(r.Context(), func() { cc.Close() })}
	err := cc.writeHead(r)
	switch {
	case err != nil:
	case 0 <= r.ContentLength && r.ContentLength <= min(Buffered(r.Body), maxInline):
		if err = cc.writeBody(r); err != nil {
			err = fmt.Errorf("%w: %w", errNoResponse, err)
		}
	default: // the server may respond before it has read the whole body
		a.sent = make(chan error, 1)
		go func() { a.sent <- cc.writeBody(r) }()
	}
	var resp *http.Response
	if err == nil {
		resp, err = cc.readHead()
	}
	if err != nil {
		a.Close()
		return nil, err
	}
	a.attach(resp, r)
	return resp, nil
}

func (cc *clientConn) writeHead(r *http.Request) error {
	target, host := cmp.Or(match.Escape(match.RawPath(r.URL), ""), "/"), cmp.Or(r.Host, r.URL.Host)
	if r.URL.RawQuery != "" || r.URL.ForceQuery {
		target += "?" + r.URL.RawQuery
	}
	if !httpguts.ValidHeaderFieldName(r.Method) || !httpguts.ValidHostHeader(host) || strings.ContainsFunc(target, func(c rune) bool { return c <= ' ' }) {
		return ErrTarget // HTTP/2 accepts some of these
	}
	cc.out.text(r.Method, " ", target, " HTTP/1.1\r\nHost: ", host, "\r\n")
	cc.out.header(r.Header)
	if r.ContentLength != 0 || r.Header["Content-Length"] != nil || r.Method == http.MethodPost || r.Method == http.MethodPut {
		cc.out.length(r.ContentLength)
	}
	if r.ContentLength == chunked {
		for name := range r.Trailer {
			if httpguts.ValidHeaderFieldName(name) {
				cc.out.text("Trailer: ", name, "\r\n")
			}
		}
	}
	cc.out.text("\r\n")
	return nil
}

// parts pools the buffers used to copy request bodies.
var parts = sync.Pool{New: func() any { return new([32 << 10]byte) }}

// writeBody sends the request body. If reading it fails, the connection is closed, because no response will come.
func (cc *clientConn) writeBody(r *http.Request) error {
	if r.ContentLength == 0 {
		return cc.out.Flush()
	}
	buf := parts.Get().(*[32 << 10]byte)
	defer parts.Put(buf)
	for sent := int64(0); ; {
		if sent > 0 || Buffered(r.Body) == 0 { // the next read may block
			if err := cc.out.Flush(); err != nil {
				return err
			}
		}
		n, err := r.Body.Read(buf[:])
		ended := errors.Is(err, io.EOF)
		if sent += int64(n); r.ContentLength != chunked && (sent > r.ContentLength || ended && sent < r.ContentLength) {
			err, ended = errLength, false
		}
		if err != nil && !ended {
			cc.Close()
			return err
		}
		_, _ = cc.out.part(buf[:n], r.ContentLength)
		if ended && r.ContentLength == chunked {
			cc.out.lastChunk(r.Trailer)
		}
		if ended {
			return cc.out.Flush()
		}
	}
}

func (cc *clientConn) readHead() (*http.Response, error) {
	if _, err := cc.in.Peek(1); err != nil {
		return nil, fmt.Errorf("%w: %w", errNoResponse, err)
	}
	for size := 0; size <= maxInterimBytes; {
		lines, err := readLines(cc.in, false, MaxHeadBytes)
		if err != nil {
			return nil, err
		}
		size += len(lines)
		resp, err := parseResponse(lines)
		if err != nil || resp.StatusCode >= http.StatusOK || resp.StatusCode == http.StatusSwitchingProtocols {
			return resp, err
		}
	}
	return nil, errInterim
}

// responseBody is a response's body. Once it has been read, the connection can be reused.
type responseBody struct {
	body
	conn     *clientConn // nil after Close
	detach   func() bool // detaches the connection from the request's context; false if that is already canceled
	sent     chan error  // receives the result of writing the request body; nil if it was written inline
	reusable bool
}

// attach sets the body of a response.
func (a *responseBody) attach(resp *http.Response, r *http.Request) {
	a.in, a.left, resp.Request, resp.Body = a.conn.in, resp.ContentLength, r, a
	switch {
	case resp.StatusCode == http.StatusSwitchingProtocols:
		resp.Body = upgradedConn{a.conn.Conn, a.in} // closed when the context is canceled
		return
	case bodiless(r.Method, resp.StatusCode):
		a.left = 0
	case a.left == chunked:
		a.trailer = http.Header{}
	}
	a.reusable, resp.Trailer, resp.ContentLength = !resp.Close && a.left != noLength, a.trailer, max(a.left, -1)
	if a.left == 0 {
		a.ended = true
		a.Close()
	}
}

// Read implements io.Reader.
func (a *responseBody) Read(p []byte) (int, error) {
	if a.conn == nil && !a.ended {
		return 0, http.ErrBodyReadAfterClose
	}
	n, err := a.body.Read(p)
	if a.ended {
		a.Close()
	}
	return n, err
}

// Close implements io.Closer.
func (a *responseBody) Close() error {
	cc := a.conn
	if cc == nil {
		return nil
	}
	a.conn = nil
	if a.detach() && a.ended && a.reusable && cc.in.Buffered() == 0 && a.wasSent() && cc.client.keep(cc) {
		return nil
	}
	return cc.Close()
}

func (a *responseBody) wasSent() bool {
	if a.sent == nil {
		return true
	}
	select {
	case err := <-a.sent:
		return err == nil
	case <-time.After(bodyWriteTimeout):
		return false
	}
}

// upgradedConn is a connection after a protocol upgrade.
type upgradedConn struct {
	net.Conn
	in *bufio.Reader
}

// Read implements io.Reader.
func (s upgradedConn) Read(p []byte) (int, error) { return s.in.Read(p) }

// NetConn returns the underlying connection.
func (s upgradedConn) NetConn() net.Conn { return s.Conn }
