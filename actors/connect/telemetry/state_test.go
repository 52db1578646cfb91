package telemetry

import (
	"maps"
	"math"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/actor-consul/consul/messages/telemetry"
	"github.com/actor-consul/consul/messages/trafficrpc"
	"github.com/actor-consul/consul/messages/wire"
)

type counts = telemetry.Counts

func TestMergeOfTheSides(t *testing.T) {
	for name, c := range map[string]struct {
		caller, callee, want counts
		neverAllowed         bool
	}{
		"the caller is preferred":       {caller: counts{Requests: 10, Errors: 3}, callee: counts{Requests: 7}, want: counts{Requests: 10, Errors: 3}},
		"some callers are silent":       {caller: counts{Requests: 4}, callee: counts{Requests: 10, Errors: 1}, want: counts{Requests: 10, Errors: 1}},
		"only the caller sees timeouts": {caller: counts{Requests: 9, Errors: 2}, callee: counts{Requests: 10}, want: counts{Requests: 10, Errors: 2}},
		"only the callee knows denials": {caller: counts{Requests: 5, Denied: 5}, callee: counts{Requests: 5, Denied: 2}, want: counts{Requests: 5, Denied: 2}},
		"denied requests":               {caller: counts{Requests: 5}, callee: counts{Requests: 5, Denied: 5}, want: counts{Requests: 5, Denied: 5}, neverAllowed: true},
		"denied connections are not errors": {
			caller: counts{Requests: 5, Errors: 5}, callee: counts{Connections: 5, Denied: 5}, want: counts{Requests: 5, Denied: 5}, neverAllowed: true,
		},
		"TCP": {
			caller: counts{Connections: 9, FailedConnections: 3, BytesSent: 10}, callee: counts{Connections: 8, Denied: 2, BytesSent: 30},
			want: counts{Connections: 9, FailedConnections: 1, Denied: 2, BytesSent: 30},
		},
		"the application is down": {
			caller: counts{Connections: 20}, callee: counts{Connections: 20, FailedConnections: 20}, want: counts{Connections: 20, FailedConnections: 20},
		},
		"the callee closes some connections during the handshake": {
			caller: counts{Connections: 20, FailedConnections: 6}, callee: counts{Connections: 14, FailedConnections: 14},
			want: counts{Connections: 20, FailedConnections: 20},
		},
		"impossible counts": {caller: counts{Requests: math.MaxUint64, FailedConnections: 7}, callee: counts{Requests: 1}, want: counts{Requests: maxCount}},
	} {
		p := newPipeline(storeBudget)
		p.send("web", outbound("db", c.caller))
		p.send("db", inbound("web", c.callee))
		got := p.onlyPair(t)
		if got.Counts != c.want || got.Source != telemetry.SourceBoth || got.LastAllowed.IsZero() != c.neverAllowed || c.neverAllowed && !got.FailingSince.IsZero() {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

func TestCallerThatNeverGotThroughWasNotAllowed(t *testing.T) {
	p := newPipeline(storeBudget)
	p.send("web", outbound("db", counts{Connections: 3, FailedConnections: 3}))
	p.wait(2 * time.Hour)
	if got := p.onlyPair(t); !got.LastAllowed.IsZero() || got.Source != telemetry.SourceCaller {
		t.Errorf("after failures: %+v", got)
	}
	p.send("web", outbound("db", counts{Connections: 3, FailedConnections: 2}))
	if got := p.onlyPair(t); !got.LastAllowed.Equal(p.now) {
		t.Errorf("after a success: %+v", got)
	}
}

func TestSeriesCountsARequestOnce(t *testing.T) {
	p := newPipeline(storeBudget)
	p.send("web", outbound("db", counts{Requests: 1}))
	p.wait(tickLength)
	p.send("db", inbound("web", counts{Requests: 1}))
	p.wait(3 * tickLength)
	total := uint64(0)
	for _, point := range p.summary(t, trafficrpc.Query{Service: "DB", Series: true}).Inbound.Series {
		total += point.Requests
	}
	if total != 1 {
		t.Errorf("the series has %d requests, want 1", total)
	}
}

func TestPercentilesInterpolate(t *testing.T) {
	var figures tally
	figures.latency[telemetry.BucketIndex(1024*time.Microsecond)] = 100 // until 1.28 ms
	if f := figures.figures(); f.P50 != 1.152 || f.P99 != 1.277 {
		t.Errorf("got %+v", f)
	}
}

func TestFailingSince(t *testing.T) {
	// Each phase lasts for some reports, which are 2 s apart.
	type phase struct {
		reports          int
		requests, errors uint64
		failing          bool
	}
	for name, phases := range map[string][]phase{
		"a busy service fails and recovers":  {{100, 2000, 0, false}, {1, 2000, 2000, true}, {50, 2000, 2000, true}, {6, 2000, 0, false}},
		"a quiet service fails and recovers": {{100, 1, 0, false}, {2, 1, 1, true}, {50, 1, 1, true}, {20, 1, 0, false}},
		"a tenth of the requests fail":       {{100, 200, 1, false}, {3, 200, 20, true}, {100, 200, 8, true}, {6, 200, 1, false}},
		"a single error":                     {{1, 1, 1, false}, {3, 2000, 0, false}, {1, 2000, 1, false}},
		"the caller gives up":                {{1, 9, 9, true}, {31, 0, 0, false}},
	} {
		p := newPipeline(storeBudget)
		var began time.Time
		for i, phase := range phases {
			before := p.now
			for range phase.reports {
				p.wait(2 * time.Second)
				p.send("web", outbound("db", counts{Requests: phase.requests, Errors: phase.errors}))
			}
			since := p.onlyPair(t).FailingSince
			if phase.failing && began.IsZero() {
				began = before
			}
			if since.IsZero() == phase.failing || phase.failing && since.Sub(began).Abs() > 6*time.Second {
				t.Errorf("%s: after phase %d, FailingSince is %v", name, i, since)
			}
		}
	}
}

func TestOpenConnectionIsSeen(t *testing.T) {
	p := newPipeline(storeBudget)
	first := p.now
	p.send("db", inbound("web", counts{Connections: 1}))
	p.wait(48 * time.Hour)
	p.send("db", inbound("web", counts{}))
	if got := p.onlyPair(t); !got.FirstSeen.Equal(first) || !got.LastAllowed.Equal(p.now) || got.Counts != (counts{}) || got.Source != telemetry.SourceCallee {
		t.Errorf("got %+v", got)
	}
}

func TestInvalidSamples(t *testing.T) {
	p, one := newPipeline(storeBudget), counts{Requests: 1}
	p.linked = map[string]bool{"legacy": true}
	unlinked, linked := inbound("web", one), inbound("web", one)
	unlinked.Linked, linked.Linked = "db", "legacy"
	linked.Other.Datacenter, linked.Latency = "DC1", telemetry.Histogram{{Index: 255, Count: 1}}
	invalid := []telemetry.Sample{unlinked, {Counts: one}, outbound("", one), outbound("a\nb", one), outbound(strings.Repeat("x", maxName+1), one)}
	if dropped := p.send("gateway", append(invalid, linked)...); dropped != len(invalid) || p.store.dropped != uint64(dropped) {
		t.Errorf("%d samples were dropped and the store counts %d, want %d", dropped, p.store.dropped, len(invalid))
	}
	if got := p.onlyPair(t); got.Caller != (telemetry.Service{Name: "web"}) || got.Callee.Name != "legacy" || got.P50 < 100_000 {
		t.Errorf("got %+v", got)
	}
}

func TestOneServiceCannotUseUpTheBudget(t *testing.T) {
	p := newPipeline(256 << 10)
	for round := range 200 {
		p.wait(tickLength)
		for i := range 20 {
			sample := outbound(strconv.Itoa(round*20+i), counts{Requests: math.MaxUint64})
			for bucket := range uint8(telemetry.Buckets) {
				sample.Latency = append(sample.Latency, telemetry.Bucket{Index: bucket, Count: math.MaxUint64})
			}
			p.send("greedy", sample)
		}
		if p.send("web", outbound(strconv.Itoa(round/10), counts{Requests: 1})) > 0 || p.store.resolution > 0 {
			t.Fatalf("round %d: web has lost samples or resolution", round)
		}
	}
	p.checkAccounts(t)
	p.wait(2 * time.Hour)
	if p.send("greedy", outbound("new", counts{Requests: 1})) > 0 || len(p.summary(t, trafficrpc.Query{Service: "web"}).Pairs) != 20 {
		t.Error("only the greedy service's idle pairs should have been evicted")
	}
	p.checkAccounts(t)
}

func TestResolutionFollowsMemory(t *testing.T) {
	const services = 100
	p := newPipeline(services << 10)
	for range hour {
		p.wait(tickLength)
		for i := range services {
			sample := outbound("db", counts{Requests: 1000})
			sample.Latency = telemetry.Histogram{{Index: 20, Count: 500}, {Index: 30, Count: 500}}
			if p.send(strconv.Itoa(i), sample) > 0 {
				t.Fatalf("a sample was dropped at resolution %d", p.store.resolution)
			}
		}
		p.checkAccounts(t)
	}
	if got := p.summary(t, trafficrpc.Query{Service: "db", Window: time.Hour}).Inbound.Requests; p.store.resolution == 0 || got != services*1000*uint64(hour) {
		t.Errorf("the store has %d requests at resolution %d", got, p.store.resolution)
	}
	p.store.budget *= 10
	for range resolutions {
		p.wait(refineAfter)
	}
	if p.store.resolution != 0 {
		t.Errorf("the resolution is still %d", p.store.resolution)
	}
}

// TestLargeBuffer checks the buffer's limits, and that each report fits into a request.
func TestLargeBuffer(t *testing.T) {
	p, dropped := newPipeline(storeBudget), 0
	for service := range 40 {
		for i := range 2000 {
			dropped += p.buffer.record(recordOf(strconv.Itoa(service), outbound(strconv.Itoa(i)+strings.Repeat("x", 250), counts{Requests: 1})), p.now)
		}
	}
	if dropped == 0 || p.buffer.size > maxBuffer || p.buffer.record(recordOf("web", outbound("db", counts{Requests: 1})), p.now) > 0 {
		t.Errorf("the buffer has %d bytes after dropping %d samples, and must still accept a small service", p.buffer.size, dropped)
	}
	for report := p.buffer.next(p.now); report != nil; report = p.buffer.next(p.now) {
		if encoded, err := wire.Encode(0, report); err != nil || len(encoded) > 2*maxPart {
			t.Fatalf("a report has %d bytes: %v", len(encoded), err)
		}
		p.buffer.acknowledge()
	}
}

func TestNewLeaderDoesNotCountTheBacklog(t *testing.T) {
	p := newPipeline(storeBudget)
	p.buffer.record(recordOf("db", inbound("job", counts{Requests: 1, Denied: 1})), p.now)
	for range 20 { // there is no leader
		p.buffer.record(recordOf("web", outbound("db", counts{Requests: 1, Errors: 1})), p.now)
		p.buffer.next(p.now)
		p.wait(time.Second)
	}
	p.store = newStore("dc1", storeBudget, p.now)
	if p.send("web"); p.onlyPair(t).Counts != (counts{}) {
		t.Errorf("the backlog was counted: %+v", p.onlyPair(t))
	}
	for range 15 {
		p.wait(time.Second)
		p.send("web", outbound("db", counts{Requests: 1}))
	}
	if got := p.onlyPair(t); got.Counts != (counts{Requests: 15}) || !got.FailingSince.IsZero() {
		t.Errorf("got %+v, want 15 requests", got)
	}
}

// TestLastAllowedWithEnvoyAsCallee uses a callee that reports only denials.
func TestLastAllowedWithEnvoyAsCallee(t *testing.T) {
	p := newPipeline(storeBudget)
	call := func(times int, every time.Duration, denied bool) {
		for range times {
			p.wait(every)
			if p.send("web", outbound("db", counts{Requests: 1})); denied {
				p.send("db", inbound("web", counts{Requests: 1, Denied: 1}))
			}
		}
	}
	if call(3, time.Minute, true); !p.onlyPair(t).LastAllowed.IsZero() {
		t.Errorf("all calls were denied, but got %+v", p.onlyPair(t))
	}
	for range 2 {
		call(120, time.Second, false)
		want := p.now
		call(30, time.Second, true)
		call(3, time.Minute, true)
		if got := p.onlyPair(t); got.LastAllowed.Sub(want).Abs() > time.Second || got.Source != telemetry.SourceCaller {
			t.Errorf("got %+v, want traffic that was allowed until %v, according to the caller", got, want)
		}
	}
}

func TestHiddenPairs(t *testing.T) {
	p := newPipeline(storeBudget)
	p.send("secret", outbound("search", counts{Requests: 9, Errors: 9}), outbound("web", counts{Requests: 1}), outbound("vault", counts{Requests: 1}))
	for q, want := range map[trafficrpc.Query]trafficrpc.Hidden{
		{}:                  {"search": {Failing: true}, "web": {}},
		{Failing: true}:     {"search": {Failing: true}},
		{Service: "WEB"}:    {"web": {}},
		{Service: "secret"}: {},
	} {
		got, reader := trafficrpc.Hidden{}, seesAll
		reader.Sees = func(s telemetry.Service) bool { return s.Name == "search" || s.Name == "web" }
		reader.Hide = got.Recorder(q.Service, q.Failing, reader.Sees)
		if summary, err := p.store.snapshot(&q, p.now).Summarize(&q, reader); err != nil || len(summary.Pairs) > 0 || !maps.Equal(got, want) {
			t.Errorf("%+v: got %v and the pairs %v (%v), want %v", q, got, summary.Pairs, err, want)
		}
	}
}
