package fair

import (
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/limits"
)

const (
	// A caller is heavy if it has used more than 1/heavyFraction of a core for long enough to exceed that by heavyBurst. It becomes
	// light again at most heavyMemory after it has slowed down.
	heavyFraction = 10
	heavyBurst    = 50 * time.Millisecond
	heavyMemory   = 5 * time.Second
	// activeFor is how long a request holds the heavy callers to their shares. It bridges the gaps between a busy client's requests,
	// while an occasional request costs them almost nothing.
	activeFor = 25 * time.Millisecond
	// sweepInterval is how often the heavy callers are counted and the idle ones forgotten.
	sweepInterval = time.Second
)

// Scheduler keeps heavy callers from delaying the others. It rejects nothing, and a request only ever waits for other requests of
// the same caller. While another caller is active, the heavy callers together leave one core free, and each keeps only a few writes
// in the Raft log's queue.
type Scheduler struct {
	cores    int64
	meter    *Meter
	refusals *limits.Refusals
	start    time.Time // the package's times are durations since then, which are cheaper to read than the wall clock

	last, previous atomic.Pointer[account] // the two callers that were active most recently
	heavy          atomic.Int64            // callers, at the last sweep

	mu       sync.Mutex
	accounts map[Caller]*account
	swept    time.Duration
}

// account is the state of one caller.
type account struct {
	requests    atomic.Int64 // open; changed under the Scheduler's mutex
	activeUntil atomic.Int64 // a time
	cpu, writes queue
	paidAt      atomic.Int64 // the time at which its past work is covered by 1/heavyFraction of a core
	owed        atomic.Int64 // the duration of its work outside of turns, which the next turn waits out
}

// NewScheduler returns a Scheduler for a number of cores, which records all requests in meter. refusals may be nil.
func NewScheduler(cores int, meter *Meter, refusals *limits.Refusals) *Scheduler {
	return &Scheduler{cores: int64(cores), meter: meter, refusals: refusals, start: time.Now(), accounts: map[Caller]*account{}}
}

func (s *Scheduler) now() time.Duration { return time.Since(s.start) }

// Idle reports whether a caller is light and has no open request. Its next request is then treated like a new caller's.
func (s *Scheduler) Idle(c Caller) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	a := s.accounts[c]
	return a == nil || a.requests.Load() == 0 && !a.isHeavy(s.now())
}

// Begin opens a request, and does not wait. The route is a name from the code, never text from the client.
func (s *Scheduler) Begin(c Caller, address netip.Addr, route string) *Request {
	r := s.BeginBackground(c, address, route)
	r.foreground = true
	r.account.activate(s.now() + activeFor)
	if s.last.Load() != r.account {
		s.mu.Lock()
		defer s.mu.Unlock()
		if last := s.last.Swap(r.account); last != r.account {
			s.previous.Store(last)
		}
	}
	return r
}

// BeginBackground is Begin for the housekeeping of agents. No client waits for such a request, so it throttles no other caller.
func (s *Scheduler) BeginBackground(c Caller, address netip.Addr, route string) *Request {
	r := &Request{scheduler: s, caller: c, address: address, route: route, accessor: c.Accessor}
	s.mu.Lock()
	defer s.mu.Unlock()
	if r.account = s.accounts[c]; r.account == nil {
		r.account = new(account)
		s.accounts[c] = r.account
	}
	r.account.requests.Add(1)
	return r
}

func (s *Scheduler) end(a *account, now time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if now-s.swept >= sweepInterval {
		s.sweep(now)
	}
	a.requests.Add(-1)
}

func (s *Scheduler) sweep(now time.Duration) {
	var heavy int64
	for c, a := range s.accounts {
		if a.isHeavy(now) {
			heavy++
		} else if a.requests.Load() == 0 && max(a.paidAt.Load(), a.activeUntil.Load()) <= int64(now) {
			delete(s.accounts, c)
		}
	}
	s.swept = now
	s.heavy.Store(heavy)
}

// contended reports whether a caller other than a is active.
func (s *Scheduler) contended(a *account, now time.Duration) bool {
	other := s.last.Load()
	if other == a {
		other = s.previous.Load()
	}
	return other != nil && int64(now) < other.activeUntil.Load()
}

// throttles reports whether a caller is held to its share. A single request cannot use more than one core.
func (s *Scheduler) throttles(a *account, now time.Duration) bool {
	return s.contended(a, now) && a.isHeavy(now) && a.requests.Load() > 1
}

// turnLimit returns how many concurrent turns a caller may have.
func (s *Scheduler) turnLimit(a *account, now time.Duration) int64 {
	if s.throttles(a, now) {
		return (s.cores - 1) / max(s.heavy.Load(), 1)
	}
	return turnsPerCore * s.cores
}

func (a *account) activate(until time.Duration) {
	if int64(until) > a.activeUntil.Load() {
		a.activeUntil.Store(int64(until))
	}
}

func (a *account) isHeavy(now time.Duration) bool {
	return a.paidAt.Load() > int64(now+heavyFraction*heavyBurst)
}

func (a *account) charge(now, work time.Duration) {
	for {
		was := a.paidAt.Load()
		if a.paidAt.CompareAndSwap(was, int64(min(max(time.Duration(was), now)+heavyFraction*work, now+heavyMemory))) {
			return
		}
	}
}
