package memory

import (
	"context"
	"errors"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/fair"
	"github.com/actor-consul/consul/messages"
)

const mib = 1 << 20

var (
	clientA = netip.MustParseAddr("10.0.0.1")
	clientB = netip.MustParseAddr("10.0.0.2")
	clientC = netip.MustParseAddr("10.0.0.3")
)

func TestLimits(t *testing.T) {
	for _, tt := range []struct{ configured, memory, limit, most int64 }{ // MiB
		{0, 0, 256, 2047}, {0, 64 << 10, 256, 2047}, {0, 1000, 250, 500}, {0, 80, 20, 40}, {100, 80, 100, 100}, {10, 1000, 10, 500},
	} {
		if b := New(tt.configured*mib, tt.memory*mib); b.limit/mib != tt.limit || b.most/mib != tt.most {
			t.Errorf("%+v: limit %d, most %d", tt, b.limit/mib, b.most/mib)
		}
	}
}

// TestBudget has three clients send answers out of 100 MiB.
func TestBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, b := t.Context(), New(100*mib, 1000*mib)
		sent := func(client netip.Addr, size int64) *Account {
			a := b.Open(client)
			if err := a.Take(ctx, size); err != nil {
				t.Fatalf("%d MiB for %s: %v", size/mib, client, err)
			}
			a.Keep(size) // the answer is complete, and is being sent
			return &a
		}
		refused := func(client netip.Addr, size int64) {
			t.Helper()
			a := b.Open(client)
			defer a.Close()
			if err := a.Take(ctx, size); !errors.Is(err, messages.ErrOverloaded) || !strings.Contains(err.Error(), "limits.request_memory") {
				t.Errorf("%d MiB for %s: %v", size/mib, client, err)
			}
		}
		first, second := sent(clientA, 30*mib), sent(clientA, 30*mib) // the second one is the oldest that builds
		refused(clientA, mib)                                         // it has more than half
		third := sent(clientB, 40*mib)
		refused(clientC, mib)
		write := b.Open(clientC)
		write.Writes()
		if err := write.Take(ctx, mib); err != nil {
			t.Errorf("the answer to a write: %v", err)
		}
		write.Close()
		small := b.Open(clientC)
		if err := small.Take(ctx, Free); err != nil {
			t.Errorf("a small answer: %v", err)
		}

		time.AfterFunc(patience/2, third.Close)
		waited := sent(clientC, 20*mib)
		for _, a := range []*Account{first, second, waited} {
			a.Close()
		}
		large := sent(clientA, 400*mib) // alone, an answer may be larger than the budget
		refused(clientB, 13*mib)
		sent(clientB, 12*mib).Close() // an eighth remains for light clients
		large.Close()
		if err := small.Take(ctx, 501*mib); err == nil || !strings.Contains(err.Error(), "request less data") {
			t.Errorf("an answer that is larger than half of the memory: %v", err)
		}
		if b.used != 0 || len(b.clients) != 0 || len(b.building) != 0 || b.waiting.Used() != 0 {
			t.Errorf("left: %+v", b)
		}
	})
}

// TestTheOldestGoesOn has two answers grow that do not fit together.
func TestTheOldestGoesOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := New(100*mib, 1000*mib)
		old, young := b.Open(clientA), b.Open(clientB)
		for range 4 {
			if old.Take(t.Context(), 10*mib) != nil || young.Take(t.Context(), 10*mib) != nil {
				t.Fatal("refused too early")
			}
		}
		if err := old.Take(t.Context(), 200*mib); err != nil {
			t.Errorf("the older answer: %v", err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, cancel)
		if err := young.Take(ctx, mib); !errors.Is(err, context.Canceled) {
			t.Errorf("the younger answer, whose client leaves: %v", err)
		}
		old.Give(200 * mib)
		old.Close()
		young.Close()
		if b.used != 0 || len(b.building) != 0 {
			t.Errorf("left: %+v", b)
		}
	})
}

func TestShared(t *testing.T) {
	b := New(100*mib, 0)
	var s Shared
	var done []func()
	for range 3 {
		a := b.Open(clientA)
		done = append(done, s.Use(&a, 10*mib))
	}
	if b.used != 10*mib {
		t.Errorf("%d bytes for three clients", b.used)
	}
	for _, f := range done {
		f()
	}
	if b.used != 0 {
		t.Errorf("%d bytes are left", b.used)
	}
}

func TestWithoutBudget(t *testing.T) {
	var none *Budget
	a := none.Open(clientA)
	if err := errors.Join(a.Take(t.Context(), 1<<40), Of(t.Context()).Take(t.Context(), 1<<40)); err != nil {
		t.Error(err)
	}
	new(Shared).Use(&a, mib)()
	a.Close()
}

// TestTokensAtOneAddress lets tokens take memory in turn, as they would through one client agent.
func TestTokensAtOneAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, scheduler := New(100*mib, 1000*mib), fair.NewScheduler(1, fair.NewMeter(), nil)
		for _, token := range []string{"first", "second", "third"} {
			taken := 0
			for ; ; taken++ {
				a := b.Open(clientA)
				a.Assign(scheduler.Begin(fair.Caller{Accessor: token}, clientA, "test"))
				if a.Take(t.Context(), mib) != nil {
					break
				}
				a.Keep(mib)
			}
			if taken < 8 {
				t.Errorf("the %s token gets %d MiB", token, taken)
			}
		}
	})
}
