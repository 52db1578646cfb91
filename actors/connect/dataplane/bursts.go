package dataplane

import (
	"context"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

// The TLS handshakes of a burst compete for CPU time at both ends, so together they can exceed the connect timeout although the
// instance is healthy. Their timeout therefore restarts whenever one of them succeeds late. An instance that completes none, or
// that completes some quickly while others hang, gets no extra time. A queue would instead limit the connection rate over a WAN.
const (
	minBurst         = 16 // concurrent handshakes with one address
	maxBurstTimeouts = 6  // limits a handshake, in multiples of the connect timeout
)

// bursts paces a proxy's TLS handshakes, and times the outgoing ones.
type bursts struct {
	mu        sync.Mutex
	byAddress map[string]*burst

	dialing  atomic.Int64 // connection attempts to all addresses
	yielding [4]sync.Mutex
	next     atomic.Uint32 // selects one of yielding
}

// yield lets the runnable goroutines go first, and releases only a few callers each time. A burst's handshakes then start as fast as
// the CPU allows. Otherwise they would fill the run queue, and connections that are already established would time out behind them.
func (all *bursts) yield() {
	lane := &all.yielding[all.next.Add(1)%uint32(len(all.yielding))]
	lane.Lock()
	defer lane.Unlock()
	runtime.Gosched()
}

type burst struct {
	pending  int
	progress time.Time // of the last late success
}

// handshake runs the TLS handshake of a connection attempt that started at begun, and cancels it at the connect timeout.
func (all *bursts) handshake(ctx context.Context, address string, begun time.Time, timeout time.Duration, run func(context.Context) error) (err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	all.mu.Lock()
	b := all.join(address)
	var timer *time.Timer
	timer = time.AfterFunc(timeout-time.Since(begun), func() {
		all.mu.Lock()
		defer all.mu.Unlock()
		if left := min(time.Until(b.progress.Add(timeout)), maxBurstTimeouts*timeout-time.Since(begun)); left > 0 && ctx.Err() == nil {
			timer.Reset(left)
		} else {
			cancel(context.DeadlineExceeded)
		}
	})
	all.mu.Unlock()
	defer timer.Stop()
	defer func() { all.leave(address, err == nil && time.Since(begun) > timeout/2) }()
	if err = run(ctx); err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// join requires all.mu.
func (all *bursts) join(address string) *burst {
	if all.byAddress == nil {
		all.byAddress = map[string]*burst{}
	}
	b := all.byAddress[address]
	if b == nil {
		b = &burst{}
		all.byAddress[address] = b
	}
	b.pending++
	return b
}

func (all *bursts) leave(address string, succeededLate bool) {
	all.mu.Lock()
	defer all.mu.Unlock()
	b := all.byAddress[address]
	if succeededLate && b.pending >= minBurst {
		b.progress = time.Now()
	}
	if b.pending--; b.pending == 0 {
		delete(all.byAddress, address)
	}
}
