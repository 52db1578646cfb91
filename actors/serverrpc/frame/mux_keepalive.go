package frame

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/actor-consul/consul/actors/lib/util/tick"
)

const (
	// keepaliveServer and keepaliveClient are how long a connection may be silent in one direction before a ping is sent. The
	// client waits less, because its calls wait for answers on this connection.
	keepaliveServer = 30 * time.Second
	keepaliveClient = 5 * time.Second
	// pingTimeout is how long the other side may be silent after a ping. Any data count as an answer: on a slow link, the
	// real one may be behind a large reply.
	pingTimeout = 10 * time.Second
)

// errNoKeepalive is the Cause of a connection whose other side hangs or is unreachable.
var errNoKeepalive = errors.New("keep-alive timed out")

// keepalive has what a Mux needs to notice that the other side is gone. A connection with data in both directions needs no pings.
type keepalive struct {
	interval time.Duration
	timer    *time.Timer
	began    time.Time // the other times count from it

	sent, heard atomic.Int64  // when data were last written and read
	pinged      time.Duration // when the last ping was sent
}

func (m *Mux) startKeepalive(interval time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.alive.interval, m.alive.began = interval, time.Now()
	m.alive.timer = time.AfterFunc(interval, func() {
		if !m.keepAlive() {
			m.fail(errNoKeepalive)
		}
	})
}

// keepAlive sends a ping if one is due, and sets the timer again. It returns false if the last ping has had no answer in time.
func (m *Mux) keepAlive() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	k := &m.alive
	now, heard := time.Since(k.began), time.Duration(k.heard.Load())
	next := min(heard, time.Duration(k.sent.Load())) + k.interval
	switch {
	case m.cause != nil:
		return true
	case heard < k.pinged:
		next = k.pinged + pingTimeout
		if next <= now {
			return false
		}
	case next <= now:
		m.sendSoon(frameHeader{typ: pingFrame, flags: flagSYN})
		k.pinged, next = now, now+pingTimeout
	}
	k.timer.Reset(tick.AlignFine(min(next-now, k.interval)))
	return true
}

// LastHeard returns when data last arrived.
func (m *Mux) LastHeard() time.Time { return m.alive.began.Add(time.Duration(m.alive.heard.Load())) }

// Greet sends a ping, and waits until the other side has answered a first one.
func (m *Mux) Greet(ctx context.Context) error {
	m.mu.Lock()
	m.sendSoon(frameHeader{typ: pingFrame, flags: flagSYN})
	m.mu.Unlock()
	select {
	case <-m.greeted:
		return nil
	case <-m.done:
		return m.Cause()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// receivePing answers a ping, or takes the answer to one. It is called with mu locked.
func (m *Mux) receivePing(h frameHeader) {
	if h.has(flagSYN) {
		m.sendSoon(frameHeader{typ: pingFrame, flags: flagACK, length: h.length})
		return
	}
	select {
	case <-m.greeted:
	default:
		close(m.greeted)
	}
}

// heardReader reads from the connection of a Mux, and notes when.
type heardReader struct{ *Mux }

// Read implements io.Reader.
func (r heardReader) Read(b []byte) (int, error) {
	n, err := r.conn.Read(b)
	r.alive.heard.Store(int64(time.Since(r.alive.began)))
	return n, err
}
