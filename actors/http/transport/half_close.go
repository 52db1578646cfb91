package transport

import (
	"io"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

// A client that has sent its request may close its writing side, as nc -N and some health checkers do, and still wants the answer.
// For a reader, that looks like a client that has closed the whole connection. A write shows the difference, because the system of
// the latter refuses it. So if the answer takes time, the server sends the first bytes of the response early, one at a time.

// opening is how each response begins.
const opening = "HTTP/1."

// pauses are the times before each of these bytes. If one is refused, the write of the next one fails.
var pauses = [len(opening)]time.Duration{100 * time.Millisecond, 100 * time.Millisecond, time.Second, 10 * time.Second, time.Minute, 2 * time.Minute, 5 * time.Minute}

// maxSilence is how long a response to such a client may pause. Only a write would show that the client is gone, and a stream may
// have nothing to write for hours.
const maxSilence = 5 * time.Second

// opened is how much of a response was sent early.
type opened struct {
	writing sync.Mutex // for the fields below; it is held while a byte is sent early
	begun   bool       // the Handler writes the response, or no request is handled, so no byte may be sent early
	early   int        // how many bytes of opening were sent early
	next    time.Time  // when to send another one; zero: there was no need yet

	writes atomic.Uint64 // counts the start and the end of each write of net/http, so it is odd during one
}

// begin is called before a response is written. It returns how many of its bytes were sent already.
func (o *opened) begin() (early int) {
	o.writing.Lock()
	defer o.writing.Unlock()
	early = o.early
	o.early, o.next, o.begun = 0, time.Time{}, true
	return early
}

// expect is called before the Handler gets an HTTP/1 request. Its response may be opened early.
func (o *opened) expect() {
	o.writing.Lock()
	defer o.writing.Unlock()
	o.begun = false
}

func (o *opened) hasBegun() bool {
	o.writing.Lock()
	defer o.writing.Unlock()
	return o.begun
}

// openMore sends another byte of opening if it is time, and returns when to call it again. there is false if the client has closed
// the connection.
func (c *Conn) openMore() (next time.Time, there bool) {
	o, now := &c.opened, time.Now()
	o.writing.Lock()
	defer o.writing.Unlock()
	switch {
	case o.begun || o.early == len(opening):
		return now.Add(maxSilence), true
	case o.next.IsZero():
		o.next = now.Add(pauses[0])
	case !now.Before(o.next):
		if _, err := io.WriteString(c.Conn, opening[o.early:o.early+1]); err != nil {
			return now, false
		}
		if o.early++; o.early < len(opening) {
			o.next = now.Add(pauses[o.early])
		}
	}
	return o.next, true
}

// outlive is called when a read has returned io.EOF while a request is handled. It waits until the read deadline, like a read from
// a client that sends nothing. It returns io.EOF if the client has closed the whole connection, and if the response has begun: a
// stream ends with the writing side of the client. A response that begins later ends if it pauses for maxSilence.
func (c *Conn) outlive() error {
	if c.opened.hasBegun() {
		// The Handler may be about to start or to return, and io.EOF would also cancel all pipelined requests.
		if !c.readDeadline.sleep(time.Now().Add(pauses[0])) {
			return os.ErrDeadlineExceeded
		}
		if c.opened.hasBegun() {
			return io.EOF
		}
	}
	var begun bool
	var writes uint64
	for next := time.Now(); c.readDeadline.sleep(next); {
		silent := begun && writes%2 == 0 && writes == c.opened.writes.Load()
		begun, writes = c.opened.hasBegun(), c.opened.writes.Load()
		var there bool
		if next, there = c.openMore(); !there || silent {
			return io.EOF
		}
	}
	return os.ErrDeadlineExceeded
}

// deadline is a read deadline that also ends a sleep.
type deadline struct {
	mu      sync.Mutex
	at      time.Time     // zero: there is none
	changed chan struct{} // closed when it changes; nil: nothing sleeps
}

func (d *deadline) set(at time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.at = at
	if d.changed != nil {
		close(d.changed)
		d.changed = nil
	}
}

func (d *deadline) get() (at time.Time, changed <-chan struct{}) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.changed = make(chan struct{})
	return d.at, d.changed
}

// sleep returns true at the given time, and false at the deadline.
func (d *deadline) sleep(until time.Time) bool {
	for {
		at, changed := d.get()
		now, end := time.Now(), until
		switch {
		case !at.IsZero() && !now.Before(at):
			return false
		case !now.Before(until):
			return true
		case !at.IsZero() && at.Before(until):
			end = at
		}
		select {
		case <-changed:
		case <-time.After(end.Sub(now)):
		}
	}
}

// SetReadDeadline implements net.Conn.
func (c *Conn) SetReadDeadline(t time.Time) error {
	c.readDeadline.set(t)
	return c.Conn.SetReadDeadline(t)
}

// Close implements net.Conn.
func (c *Conn) Close() error {
	c.readDeadline.set(time.Now())
	return c.Conn.Close()
}

// Write implements net.Conn, for net/http.
func (c *Conn) Write(b []byte) (int, error) {
	c.opened.writes.Add(1)
	defer c.opened.writes.Add(1)
	early := min(c.opened.begin(), len(b))
	n, err := c.Conn.Write(b[early:])
	return early + n, err
}
