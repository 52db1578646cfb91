package dataplane

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/net/http2"

	"github.com/actor-consul/consul/actors/connect/dataplane/http1"
	"github.com/actor-consul/consul/actors/lib/mesh/match"
)

const (
	// maxUnprocessed is how often a request is resent because a server did not process it.
	maxUnprocessed = 3
	// settingsWait is how long a new connection waits for the server's stream limit. After that, net/http assumes 100.
	settingsWait = time.Second
)

var errNoStreams = errors.New("the new HTTP/2 connection accepts no requests")

// http2Client sends each request to the address in its URL, and opens another connection when all are at their stream limit. It pools
// the connections itself, because http.Transport dials once for each request of a burst, and passes every request through its HTTP/1 pool.
type http2Client struct {
	dial   dialer
	maxAge time.Duration // an older connection gets no new requests; 0: no limit

	mu     sync.Mutex
	conns  map[string][]*pooledConn // by address; a slice is replaced, never modified
	dials  map[string]*http2Dial    // by address
	closed bool
}

// pooledConn is an HTTP/2 connection. Once it has expired, it is closed when its last stream ends.
type pooledConn struct {
	*http.ClientConn
	expired atomic.Bool
}

// reserve reserves a stream, unless the connection is full or has expired.
func (c *pooledConn) reserve() bool {
	if c.expired.Load() {
		return false
	}
	err := c.Reserve()
	if err == nil && c.expired.Load() { // closeIfDrained may have missed the reservation
		c.Release()
		return false
	}
	return err == nil
}

func (c *pooledConn) expire() {
	c.expired.Store(true)
	c.closeIfDrained()
}

func (c *pooledConn) closeIfDrained() {
	if c.expired.Load() && c.InFlight() == 0 {
		go c.Close() // closing TLS can block
	}
}

// maxExpired limits the expired connections to one address that long streams keep open.
const maxExpired = 3

// expireLater expires a connection at the maximum age. While too many expired ones are open, it waits for another period.
func (c *http2Client) expireLater(address string, conn *pooledConn) {
	time.AfterFunc(c.maxAge, func() {
		c.mu.Lock()
		expired := slices.DeleteFunc(slices.Clone(c.conns[address]), func(other *pooledConn) bool { return !other.expired.Load() })
		c.mu.Unlock()
		switch {
		case conn.Err() != nil:
		case len(expired) >= maxExpired:
			c.expireLater(address, conn)
		default:
			conn.expire()
		}
	})
}

// http2Dial is a connection attempt, shared by the requests that wait for it.
type http2Dial struct {
	cancel context.CancelFunc
	done   chan struct{}
	conn   *http.ClientConn // with a stream reserved for the request that started the attempt
	err    error
}

func newHTTP2Client(dial dialer, maxAge time.Duration) *http2Client {
	return &http2Client{dial: dial, maxAge: maxAge, conns: map[string][]*pooledConn{}, dials: map[string]*http2Dial{}}
}

// RoundTrip implements http.RoundTripper. It modifies the request.
func (c *http2Client) RoundTrip(r *http.Request) (*http.Response, error) {
	keepUnchanged(r)
	for resent := 0; ; resent++ {
		conn, err := c.reserve(r.Context(), r.URL.Host)
		if err != nil {
			return nil, err
		}
		var lent *lentBody
		if r.Body != nil && r.Body != http.NoBody {
			lent = &lentBody{body: r.Body}
			r.Body = lent
		}
		resp, err := conn.RoundTrip(r)
		if err == nil || resent == maxUnprocessed || !unprocessed(err) || lent != nil && !lent.withdraw() {
			return resp, err
		}
		if r = r.WithContext(r.Context()); lent != nil { // a copy, because the connection may still refer to the request
			r.Body = lent.body
		}
	}
}

// keepUnchanged stops net/http from adding a User-Agent, and from encoding the path again.
func keepUnchanged(r *http.Request) {
	if _, ok := r.Header["User-Agent"]; !ok {
		r.Header["User-Agent"] = nil
	}
	if u := r.URL; u.RawPath != "" {
		if u.Opaque = match.Escape(u.RawPath, ""); strings.HasPrefix(u.Opaque, "//") {
			u.Opaque = "//" + cmp.Or(r.Host, u.Host) + u.Opaque // net/http takes this for an absolute URL, and strips the host
		}
	}
}

// unprocessed reports whether an error guarantees that the server has not processed the request (RFC 9113, section 8.7). net/http does
// not export two of these errors, so TestHTTP2ClientResends checks their texts.
func unprocessed(err error) bool {
	if reset, ok := errors.AsType[http2.StreamError](err); ok {
		return reset.Code == http2.ErrCodeRefusedStream
	}
	return err.Error() == "http2: client conn not usable" || err.Error() == "http2: Transport received Server's graceful shutdown GOAWAY"
}

// reserve returns a connection with a stream reserved for one request.
func (c *http2Client) reserve(ctx context.Context, address string) (*http.ClientConn, error) {
	for {
		c.mu.Lock()
		conns := c.conns[address]
		c.mu.Unlock()
		for _, conn := range conns {
			if conn.reserve() { // not under the lock, because it may run the state hook
				return conn.ClientConn, nil
			}
		}
		d, started := c.dialUnlessChanged(address, conns)
		if d == nil {
			continue
		}
		select {
		case <-d.done:
			if started || d.err != nil {
				return d.conn, d.err
			}
		case <-ctx.Done():
			if started {
				go d.release()
			}
			return nil, ctx.Err()
		}
	}
}

// dialUnlessChanged starts or joins a connection attempt. It returns nil if the address's connections are no longer those in seen.
func (c *http2Client) dialUnlessChanged(address string, seen []*pooledConn) (d *http2Dial, started bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !slices.Equal(c.conns[address], seen) {
		return nil, false
	}
	if d = c.dials[address]; d != nil {
		return d, false
	}
	ctx, cancel := context.WithCancel(context.Background()) // one request's timeout must not fail the others
	d = &http2Dial{cancel: cancel, done: make(chan struct{})}
	c.dials[address] = d
	if c.closed {
		cancel()
	}
	go c.run(ctx, address, d)
	return d, true
}

// run completes a connection attempt, and adds the connection to the pool.
func (c *http2Client) run(ctx context.Context, address string, d *http2Dial) {
	defer close(d.done)
	defer d.cancel()
	d.conn, d.err = c.connect(ctx, address)
	c.mu.Lock()
	conn := &pooledConn{ClientConn: d.conn}
	if delete(c.dials, address); d.err == nil {
		c.conns[address] = append(slices.Clip(c.conns[address]), conn)
	}
	closed := c.closed
	c.mu.Unlock()
	if d.err != nil {
		return
	}
	if c.maxAge > 0 {
		c.expireLater(address, conn)
	}
	changed := func(*http.ClientConn) {
		if conn.Err() == nil {
			conn.closeIfDrained()
			return
		}
		c.forget(address, conn)
	}
	d.conn.SetStateHook(changed)
	changed(d.conn)
	if closed {
		_ = d.conn.Close()
	}
}

// connect opens a connection and reserves one of its streams.
func (c *http2Client) connect(ctx context.Context, address string) (*http.ClientConn, error) {
	settled := make(chan struct{})
	t := &http.Transport{
		Protocols: &http.Protocols{}, HTTP2: http2Config(), DisableCompression: true, IdleConnTimeout: poolIdleTimeout, MaxResponseHeaderBytes: http1.MaxHeadBytes,
		DialContext: func(context.Context, string, string) (net.Conn, error) {
			conn, err := c.dial(ctx, address, "h2")
			if err != nil {
				return nil, err
			}
			return batch(&settlingConn{Conn: conn, settled: sync.OnceFunc(func() { close(settled) })}), nil
		},
	}
	t.Protocols.SetUnencryptedHTTP2(true) // dial adds TLS if needed
	conn, err := t.NewClientConn(ctx, "http", address)
	if err != nil {
		return nil, err
	}
	select {
	case <-settled:
	case <-ctx.Done():
	case <-time.After(settingsWait):
	}
	if conn.Reserve() != nil {
		_ = conn.Close()
		return nil, notConnected{errNoStreams}
	}
	return conn, nil
}

// settlingConn reports when its reader has processed the server's first data, which is a SETTINGS frame, or has closed it.
type settlingConn struct {
	net.Conn
	settled func()
	begun   bool
}

// Read implements io.Reader.
func (c *settlingConn) Read(p []byte) (int, error) {
	if c.begun {
		c.settled()
	}
	c.begun = true
	return c.Conn.Read(p)
}

// Close implements io.Closer.
func (c *settlingConn) Close() error {
	c.settled()
	return c.Conn.Close()
}

// release returns the reserved stream, once the attempt has finished.
func (d *http2Dial) release() {
	if <-d.done; d.err == nil {
		d.conn.Release()
	}
}

func (c *http2Client) forget(address string, closed *pooledConn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.conns[address] = slices.DeleteFunc(slices.Clone(c.conns[address]), func(conn *pooledConn) bool { return conn == closed })
	if len(c.conns[address]) == 0 {
		delete(c.conns, address)
	}
}

// busy reports whether a request is in flight, or is waiting for a connection.
func (c *http2Client) busy() bool {
	var all []*pooledConn
	c.mu.Lock()
	dialing := len(c.dials) > 0
	for _, conns := range c.conns {
		all = append(all, conns...)
	}
	c.mu.Unlock()
	return dialing || slices.ContainsFunc(all, func(conn *pooledConn) bool { return conn.InFlight() > 0 })
}

// Close cancels connection attempts and closes all connections.
func (c *http2Client) Close() {
	var all []*pooledConn
	c.mu.Lock()
	c.closed = true
	for _, d := range c.dials {
		d.cancel()
	}
	for _, conns := range c.conns {
		all = append(all, conns...)
	}
	c.mu.Unlock()
	for _, conn := range all {
		_ = conn.Close()
	}
}

// lentBody is a request's body while one connection has it. Until the first read, it can be withdrawn and given to another.
type lentBody struct {
	body  io.ReadCloser
	state atomic.Int32
}

const (
	bodyUnread = iota
	bodyBegun
	bodyWithdrawn
)

func (b *lentBody) withdraw() bool {
	b.state.CompareAndSwap(bodyUnread, bodyWithdrawn)
	return b.state.Load() == bodyWithdrawn
}

// Read implements io.Reader.
func (b *lentBody) Read(p []byte) (int, error) {
	if b.state.CompareAndSwap(bodyUnread, bodyBegun); b.state.Load() == bodyWithdrawn {
		return 0, http.ErrBodyReadAfterClose
	}
	return b.body.Read(p)
}

// Close implements io.Closer. It interrupts a Read.
func (b *lentBody) Close() error {
	if b.withdraw() {
		return nil
	}
	return b.body.Close()
}
