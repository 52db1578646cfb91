package dataplane

import (
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/panics"
	"github.com/actor-consul/consul/actors/lib/request/memory"
)

// Each direction of a connection reads into a small buffer, and switches to a large one while reads keep filling it.
const (
	smallBuffer = 4 << 10
	largeBuffer = 128 << 10
)

// bulkPause is how long a direction keeps its large buffers without receiving data. Otherwise a pooled connection whose last message
// was large would hold them, and its share of the budget, for as long as it is idle.
const bulkPause = 100 * time.Millisecond

// large is a large buffer, with space for TLS overhead.
type large [largeBuffer + largeBuffer/32]byte

// largeBuffers pools the large buffers.
var largeBuffers = sync.Pool{New: func() any { return new(large) }}

// join copies in both directions until both are closed, and returns how many bytes each side sent. A panic in either direction
// propagates to the caller. a is the client's connection.
func join(a, b net.Conn) (int64, int64) {
	var budget *memory.Budget
	if accepted, ok := layer[*acceptedConn](a); ok {
		var done func()
		a, done = closeWhenIdle(accepted.keepIdle, a)
		defer done()
		budget = accepted.buffers
	}
	var fromA int64
	pass := func(to, from net.Conn) (n int64) {
		var err error
		defer func() {
			if errors.Is(err, io.EOF) {
				_ = closeWrite(to)
			} else {
				to.Close()
				from.Close()
			}
		}()
		n, err = pump(to, from, budget)
		return n
	}
	panicked := make(chan error, 1)
	go func() {
		defer close(panicked)
		defer func() {
			if reason := recover(); reason != nil {
				panicked <- panics.Error(reason)
			}
		}()
		fromA = pass(b, a)
	}()
	fromB := pass(a, b)
	if reason := <-panicked; reason != nil {
		panic(reason)
	}
	return fromA, fromB
}

// pump copies one direction. It returns io.EOF after a clean close.
func pump(to, from net.Conn, budget *memory.Budget) (total int64, err error) {
	small := make([]byte, smallBuffer)
	for err == nil {
		var n int
		n, err = from.Read(small)
		if total += int64(n); n > 0 {
			if _, err := to.Write(small[:n]); err != nil {
				return total, err
			}
		}
		if n == len(small) && err == nil {
			var more int64
			more, err = pumpBulk(to, from, budget)
			total += more
		}
	}
	return total, err
}

// pumpBulk copies with few system calls until the sender slows down or pauses. It does nothing if the budget is used up.
func pumpBulk(to, from net.Conn, budget *memory.Budget) (total int64, err error) {
	account, ok := takeBulk(budget)
	if !ok {
		return 0, nil
	}
	defer account.Close()
	buf := largeBuffers.Get().(*large)
	defer largeBuffers.Put(buf)
	in, _ := layer[*coalescingConn](from)
	out, _ := layer[*coalescingConn](to)
	defer from.SetReadDeadline(time.Time{}) //nolint:errcheck // fails only on a closed connection
	for n := smallBuffer; n >= smallBuffer && err == nil; total += int64(n) {
		_ = from.SetReadDeadline(time.Now().Add(bulkPause))
		if n, err = in.readBulk(from, buf[:largeBuffer]); n > 0 {
			if err := out.writeBulk(to, buf[:n]); err != nil {
				return total, err
			}
		}
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return total, nil
	}
	return total, err
}

// coalescingConn sits beneath TLS. crypto/tls reads and writes each 16 KiB record separately; this layer handles many records in
// one system call.
type coalescingConn struct {
	net.Conn

	// Owned by the reader.
	ahead                   *large // holds the data that was read ahead
	unread                  []byte
	readAhead, bufferedOnly bool // whether to read ahead; whether to return only buffered data

	mu      sync.Mutex // a TLS read may also write
	written []byte     // nil unless writes are being coalesced
}

// NetConn returns the underlying connection.
func (g *coalescingConn) NetConn() net.Conn { return g.Conn }

// readBulk reads all available data from c, which wraps g. g may be nil.
func (g *coalescingConn) readBulk(c net.Conn, p []byte) (n int, err error) {
	if g == nil {
		return c.Read(p)
	}
	defer func() { g.readAhead, g.bufferedOnly = false, false }()
	for g.readAhead = true; n < len(p) && err == nil; g.bufferedOnly = true {
		var more int
		more, err = c.Read(p[n:])
		if n += more; g.bufferedOnly && errors.Is(err, os.ErrDeadlineExceeded) {
			return n, nil
		}
	}
	return n, err
}

// Read implements io.Reader.
func (g *coalescingConn) Read(p []byte) (int, error) {
	switch {
	case g.ahead != nil:
	case g.bufferedOnly:
		return 0, os.ErrDeadlineExceeded // the only error that crypto/tls recovers from
	case !g.readAhead:
		return g.Conn.Read(p)
	default:
		buf := largeBuffers.Get().(*large)
		n, err := g.Conn.Read(buf[:largeBuffer])
		if n == 0 {
			largeBuffers.Put(buf)
			return 0, err
		}
		g.ahead, g.unread = buf, buf[:n]
	}
	n := copy(p, g.unread)
	if g.unread = g.unread[n:]; len(g.unread) == 0 {
		largeBuffers.Put(g.ahead)
		g.ahead, g.unread = nil, nil
	}
	return n, nil
}

// writeBulk writes to c, which wraps g, in one system call. g may be nil.
func (g *coalescingConn) writeBulk(c net.Conn, p []byte) error {
	if g == nil {
		_, err := c.Write(p)
		return err
	}
	buf := largeBuffers.Get().(*large)
	defer largeBuffers.Put(buf)
	g.mu.Lock()
	g.written = buf[:0]
	g.mu.Unlock()
	_, err := c.Write(p)
	g.mu.Lock()
	defer g.mu.Unlock()
	if err == nil {
		_, err = g.Conn.Write(g.written)
	}
	g.written = nil
	return err
}

// Write implements io.Writer.
func (g *coalescingConn) Write(p []byte) (int, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.written == nil {
		return g.Conn.Write(p)
	}
	g.written = append(g.written, p...)
	return len(p), nil
}
