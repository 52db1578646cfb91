package dataplane

import (
	"bufio"
	"errors"
	"net"
	"os"
	"time"
)

// A connection is a stack of layers: socket, limits, counters, TLS. Each layer's NetConn method returns the one beneath it.

// layer returns the outermost layer of type T.
func layer[T any](c net.Conn) (found T, ok bool) {
	for {
		if found, ok = c.(T); ok {
			return found, true
		}
		upper, ok := c.(interface{ NetConn() net.Conn })
		if !ok {
			return found, false
		}
		c = upper.NetConn()
	}
}

// closeWriter is a connection that can be half-closed.
type closeWriter interface{ CloseWrite() error }

// closeWrite half-closes a connection, or closes it if it does not support that.
func closeWrite(c net.Conn) error {
	if half, ok := layer[closeWriter](c); ok {
		return half.CloseWrite()
	}
	return c.Close()
}

// peekedConn is a connection whose first bytes can be inspected without consuming them.
type peekedConn struct {
	net.Conn
	in *bufio.Reader
}

func peek(c net.Conn) *peekedConn {
	if opened, ok := c.(*peekedConn); ok {
		return opened
	}
	return &peekedConn{c, bufio.NewReader(c)}
}

// Read implements io.Reader.
func (c *peekedConn) Read(b []byte) (int, error) { return c.in.Read(b) }

// NetConn returns the underlying connection.
func (c *peekedConn) NetConn() net.Conn { return c.Conn }

// CloseWrite implements closeWriter.
func (c *peekedConn) CloseWrite() error { return closeWrite(c.Conn) }

// first peeks at the client's first n bytes. It returns fewer on a timeout.
func (c *peekedConn) first(n int, timeout time.Duration) []byte {
	_ = c.SetReadDeadline(time.Now().Add(timeout))
	defer c.SetReadDeadline(time.Time{})
	begin, _ := c.in.Peek(n)
	return begin
}

// awaitUse waits for the client's first byte, and reports whether it has arrived. Pools open connections in advance, so an unused
// connection may be idle for as long as a used one. Once it is draining, it gets only one more interval.
func (c *peekedConn) awaitUse(interval time.Duration) bool {
	if c.in.Buffered() > 0 {
		return true
	}
	defer c.SetReadDeadline(time.Time{})
	accepted, ok := layer[*acceptedConn](c)
	for left := idleTimeout; left > 0; left -= interval {
		draining := ok && accepted.open.Err() != nil
		_ = c.SetReadDeadline(time.Now().Add(interval))
		if _, err := c.in.Peek(1); draining || !errors.Is(err, os.ErrDeadlineExceeded) {
			return err == nil
		}
	}
	return false
}

// speaksTLS reports whether the client's first byte starts a TLS handshake.
func speaksTLS(c *peekedConn, timeout time.Duration) bool {
	return string(c.first(1, timeout)) == "\x16"
}

// speaksHTTP reports whether the client's first byte could start a method name, which is in upper case. Call awaitUse first.
func speaksHTTP(c *peekedConn) bool {
	begin, err := c.in.Peek(1)
	return err == nil && 'A' <= begin[0] && begin[0] <= 'Z'
}
