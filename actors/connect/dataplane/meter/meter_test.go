package meter

import (
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/actor-consul/consul/actors/lib/mesh/report"
	"github.com/actor-consul/consul/messages/telemetry"
)

func to(callee string) Key {
	return Key{Side: telemetry.Outbound, Other: telemetry.Service{Name: callee}}
}

// TestNothingIsLost counts while the meter is drained, and its pairs are evicted.
func TestNothingIsLost(t *testing.T) {
	const writers, each = 4, 3000
	var (
		m       Meter
		b       Batch
		total   telemetry.Counts
		running sync.WaitGroup
	)
	add := func(samples []telemetry.Sample) {
		for _, s := range samples {
			total.Add(s.Counts)
			for _, bucket := range s.Latency {
				s.Requests -= bucket.Count
			}
			if s.Requests != s.Denied {
				t.Errorf("%d requests have no latency, and %d were denied", s.Requests, s.Denied)
			}
		}
	}
	for range writers {
		running.Go(func() {
			for i := range each {
				pair := m.Open(to(strconv.Itoa(i % 50)))
				pair.Sent(2)
				pair.Request(Outcome(i%3), time.Duration(i)*time.Millisecond)
				pair.Close()
			}
		})
	}
	b.SetInterval(10*time.Second, func(int) int { return 0 })
	for range 10 * maxIdleDrains {
		samples, _ := b.Tick(m.Drain())
		add(samples)
	}
	running.Wait()
	add(b.Flush(m.Drain()))
	if want := (telemetry.Counts{Requests: writers * each, Errors: writers * each / 3, Denied: writers * each / 3, BytesSent: 2 * writers * each}); total != want {
		t.Errorf("got %+v, want %+v", total, want)
	}
}

func TestPairsAreBounded(t *testing.T) {
	var m Meter
	m.Connection(to(strings.Repeat("x", report.MaxNameBytes+1)), Succeeded)
	open := m.Open(to("db"))
	for i := range MaxPairs {
		m.Connection(to(strconv.Itoa(i)), Succeeded)
	}
	if pairs, dropped := len(m.Drain()), m.Dropped(); pairs != MaxPairs || dropped != 2 {
		t.Errorf("%d pairs, and %d dropped", pairs, dropped)
	}
	for range maxIdleDrains + 1 {
		m.Drain()
	}
	open.Sent(1)
	m.Connection(to("new"), Succeeded)
	if samples := m.Drain(); len(samples) != 2 || len(m.pairs) != 2 {
		t.Errorf("after the idle pairs were evicted: %d pairs, and the samples %+v", len(m.pairs), samples)
	}
}

// TestSchedule writes one letter for each tick: the traffic (good, failed or denied), and the report (Regular or early).
func TestSchedule(t *testing.T) {
	for name, tt := range map[string]struct{ traffic, want string }{
		"idle":                      {"..........", "....R....R"},
		"healthy":                   {"gggggggggg", "....R....R"},
		"begins to fail":            {"gfffffffffff", ".ee.R....R.."},
		"begins to be denied":       {"gddddd", ".ee.R."},
		"flaps":                     {"fgfgfgfgfg", "ee..R....R"},
		"fails again after a while": {"fggggggfgg", "ee..R..eeR"},
	} {
		var (
			m   Meter
			b   Batch
			got strings.Builder
		)
		b.SetInterval(5*report.MinInterval, func(n int) int { return n - 1 })
		for i, letter := range tt.traffic {
			if outcome, ok := map[rune]Outcome{'g': Succeeded, 'f': Failed, 'd': Denied}[letter]; ok {
				m.Request(to("api"), outcome, 0)
			}
			switch _, due := b.Tick(m.Drain()); {
			case !due:
				got.WriteByte('.')
			case i%5 == 4:
				got.WriteByte('R')
			default:
				got.WriteByte('e')
			}
		}
		if got.String() != tt.want {
			t.Errorf("%s: %s gives %s, want %s", name, tt.traffic, got.String(), tt.want)
		}
	}
}

func TestEarlyReportsAreLimited(t *testing.T) {
	const regular = 20
	var (
		m       Meter
		b       Batch
		reports int
	)
	b.SetInterval(report.MaxInterval, func(n int) int { return n - 1 })
	for i := range regular * int(report.MaxInterval/report.MinInterval) {
		m.Request(to(strconv.Itoa(i)), Failed, 0)
		if _, due := b.Tick(m.Drain()); due {
			reports++
		}
	}
	if reports > 2*regular+maxCredit {
		t.Errorf("%d reports in %d intervals", reports, regular)
	}
}

func TestOnlySeenOmitsDeniedPairs(t *testing.T) {
	var m Meter
	m.Request(to("denied"), Denied, 0)
	m.Request(to("partly"), Denied, 0)
	m.Request(to("partly"), Succeeded, 0)
	if seen := OnlySeen(m.Drain()); len(seen) != 1 || seen[0].Other.Name != "partly" || seen[0].Requests != 0 || seen[0].Latency != nil {
		t.Errorf("got %+v", seen)
	}
}
