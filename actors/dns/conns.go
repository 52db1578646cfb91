package dns

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/miekg/dns"

	"github.com/actor-consul/consul/actors/lib/actorkit/listener"
)

// tcpConns are the TCP connections of all listeners. Any goroutine may use it.
type tcpConns struct {
	mu    sync.Mutex
	slots *connSlots
}

// limitedListener is a TCP listener that limits the connections, and the time that a
// client may take to read an answer.
type limitedListener struct {
	net.Listener
	conns   *tcpConns
	timeout time.Duration
	evicted func()                // called for each connection that was closed for a new one
	refused func(from netip.Addr) // called for each new connection that was closed because there was no slot
}

// Accept implements net.Listener.
func (l *limitedListener) Accept() (net.Conn, error) {
	for {
		nc, err := listener.Next(l.Listener)
		if err != nil {
			return nil, err
		}
		if c := l.admit(nc); c != nil {
			return c, nil
		}
	}
}

// admit returns a connection that has a slot. If there is no slot, it closes the
// connection and returns nil.
func (l *limitedListener) admit(raw net.Conn) *conn {
	c := &conn{Conn: raw, in: bufio.NewReaderSize(raw, dns.MinMsgSize), conns: l.conns, timeout: l.timeout}
	c.used = time.Now()
	c.slot = connSlot{source: addressOf(raw.RemoteAddr()), idleSince: c.used, close: func() { _ = raw.Close() }}
	l.conns.mu.Lock()
	evicted, ok := l.conns.slots.take(&c.slot)
	l.conns.mu.Unlock()
	switch {
	case !ok:
		_ = raw.Close()
		l.refused(c.slot.source)
		return nil
	case evicted != nil:
		evicted.close()
		l.evicted()
	}
	return c
}

// conn is a connection of a limitedListener.
type conn struct {
	net.Conn
	in      *bufio.Reader // miekg/dns reads a query's length first, and the deadline must not pass before it reads the rest
	conns   *tcpConns
	timeout time.Duration

	// Guarded by the lock of conns.
	slot    connSlot
	used    time.Time // when the last answer was sent, or the connection accepted
	reading bool      // waits for a query, or for the rest of one
	late    int       // the number of late answers

	lateAnswers sync.WaitGroup // the same; Close waits for it
	writing     sync.Mutex
	received    bool // bytes have arrived since the reader has set this to false
}

// connAddr is the address of a client, and its connection. miekg/dns passes only the
// address to the handler of a query.
type connAddr struct {
	net.Addr
	conn *conn
}

// RemoteAddr implements net.Conn.
func (c *conn) RemoteAddr() net.Addr { return connAddr{c.Conn.RemoteAddr(), c} }

// Read implements net.Conn.
func (c *conn) Read(p []byte) (int, error) {
	n, err := c.in.Read(p)
	c.received = c.received || n > 0
	return n, err
}

// Write implements net.Conn. p is a whole message. After an error the connection is
// closed, because the client may have received a part of the message.
func (c *conn) Write(p []byte) (int, error) {
	c.writing.Lock()
	defer c.writing.Unlock()
	if err := c.SetWriteDeadline(time.Now().Add(c.timeout)); err != nil {
		return 0, err
	}
	c.update(func() { c.used = time.Now() })
	n, err := c.Conn.Write(p)
	if err != nil {
		_ = c.Conn.Close()
	}
	return n, err
}

// Close implements net.Conn. It waits until the late answers are sent.
func (c *conn) Close() error {
	c.lateAnswers.Wait()
	c.conns.mu.Lock()
	c.conns.slots.release(&c.slot)
	c.conns.mu.Unlock()
	return c.Conn.Close()
}

// setReading records whether the connection waits for a query.
func (c *conn) setReading(reading bool) { c.update(func() { c.reading = reading }) }

// addLate adds to the number of late answers.
func (c *conn) addLate(n int) {
	c.update(func() { c.late += n })
	c.lateAnswers.Add(n)
}

// update changes the state of the connection. The connection is idle while it waits for a
// query and owes no answer.
func (c *conn) update(change func()) {
	c.conns.mu.Lock()
	defer c.conns.mu.Unlock()
	change()
	c.slot.idleSince = time.Time{}
	if c.reading && c.late == 0 {
		c.slot.idleSince = c.used
	}
}

// idleTimeLeft returns how much longer the connection may be idle.
func (c *conn) idleTimeLeft(timeout time.Duration) time.Duration {
	c.conns.mu.Lock()
	defer c.conns.mu.Unlock()
	if c.slot.idleSince.IsZero() {
		return timeout
	}
	return timeout - time.Since(c.slot.idleSince)
}

// idleReader reads the queries of a connection. It records when the connection is idle,
// and may therefore be closed for a new one. The timeout runs only while it is idle.
type idleReader struct {
	dns.Reader
	accepting context.Context // ends when no more queries are taken
}

// ReadTCP implements dns.Reader.
func (r idleReader) ReadTCP(nc net.Conn, timeout time.Duration) ([]byte, error) {
	c, ok := nc.(*conn)
	if !ok {
		return r.Reader.ReadTCP(nc, timeout)
	}
	c.setReading(true)
	defer c.setReading(false)
	for left := timeout; ; {
		c.received = false
		raw, err := r.Reader.ReadTCP(nc, left)
		if err == nil || c.received || !isTimeout(err) || r.accepting.Err() != nil {
			return raw, err
		}
		if left = c.idleTimeLeft(timeout); left <= 0 {
			return nil, err
		}
	}
}

// serveTCP implements dns.Handler for TCP. It returns when the query is answered, or when
// the query begins to wait for another server. In the second case the answer is late:
// miekg/dns reads the next query of the connection, whose answer may be sent first (RFC
// 7766). If there are too many late answers already, the connection waits.
func (s *server) serveTCP(w dns.ResponseWriter, req *dns.Msg) {
	c := w.RemoteAddr().(connAddr).conn
	answered, late := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(answered)
		isLate := false
		s.serveDNS(connWriter{w, c}, req, nil, func() {
			if isLate {
				return
			}
			select {
			case s.lateSlots <- struct{}{}:
				isLate = true
				c.addLate(1)
				close(late)
			default:
			}
		})
		if isLate {
			c.addLate(-1)
			<-s.lateSlots
		}
	}()
	select {
	case <-answered:
	case <-late:
	}
}

// connWriter writes to a connection, also after miekg/dns has begun to close it.
type connWriter struct {
	dns.ResponseWriter
	conn *conn
}

// Write implements dns.ResponseWriter.
func (w connWriter) Write(raw []byte) (int, error) {
	if len(raw) > dns.MaxMsgSize {
		return 0, errAnswerTooLarge
	}
	return w.conn.Write(append(binary.BigEndian.AppendUint16(make([]byte, 0, 2+len(raw)), uint16(len(raw))), raw...))
}

// WriteMsg implements dns.ResponseWriter.
func (w connWriter) WriteMsg(m *dns.Msg) error {
	raw, err := m.Pack()
	if err != nil {
		return err
	}
	_, err = w.Write(raw)
	return err
}

var errAnswerTooLarge = errors.New("the response exceeds the maximum DNS message size")
