package raft

import (
	"errors"
	"io"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/actor-consul/consul/actors/lib/util/platform"
)

// The library limits the time for a whole message, which a slow link may exceed, and sets no limit where it receives one.
// The connections of this file limit how long a transfer may stand still instead.

const (
	// stallTimeout is how long a message may stand still on its way.
	stallTimeout = 30 * time.Second
	// writePart is how many bytes have to be sent within the limit.
	writePart = 64 << 10
	// maxBuffered is how many of the written bytes the buffers of the system may still hold, and minRate how many
	// bytes a second the link then has to carry.
	maxBuffered = 4 << 20
	minRate     = 64 << 10
)

// errNeverAnswered is returned when a peer has closed a connection without an answer to the
// first request on it.
var errNeverAnswered = errors.New("the peer closed the connection without responding to the first request")

// dialled is a connection that this server has opened. It tells a peer that refuses a request
// from one that has closed an old connection. Both look the same to the library. The library uses
// a connection on one goroutine at a time.
type dialled struct {
	net.Conn
	answered bool
	limit    time.Duration // for a part of the request, and for the answer
	sent     int           // bytes of the request
	diskTime *atomic.Int64 // see stream
}

// SetDeadline implements net.Conn. The library calls it before each request.
func (d *dialled) SetDeadline(t time.Time) error {
	d.limit, d.sent = time.Until(t), 0
	return d.Conn.SetDeadline(t)
}

// Write implements net.Conn. The time for the answer begins when the request is written.
func (d *dialled) Write(b []byte) (written int, err error) {
	for part := range slices.Chunk(b, writePart) {
		_ = d.SetWriteDeadline(time.Now().Add(min(d.limit, stallTimeout))) // if this fails, the write fails, too
		n, err := d.Conn.Write(part)
		written += n
		if err != nil {
			return written, err
		}
	}
	d.sent += written
	buffered := time.Duration(min(d.sent, maxBuffered)) * time.Second / minRate
	_ = d.SetReadDeadline(time.Now().Add(d.limit + buffered + time.Duration(d.diskTime.Load()))) // if this fails, the read fails, too
	return written, nil
}

// Read implements net.Conn.
func (d *dialled) Read(b []byte) (int, error) {
	n, err := d.Conn.Read(b)
	d.answered = d.answered || n > 0
	if errors.Is(err, io.EOF) || errors.Is(err, platform.ErrConnReset) {
		if !d.answered {
			return n, errNeverAnswered
		}
		return n, io.EOF
	}
	return n, err
}

// incoming is a connection that another server has opened. While raft receives a snapshot, it does nothing else. A leader
// that hangs would otherwise keep this server from following the next one. The library reads a
// message, answers it and reads the next one, on one goroutine.
type incoming struct {
	net.Conn
	activity  *activity
	inMessage bool  // a part of a message has arrived
	handling  bool  // the connection counts in activity.handling
	err       error // of a read; the library reads on after it, and would wait for stallTimeout again
}

// activity tells a follower whose log is waiting for a slow link, or for its own work, from one that receives nothing.
type activity struct {
	continued atomic.Bool  // another part of a large message has arrived
	handling  atomic.Int32 // connections that are waiting for this server instead of the network
}

// take reports whether a message is being handled, or a large one has advanced since the previous call.
func (a *activity) take() bool { return a.continued.Swap(false) || a.handling.Load() > 0 }

func (r *incoming) endHandling() {
	if r.handling {
		r.handling = false
		r.activity.handling.Add(-1)
	}
}

// Close implements net.Conn.
func (r *incoming) Close() error {
	r.endHandling()
	return r.Conn.Close()
}

// Read implements net.Conn.
func (r *incoming) Read(b []byte) (int, error) {
	if r.err != nil {
		return 0, r.err
	}
	var until time.Time
	if r.inMessage {
		until = time.Now().Add(stallTimeout)
	}
	_ = r.SetReadDeadline(until) // if this fails, the read fails, too
	r.endHandling()
	n, err := r.Conn.Read(b)
	r.err = err
	if n > 0 {
		if r.inMessage {
			r.activity.continued.Store(true)
		}
		r.inMessage, r.handling = true, true
		r.activity.handling.Add(1)
	}
	return n, err
}

// Write implements net.Conn.
func (r *incoming) Write(b []byte) (int, error) {
	r.inMessage = false
	r.endHandling()
	_ = r.SetWriteDeadline(time.Now().Add(stallTimeout)) // if this fails, the write fails, too
	return r.Conn.Write(b)
}
