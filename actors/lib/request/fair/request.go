package fair

import (
	"context"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/actor-consul/consul/actors/lib/util/threads"
)

// Estimates of the work that happens outside of turns: in the kernel, in TLS and in Raft.
const (
	messageCost     = 20 * time.Microsecond // a request with its response, or one batch of a stream
	byteCost        = 2 * time.Nanosecond
	writeCost       = 40 * time.Microsecond
	writtenByteCost = 10 * time.Nanosecond
)

const (
	// turnsPerCore limits the concurrent turns of a caller that is not throttled. More would not finish sooner.
	turnsPerCore = 4
	// A turn waits out the owed time once that is minPause, the resolution of timers, and for at most maxPause.
	minPause = time.Millisecond
	maxPause = 100 * time.Millisecond

	// These are the bytes that a caller may have on their way through the Raft log. Each write counts as at least minWrite.
	writeWindow          = 8 << 20
	throttledWriteWindow = 256 << 10
	minWrite             = 4 << 10

	// noticeable is the shortest delay that is reported.
	noticeable = 500 * time.Millisecond
	// shareLimit is the name under which the Scheduler's own delays are reported.
	shareLimit = "fair_share"
)

// Request accounts for one request. A nil Request stands for the agent's own work, which is neither counted nor delayed.
type Request struct {
	scheduler  *Scheduler
	account    *account
	caller     Caller
	address    netip.Addr
	route      string
	accessor   string // for the Meter; see Identified
	foreground bool   // see BeginBackground
	forwarded  bool   // see Forwarded

	size      atomic.Int64 // of the request's body
	measured  atomic.Int64 // the duration of its turns since the last record
	estimated atomic.Int64 // the duration of other work since then
	bytes     atomic.Int64 // since then
	rejected  atomic.Bool
	delayedBy atomic.Pointer[string] // see Waited
	batched   int64                  // set by CountAs

	running atomic.Bool // Run has been called and has not returned
	mu      sync.Mutex  // protects turn
	turn    turn
}

// Caller returns the owner of the share that the request uses.
func (r *Request) Caller() Caller {
	if r == nil {
		return Caller{}
	}
	return r.caller
}

// Forwarded records that another server of this datacenter has sent the request. That server has counted it for the client's address, so
// this one counts it for none. It must be called before the request is shared with other goroutines.
func (r *Request) Forwarded() { r.forwarded = true }

// Identified records the token of a request that began in its address's share. It must not run concurrently with Flush or End.
func (r *Request) Identified(accessor string) {
	if r != nil {
		r.accessor = accessor
	}
}

// Received records the size of the request's body.
func (r *Request) Received(bytes int) {
	if r != nil {
		r.size.Store(int64(bytes))
		r.bytes.Add(int64(bytes))
	}
}

// Sent records a part of the response.
func (r *Request) Sent(bytes int) {
	if r != nil {
		r.bytes.Add(int64(bytes))
	}
}

// CountAs records that the request is a batch of n requests. It must not run concurrently with End.
func (r *Request) CountAs(n int) {
	if r != nil {
		r.batched = int64(n)
	}
}

// Reject records that a limit has rejected the request.
func (r *Request) Reject() {
	if r != nil {
		r.rejected.Store(true)
	}
}

// Waited records that a limit has made the request wait, and reports a noticeable delay.
func (r *Request) Waited(limit string, d time.Duration) {
	if r != nil && d >= noticeable {
		r.delayedBy.Store(new(limit))
		r.scheduler.refusals.Delayed(limit, r.caller)
	}
}

// DelayedBy returns the limit that has delayed the request noticeably, or nil.
func (r *Request) DelayedBy() *string {
	if r == nil {
		return nil
	}
	return r.delayedBy.Load()
}

// Flush records the work so far. A stream calls it after each batch.
func (r *Request) Flush() {
	if r != nil {
		r.record(r.scheduler.now(), &Usage{})
	}
}

// End records the request. It must be called once.
func (r *Request) End() {
	if r == nil {
		return
	}
	now, u := r.scheduler.now(), Usage{Requests: max(1, r.batched)}
	if r.rejected.Load() {
		u.Rejected = 1
	}
	r.record(now, &u)
	r.scheduler.end(r.account, now)
}

func (r *Request) record(now time.Duration, u *Usage) {
	u.Bytes = r.bytes.Swap(0)
	estimated := messageCost + time.Duration(u.Bytes)*byteCost + time.Duration(r.estimated.Swap(0))
	u.Cost = (estimated + time.Duration(r.measured.Swap(0))).Microseconds()
	if r.account.charge(now, estimated); r.scheduler.throttles(r.account, now) {
		r.account.owed.Add(int64(estimated))
	}
	r.scheduler.meter.record(r.scheduler.start.Add(now), r, u)
}

// Run calls work when it is the request's turn to use a core, or returns the cause of ctx. work must not wait for the network or an
// actor, unless it calls Yield first. If the request already has a turn, work shares it.
func (r *Request) Run(ctx context.Context, work func()) error {
	if r == nil || r.running.Swap(true) {
		work()
		return nil
	}
	defer r.running.Store(false)
	now := r.scheduler.now()
	p, err := r.account.cpu.acquire(ctx, 1, r.scheduler.turnLimit(r.account, now))
	if err != nil {
		return err
	}
	if p.waited {
		now = r.admitted(now)
	}
	r.swapTurn(turn{permit: p, began: now})
	defer r.Yield()
	work()
	return nil
}

// admitted returns the time at which a wait in one of the caller's queues has ended. The wait is a delay only if the caller is
// throttled. Otherwise the resource is busy with the caller's own requests.
func (r *Request) admitted(since time.Duration) (now time.Duration) {
	now = r.scheduler.now()
	if r.scheduler.throttles(r.account, now) {
		r.Waited(shareLimit, now-since)
	}
	return now
}

// HadTurn reports whether the request has finished a turn. Each request needs one, because that is where a heavy caller is delayed.
func (r *Request) HadTurn() bool { return r == nil || r.measured.Load() > 0 }

// turn is the permission to use a core.
type turn struct {
	permit
	began time.Duration
}

func (r *Request) swapTurn(next turn) (previous turn) {
	r.mu.Lock()
	defer r.mu.Unlock()
	previous, r.turn = r.turn, next
	return previous
}

// Yield ends the request's turn, if it has one, and passes it to the caller's next request.
func (r *Request) Yield() {
	if r == nil {
		return
	}
	t := r.swapTurn(turn{})
	if t.weight == 0 {
		return
	}
	a, now := r.account, r.scheduler.now()
	r.measured.Add(int64(now - t.began))
	a.charge(now, now-t.began)
	threads.Worked(now - t.began)
	if a.owed.Load() < int64(minPause) {
		a.cpu.release(t.permit)
		return
	}
	time.AfterFunc(min(time.Duration(a.owed.Swap(0)), maxPause), func() { a.cpu.release(t.permit) })
}

// Write calls write once the caller's earlier writes have left room in the Raft log's queue.
func (r *Request) Write(ctx context.Context, write func() error) error {
	if r == nil {
		return write()
	}
	size, window, began := r.size.Load(), int64(writeWindow), r.scheduler.now()
	if r.scheduler.throttles(r.account, began) {
		window = throttledWriteWindow
	}
	p, err := r.account.writes.acquire(ctx, max(size, minWrite), window)
	if err != nil {
		return err
	}
	defer r.account.writes.release(p)
	if p.waited {
		began = r.admitted(began)
	}
	r.estimated.Add(int64(writeCost + time.Duration(size)*writtenByteCost))
	if window == throttledWriteWindow {
		if err := r.Run(ctx, func() {}); err != nil { // waits out the time owed for earlier writes
			return err
		}
	}
	err = write()
	if now := r.scheduler.now(); r.foreground { // the caller's next write should not find the same backlog
		r.account.activate(now + min(now-began, stallTimeout))
	}
	return err
}
