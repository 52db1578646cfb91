package telemetry

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/messages/telemetry"
	"github.com/actor-consul/consul/messages/trafficrpc"
)

// event is some traffic in the naive model, which is a list of all events.
type event struct {
	at                     time.Time
	caller, callee, subset string
	requests, errors       uint64
	latency                time.Duration
}

// checkFigures compares figures with the events from a time until another. Percentiles must be in the bucket of the exact value.
func checkFigures(t *testing.T, what string, got telemetry.Figures, events []event, from, until time.Time) {
	t.Helper()
	var want telemetry.Counts
	var latencies []time.Duration
	for _, e := range events {
		if !e.at.Before(from) && e.at.Before(until) {
			want.Add(telemetry.Counts{Requests: e.requests, Errors: e.errors})
			latencies = append(latencies, slices.Repeat([]time.Duration{e.latency}, int(e.requests))...)
		}
	}
	if got.Counts != want {
		t.Fatalf("%s from %v: got %+v, want %+v", what, from, got.Counts, want)
	}
	if slices.Sort(latencies); len(latencies) == 0 {
		return
	}
	for percent, ms := range map[int]float64{50: got.P50, 95: got.P95, 99: got.P99} {
		bucket := telemetry.BucketIndex(latencies[(len(latencies)*percent+99)/100-1])
		if d := time.Duration(ms * 1e6); d < telemetry.BucketStart(bucket)-time.Microsecond || d > telemetry.BucketStart(bucket+1)+time.Microsecond {
			t.Fatalf("%s from %v: p%d is %v, outside bucket %d", what, from, percent, d, bucket)
		}
	}
}

func eventsWhere(events []event, keep func(event) bool) []event {
	return slices.DeleteFunc(slices.Clone(events), func(e event) bool { return !keep(e) })
}

func checkSummary(t *testing.T, s telemetry.Summary, q trafficrpc.Query, events []event) {
	t.Helper()
	from, until := s.Now.Add(-time.Duration(s.Seconds)*time.Second), s.Now.Add(time.Second)
	if covered := s.Now.Sub(from); covered < min(q.Window, s.Now.Sub(s.Since)) || covered > q.Window+longestStep.offset() {
		t.Fatalf("a window of %v covers %v", q.Window, covered)
	}
	events = eventsWhere(events, func(e event) bool { return q.Service == "" || e.caller == q.Service || e.callee == q.Service })
	listed := 0
	for _, p := range s.Pairs {
		own := eventsWhere(events, func(e event) bool { return e.caller == p.Caller.Name && e.callee == p.Callee.Name })
		what := fmt.Sprint(p.Caller, p.Callee)
		if listed += len(own); !p.FirstSeen.Equal(own[0].at) || !p.LastSeen.Equal(own[len(own)-1].at) {
			t.Fatalf("%s was seen from %v until %v", what, p.FirstSeen, p.LastSeen)
		}
		checkFigures(t, what, p.Figures, own, from, until)
		for _, sub := range p.Subsets {
			checkFigures(t, what+sub.Name, sub.Figures, eventsWhere(own, func(e event) bool { return e.subset == sub.Name }), from, until)
		}
		next := from
		for i, point := range p.Series {
			if next = next.Add(time.Duration(point.Seconds) * time.Second); i == len(p.Series)-1 && next.Equal(s.Now) {
				next = until
			}
			checkFigures(t, what+" series", point.Figures, own, point.Time, next)
		}
		if q.Service != "" && !next.Equal(until) {
			t.Fatalf("the series of %s ends at %v, but it is %v", what, next, s.Now)
		}
	}
	if listed != len(events) {
		t.Fatalf("the pairs account for %d of %d events", listed, len(events))
	}
	if q.Service != "" {
		checkFigures(t, "inbound", s.Inbound.Figures, eventsWhere(events, func(e event) bool { return e.callee == q.Service }), from, until)
		checkFigures(t, "outbound", s.Outbound.Figures, eventsWhere(events, func(e event) bool { return e.caller == q.Service }), from, until)
	}
}

// TestStoreAgainstModel reports hours of random traffic from both sides, at each resolution. It also checks that snapshots do not change.
func TestStoreAgainstModel(t *testing.T) {
	for seed := range uint64(tier.Size(1, 8)) {
		random, p := rand.New(rand.NewPCG(seed, 43)), newPipeline(storeBudget)
		pick := func(names ...string) string { return names[random.IntN(len(names))] }
		var events []event
		checkSnapshot := func() {}
		for step := range 1500 {
			if step%300 == 0 {
				p.store.resolution = random.IntN(len(resolutions))
			}
			if p.wait(time.Duration(1+random.IntN(8)) * time.Second); random.IntN(400) == 0 {
				p.wait(time.Duration(random.IntN(7200)) * time.Second)
			}
			e := event{p.now, pick("a", "b"), pick("a", "c"), pick("", "v1", "v2"), 2 + random.Uint64N(20), random.Uint64N(3), time.Millisecond << random.IntN(12)}
			retries := random.Uint64N(3) // only the callee counts them
			out := outbound(e.callee, telemetry.Counts{Requests: e.requests, Errors: e.errors})
			in := inbound(e.caller, telemetry.Counts{Requests: e.requests + retries, Errors: e.errors + retries})
			out.Subset, out.Latency = e.subset, telemetry.Histogram{{Index: telemetry.BucketIndex(e.latency), Count: e.requests}}
			if events = append(events, e); p.send(e.caller, out)+p.send(e.callee, in) > 0 {
				t.Fatal("a sample was dropped")
			}
			if step%47 != 0 || step == 0 {
				continue
			}
			q := trafficrpc.Query{Service: pick("", "a", "c"), Series: true, Window: time.Minute * []time.Duration{1, 5, 17, 60}[random.IntN(4)]}
			snap := p.store.snapshot(&q, p.now)
			summary := summarize(t, snap, q)
			checkSummary(t, summary, q, events)
			p.checkAccounts(t)
			checkSnapshot()
			checkSnapshot = func() {
				if !reflect.DeepEqual(summary, summarize(t, snap, q)) {
					t.Fatal("later reports have changed a snapshot")
				}
			}
		}
	}
}

// FuzzSamples checks that the store survives any bytes, and stores nothing for other services.
func FuzzSamples(f *testing.F) {
	sample := outbound("db", telemetry.Counts{})
	valid := appendField(appendLabels(nil, &sample), []byte{1, 5, 0, 20, 4, 1})
	for i := range valid {
		f.Add(valid[:i+1])
		for _, b := range []byte{0, 2, 80, 0xff} {
			f.Add(slices.Concat(valid[:i], []byte{b}, valid[i+1:]))
		}
	}
	f.Fuzz(func(t *testing.T, samples []byte) {
		p := newPipeline(storeBudget)
		p.store.add(&trafficrpc.Report{}, []trafficrpc.Verified{{ServiceReport: trafficrpc.ServiceReport{Service: "web", Samples: samples}}}, p.now)
		p.checkAccounts(t)
		for _, pair := range p.summary(t, trafficrpc.Query{}).Pairs {
			if web := (telemetry.Service{Name: "web"}); pair.Caller != web && pair.Callee != web {
				t.Errorf("web has reported %+v", pair)
			}
		}
	})
}
