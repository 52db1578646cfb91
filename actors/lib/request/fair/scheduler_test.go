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

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/actor-consul/consul/actors/lib/request/limits"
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
	time.Sleep(sweepInterval + sweepInterval/4)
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

// poll sends a light request at an interval until stop is called.
func poll(begin func(Caller, netip.Addr, string) *Request, interval time.Duration) (stop func()) {
	done := make(chan struct{})
	go func() {
		for tick := time.Tick(interval); ; {
			begin(team(1), host, "poll").End()
			select {
			case <-tick:
			case <-done:
				return
			}
		}
	}()
	return func() { close(done) }
}

// TestThrottlingNeedsContention compares a heavy caller's throughput with its throughput alone, and checks what is reported.
func TestThrottlingNeedsContention(t *testing.T) {
	for name, tt := range map[string]struct {
		connections           int
		interval              time.Duration
		background, throttled bool
	}{
		"beside a nearly idle caller": {connections: 100, interval: 500 * time.Millisecond},
		"beside agents":               {connections: 100, interval: 2 * time.Millisecond, background: true},
		"one request at a time":       {connections: 1, interval: 10 * time.Millisecond},
		"beside a busy caller":        {connections: 200, interval: 10 * time.Millisecond, throttled: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			core, logs := observer.New(zap.InfoLevel)
			s := NewScheduler(2, NewMeter(), limits.New(zap.New(core)))
			var delayed atomic.Bool
			measure := func() int64 {
				var done atomic.Int64
				var all sync.WaitGroup
				end := time.Now().Add(5 * time.Second)
				for range tt.connections {
					all.Go(func() {
						for ; time.Now().Before(end); done.Add(1) {
							r := s.Begin(team(0), host, "large read")
							_ = r.Run(t.Context(), func() { time.Sleep(2 * time.Millisecond) })
							r.Sent(1 << 20)
							delayed.CompareAndSwap(false, r.DelayedBy() != nil)
							r.End()
						}
					})
				}
				all.Wait()
				return done.Load()
			}
			alone, begin := measure(), s.Begin
			if tt.background {
				begin = s.BeginBackground
			}
			defer poll(begin, tt.interval)()
			if got := measure(); (got < alone*9/10) != tt.throttled {
				t.Errorf("%s: %d requests, and %d alone", name, got, alone)
			}
			if named := logs.FilterField(zap.Stringer("caller", team(0))).Len(); (named > 0) != tt.throttled || delayed.Load() != tt.throttled {
				t.Errorf("%s: %d log lines name the caller, and a request was marked as delayed: %t", name, named, delayed.Load())
			}
		})
	}
}

// TestSlowWriteExtendsThrottling checks that a caller whose writes wait in the Raft log's queue stays active between them.
func TestSlowWriteExtendsThrottling(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := NewScheduler(2, NewMeter(), nil)
		heavy := s.Begin(team(0), host, "flood")
		_ = s.Begin(team(1), host, "write").Write(t.Context(), func() error { time.Sleep(10 * activeFor); return nil })
		for _, want := range []bool{true, false} {
			time.Sleep(9 * activeFor)
			if got := s.contended(heavy.account, s.now()); got != want {
				t.Errorf("contended: %t, want %t", got, want)
			}
		}
	})
}

func TestAwaitServesABurst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPool(4)
		var all sync.WaitGroup
		for i := range 1000 {
			all.Go(func() {
				if !p.Await(t.Context(), team(i%3)) || p.Used() > Capacity(4) {
					t.Errorf("request %d: %d slots are used", i, p.Used())
				}
				time.Sleep(time.Millisecond)
				p.Release(team(i % 3))
			})
		}
		all.Wait()
	})
}

func TestHeavyCallersLeaveACore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := NewScheduler(5, NewMeter(), nil)
		read := func(r *Request, work func()) { _ = r.Run(t.Context(), work) }
		first := flood(t, s, team(0), read)
		if got := peak(first); got < 5 {
			t.Errorf("a caller that is alone uses %d of 5 cores", got)
		}
		stop := poll(s.Begin, activeFor/2)
		wantNoDelay(t, s, team(1))
		wantNoDelay(t, s, Caller{Accessor: team(0).Accessor, Urgent: true})
		if got := peak(first); got != 4 {
			t.Errorf("beside a light caller, it uses %d of 5 cores", got)
		}
		stop()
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
		s := NewScheduler(8, NewMeter(), nil)
		writing := flood(t, s, team(0), func(r *Request, work func()) {
			r.Received(throttledWriteWindow / 4)
			_ = r.Write(t.Context(), func() error { work(); return nil })
		})
		if got := peak(writing); got != 100 {
			t.Errorf("alone, %d of 100 writes are in flight", got)
		}
		defer poll(s.Begin, activeFor/2)()
		wantNoDelay(t, s, team(1))
		if got := peak(writing); got != 4 {
			t.Errorf("beside another caller, %d writes are in flight, want 4", got)
		}
	})
}

func TestStuckTurnsDoNotBlockTheirCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := NewScheduler(1, NewMeter(), nil)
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
		s := NewScheduler(1, m, nil)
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
	s, p, c := NewScheduler(2, NewMeter(), nil), NewPool(10), team(0)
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

func TestRequestInItsAddressShare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		meter, address := NewMeter(), Caller{Address: host}
		s := NewScheduler(2, meter, nil)
		r := s.Begin(address, host, "read")
		if s.Idle(address) || !s.Idle(team(0)) {
			t.Error("only a caller without an open request is idle")
		}
		r.Identified("accessor")
		r.End()
		if tokens := meter.Top().Tokens; len(tokens) != 1 || tokens[0].Name != "accessor" || !s.Idle(address) {
			t.Errorf("after the request: usage %v, idle %t", tokens, s.Idle(address))
		}
		r = s.Begin(address, host, "read")
		_ = r.Run(t.Context(), func() { time.Sleep(time.Second) })
		if r.End(); s.Idle(address) {
			t.Error("a heavy caller is idle")
		}
	})
}
