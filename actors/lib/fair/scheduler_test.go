package fair

import (
	"context"
	"errors"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

var host = netip.MustParseAddr("10.0.0.1")

// flood repeats a request from 100 goroutines until the test ends. The result counts those that are inside their work.
func flood(t *testing.T, s *Scheduler, c Caller, do func(r *Request, work func())) *atomic.Int64 {
	var working atomic.Int64
	var all sync.WaitGroup
	t.Cleanup(all.Wait)
	for range 100 {
		all.Go(func() {
			for t.Context().Err() == nil {
				r := s.Begin(c, host, "flood")
				do(r, func() {
					defer working.Add(-1)
					working.Add(1)
					time.Sleep(7 * time.Millisecond)
				})
				r.End()
			}
		})
	}
	return &working
}

// peak returns a counter's highest value, after the scheduler has had time to adapt.
func peak(working *atomic.Int64) (most int64) {
	time.Sleep((sweepInterval + sharedFor) / 2)
	for range 100 {
		time.Sleep(time.Millisecond)
		synctest.Wait()
		most = max(most, working.Load())
	}
	return most
}

func wantNoDelay(t *testing.T, s *Scheduler, c Caller) {
	t.Helper()
	r, began := s.Begin(c, host, "quiet"), time.Now()
	defer r.End()
	if err := r.Write(t.Context(), func() error { return r.Run(t.Context(), func() {}) }); err != nil || time.Since(began) > 0 {
		t.Errorf("%+v has waited for %v: %v", c, time.Since(began), err)
	}
}

func TestHeavyCallersLeaveACore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := NewScheduler(5, NewMeter())
		read := func(r *Request, work func()) { _ = r.Run(t.Context(), work) }
		first := flood(t, s, team(0), read)
		if got := peak(first); got < 5 {
			t.Errorf("a caller that is alone uses %d of 5 cores", got)
		}
		wantNoDelay(t, s, team(1))
		wantNoDelay(t, s, Caller{Accessor: team(0).Accessor, Urgent: true})
		if got := peak(first); got != 4 {
			t.Errorf("beside a light caller, it uses %d of 5 cores", got)
		}
		time.Sleep(sharedFor)
		if got := peak(first); got < 5 {
			t.Errorf("alone again, it uses %d of 5 cores", got)
		}
		second := flood(t, s, team(2), read)
		if a, b := peak(first), peak(second); a != 2 || b != 2 {
			t.Errorf("two heavy callers use %d and %d of 5 cores", a, b)
		}
		wantNoDelay(t, s, team(1))
	})
}

func TestHeavyWriterKeepsTheLogShort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := NewScheduler(8, NewMeter())
		writing := flood(t, s, team(0), func(r *Request, work func()) {
			r.Received(throttledWriteWindow / 4)
			_ = r.Write(t.Context(), func() error { work(); return nil })
		})
		if got := peak(writing); got != 100 {
			t.Errorf("alone, %d of 100 writes are in flight", got)
		}
		wantNoDelay(t, s, team(1))
		if got := peak(writing); got != 4 {
			t.Errorf("beside another caller, %d writes are in flight, want 4", got)
		}
	})
}

func TestStuckTurnsDoNotBlockTheirCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := NewScheduler(1, NewMeter())
		wantNoDelay(t, s, team(1))
		for range turnsPerCore {
			go func() { _ = s.Begin(team(0), host, "stuck").Run(t.Context(), func() { <-t.Context().Done() }) }()
		}
		synctest.Wait()
		short, cancel := context.WithTimeout(t.Context(), stallTimeout/2)
		defer cancel()
		r := s.Begin(team(0), host, "next")
		if err := r.Run(short, func() { t.Error("an abandoned request has run") }); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("abandoned request: %v", err)
		}
		nested := false
		if err := r.Run(t.Context(), func() { _ = r.Run(short, func() { nested = true }) }); err != nil || !nested {
			t.Errorf("after the stall: %v, nested work has run: %t", err, nested)
		}
		wantNoDelay(t, s, team(0))
	})
}

func TestMeterFindsTheHeaviestAmongMany(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := NewMeter()
		s := NewScheduler(1, m)
		const callers = 50 * maxRanked
		for i := range callers {
			s.Begin(team(i), netip.AddrFrom4([4]byte{10, 1, byte(i >> 8), byte(i)}), "GET /v1/kv/").End()
			if i%64 == 0 {
				r := s.Begin(Caller{Address: host}, host, "PUT /v1/kv/")
				r.Received(10)
				r.Reject()
				r.End()
			}
			time.Sleep(time.Millisecond)
		}
		top := m.Top()
		want := Usage{Name: NoToken, Requests: callers / 64, Rejected: callers / 64, Bytes: callers / 64 * 10, Cost: callers / 64 * messageCost.Microseconds()}
		if top.Tokens[0] != want || top.Addresses[0].Name != host.String() || top.Routes[0].Requests != callers || top.Window != callers*time.Millisecond {
			t.Errorf("in %v: %+v, %+v, %+v", top.Window, top.Tokens[0], top.Addresses[0], top.Routes[0])
		}
		if len(top.Tokens) > 2*maxRanked || len(s.accounts) > 2*maxRanked {
			t.Errorf("%d tokens and %d accounts are in memory", len(top.Tokens), len(s.accounts))
		}
		time.Sleep(2 * period)
		if top := m.Top(); len(top.Tokens) > 0 {
			t.Errorf("after a quiet minute: %+v", top.Tokens[0])
		}
	})
}

// BenchmarkRequest measures the accounting of a read: a slot, two turns and the meter.
func BenchmarkRequest(b *testing.B) {
	s, p, c := NewScheduler(2, NewMeter()), NewPool(10), team(0)
	for b.Loop() {
		r := s.Begin(c, host, "GET /v1/kv/")
		p.Take(c)
		_ = r.Run(b.Context(), func() {})
		_ = r.Run(b.Context(), func() {})
		r.Sent(100)
		p.Release(c)
		r.End()
	}
}
