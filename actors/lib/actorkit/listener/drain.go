package listener

import (
	"fmt"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/messages"
)

// InFlight counts the requests that a drain waits for. Any goroutine may use it. The zero
// value has none.
type InFlight struct {
	mu     sync.Mutex
	n      int
	closed bool
	idle   []chan struct{} // closed when n is 0
}

// Enter counts a request, which leaves when it is answered. After Close it returns false,
// and the request is not counted.
func (f *InFlight) Enter() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed {
		return false
	}
	f.n++
	return true
}

// Leave takes a request off the count.
func (f *InFlight) Leave() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.n--
	if f.n == 0 {
		for _, idle := range f.idle {
			close(idle)
		}
		f.idle = nil
	}
}

// Close lets no further request enter.
func (f *InFlight) Close() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.closed = true
}

// Count returns how many requests are in flight.
func (f *InFlight) Count() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.n
}

// Idle returns how many requests are in flight, and a channel that is closed when there is
// none.
func (f *InFlight) Idle() (int, <-chan struct{}) {
	f.mu.Lock()
	defer f.mu.Unlock()
	idle := make(chan struct{})
	if f.n == 0 {
		close(idle)
	} else {
		f.idle = append(f.idle, idle)
	}
	return f.n, idle
}

// AwaitIdle waits until no request is in flight, but no longer than the timeout.
func (f *InFlight) AwaitIdle(timeout time.Duration) {
	_, idle := f.Idle()
	select {
	case <-idle:
	case <-time.After(timeout):
	}
}

// MonitorGrace is how long a drain waits for log streams to send their last lines. A client that has stopped reading must not fail it.
const MonitorGrace = time.Second

// Slots lets a limited number of requests in at the same time: as many as the channel has
// room for.
type Slots chan struct{}

// Take takes a slot, and returns false if none is free.
func (s Slots) Take() bool {
	select {
	case s <- struct{}{}:
		return true
	default:
		return false
	}
}

// Release gives a slot back.
func (s Slots) Release() { <-s }

// Report answers the Drain of a leave plan, from any goroutine.
type Report struct {
	to   ask.Address[messages.Leave]
	step messages.StepID
}

// ReportOn returns the Report for the message that ctx handles.
func ReportOn(ctx actor.Context, msg *messages.Drain) Report {
	return Report{to: mailbox.Requester(ctx), step: msg.Step}
}

// Done says that the drain has ended. The note tells the user what was done; err is what
// went wrong.
func (r Report) Done(note string, err error) {
	r.to.Tell(&messages.StepDone{Step: r.step, Note: note, Err: err})
}

// WhenIdle reports, from a goroutine, when a drain has waited for n requests: idle is then closed. thing names one of them, in
// the singular.
func (r Report) WhenIdle(n int, thing string, idle <-chan struct{}) {
	go func() {
		<-idle
		r.Done(Answered(n, thing), nil)
	}()
}

// Answered returns the text that reports a drain which has waited for n requests, such as "answered 2 commands". thing names one
// of them, in the singular.
func Answered(n int, thing string) string {
	switch n {
	case 0:
		return fmt.Sprintf("no %s was in flight", thing)
	case 1:
		return "answered 1 " + thing
	default:
		return fmt.Sprintf("answered %d %ss", n, thing)
	}
}
