package memory

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/fair"
	"github.com/actor-consul/consul/actors/lib/request/limits"
	"github.com/actor-consul/consul/messages"
)

const (
	// Free is the size, in bytes, up to which Take counts nothing.
	Free = 64 << 10
	// DefaultLimit is the largest default of a Budget, in bytes. It is less where memory is scarce.
	DefaultLimit = 256 << 20
	// MaxAnswer is the size of the largest answer that any agent sends or reads, in bytes.
	MaxAnswer = math.MaxInt32

	// patience is how long Take waits. maxWaiting is how many Accounts may wait at the same time.
	patience   = 2 * time.Second
	maxWaiting = 256

	setting = "limits.request_memory"
)

// Budget is the memory that large requests and answers may use together.
type Budget struct {
	// Refusals reports rejected requests. It is optional, and must be set before the Budget is used.
	Refusals *limits.Refusals

	limit int64 // bytes
	most  int64 // bytes of one Account

	mu       sync.Mutex
	used     int64
	clients  map[fair.Caller]int64 // the part of each client
	building []*Account            // those that may still take more, the oldest first
	waiting  *fair.Pool
	freed    chan struct{} // closed when an Account has given something back, if one waits
}

// New returns a Budget. limit is the configured number of bytes; 0: a quarter of the memory of the process,
// and at most DefaultLimit. memory is 0 if it is not known.
func New(limit, memory int64) *Budget {
	memory = cmp.Or(memory, math.MaxInt64)
	limit = cmp.Or(limit, min(memory/4, DefaultLimit))
	return &Budget{limit: limit, most: max(limit, min(memory/2, MaxAnswer)), clients: map[fair.Caller]int64{}, waiting: fair.NewPool(maxWaiting), freed: make(chan struct{})}
}

// Limit returns how many bytes the Budget has.
func (b *Budget) Limit() int64 { return b.limit }

// Largest returns the most bytes that one Account can take. A nil Budget has no limit.
func (b *Budget) Largest() int64 {
	if b == nil {
		return math.MaxInt64
	}
	return b.most
}

// Open returns the Account of a request. A nil Budget has no limit.
func (b *Budget) Open(client netip.Addr) Account {
	return Account{budget: b, client: fair.Caller{Address: client}}
}

// Account is the memory of one request. Its zero value, and nil, have no limit.
type Account struct {
	budget *Budget
	client fair.Caller
	share  *fair.Request // see Assign
	held   int64
	builds bool // it is in the building list of the budget
	writes bool // see Writes
}

// Assign moves the Account from the client's address to the request's caller, once the token is known. While Take waits, the
// request gives up its turn.
func (a *Account) Assign(share *fair.Request) {
	if held := a.held; held > 0 {
		a.budget.mu.Lock()
		defer a.budget.mu.Unlock()
		a.budget.add(a, -held)
		defer a.budget.add(a, held)
	}
	a.client, a.share = share.Caller(), share
	a.client.Urgent = false // a second share would let one token take the whole Budget
}

// Writes says that the request changes something. From now on Take waits, but refuses nothing: the client would
// repeat what has been done.
func (a *Account) Writes() { a.writes = true }

// Take waits until the Account may use n bytes more. The error tells the client what to do.
func (a *Account) Take(ctx context.Context, n int64) error {
	if n <= Free || a == nil || a.budget == nil {
		return nil
	}
	b := a.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	if a.held+n > b.most && !a.writes {
		return fmt.Errorf("the response exceeds this agent's memory limit of %d bytes; request less data, for example with a longer prefix", b.most)
	}
	if !a.builds {
		a.builds, b.building = true, append(b.building, a)
	}
	if !b.allows(a, n) {
		if err := b.wait(ctx, a, n); err != nil && !a.writes {
			b.forget(a)
			return err
		}
	}
	b.add(a, n)
	return nil
}

// TryTake takes n bytes if the Budget has them now. It is for memory that the caller can do without, so it never waits and
// never exceeds the Budget.
func (a *Account) TryTake(n int64) bool {
	if a == nil || a.budget == nil {
		return true
	}
	a.budget.mu.Lock()
	defer a.budget.mu.Unlock()
	if a.budget.used+n > a.budget.limit {
		return false
	}
	a.budget.add(a, n)
	return true
}

// allows reports whether an Account may use n bytes more now.
func (b *Budget) allows(a *Account, n int64) bool {
	held := b.clients[a.client]
	if held+n <= b.limit/2 && held <= 4*(b.limit-b.used-n) { // as in a fair.Pool
		return true
	}
	if held+n <= b.limit/8 { // one client's oversized response must not block the light ones
		for _, other := range b.clients {
			if b.used-other+n <= b.limit/4 {
				return true
			}
		}
	}
	return b.building[0] == a && b.used-a.held <= b.limit/2
}

// wait waits until an Account may use n bytes more. It unlocks b meanwhile.
func (b *Budget) wait(ctx context.Context, a *Account, n int64) error {
	if !b.waiting.Take(a.client) {
		return b.refusal(a)
	}
	defer b.waiting.Release(a.client)
	a.share.Yield()
	began := time.Now()
	timer := time.NewTimer(patience)
	defer timer.Stop()
	for !b.allows(a, n) {
		freed := b.freed
		b.mu.Unlock()
		var err error
		select {
		case <-freed:
		case <-timer.C:
			err = b.refusal(a)
		case <-ctx.Done():
			err = context.Cause(ctx)
		}
		b.mu.Lock()
		if err != nil {
			return err
		}
	}
	a.share.Waited(setting, time.Since(began))
	return nil
}

// refusal returns the error of a request that gets no memory.
func (b *Budget) refusal(a *Account) error {
	return b.Refusals.Reject(setting, a.client, fmt.Errorf("%w: large requests and responses are using all %d bytes", messages.ErrOverloaded, b.limit))
}

func (b *Budget) add(a *Account, n int64) {
	a.held += n
	b.used += n
	if b.clients[a.client] += n; b.clients[a.client] <= 0 {
		delete(b.clients, a.client)
	}
	if n < 0 {
		b.wake()
	}
}

// forget takes an Account off the list of those that build something.
func (b *Budget) forget(a *Account) {
	if a.builds {
		i := slices.Index(b.building, a)
		a.builds, b.building = false, slices.Delete(b.building, i, i+1)
		b.wake()
	}
}

func (b *Budget) wake() {
	if b.waiting.Used() > 0 {
		close(b.freed)
		b.freed = make(chan struct{})
	}
}

// Give gives n bytes back.
func (a *Account) Give(n int64) {
	if n <= Free || a == nil || a.budget == nil {
		return
	}
	a.budget.mu.Lock()
	defer a.budget.mu.Unlock()
	a.budget.add(a, -min(n, a.held))
}

// Keep gives back all but n bytes: the answer is complete and has that size. Nothing is refused, because the
// memory is in use already.
func (a *Account) Keep(n int64) {
	if a == nil || a.budget == nil || a.held == 0 && !a.builds && n <= Free {
		return
	}
	if n <= Free {
		n = 0
	}
	a.budget.mu.Lock()
	defer a.budget.mu.Unlock()
	a.budget.forget(a)
	a.budget.add(a, n-a.held)
}

// Close gives everything back.
func (a *Account) Close() { a.Keep(0) }
