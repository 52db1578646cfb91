package telemetry

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/actor-consul/consul/messages/telemetry"
	"github.com/actor-consul/consul/messages/trafficrpc"
)

// TestFailingPairs compares the store's selection with a filter over all pairs.
func TestFailingPairs(t *testing.T) {
	p, random, selected := newPipeline(storeBudget), rand.New(rand.NewPCG(1, 2)), 0
	rarely := func(n uint64) uint64 { return random.Uint64N(n) * (random.Uint64N(8) / 7) }
	for range 1500 {
		p.wait(time.Duration(1+random.IntN(8)) * time.Second)
		caller, callee := strconv.Itoa(random.IntN(3)), strconv.Itoa(3+random.IntN(3))
		p.send(caller, outbound(callee, counts{Requests: 20 + random.Uint64N(300), Errors: rarely(20)}))
		p.send(callee, inbound(caller, counts{Requests: 20 + random.Uint64N(300), Errors: rarely(20), Denied: rarely(2)}))
		window := []time.Duration{5 * time.Second, time.Minute, 17 * time.Minute}[random.IntN(3)]
		want := trafficrpc.OnlyFailing(p.summary(t, trafficrpc.Query{Window: window}).Pairs)
		got := p.summary(t, trafficrpc.Query{Window: window, Failing: true}).Pairs
		if selected += len(got); !slices.EqualFunc(got, want, func(a, b telemetry.Pair) bool { return reflect.DeepEqual(a, b) }) {
			t.Fatalf("window %v: got %+v, want %+v", window, got, want)
		}
	}
	if selected == 0 {
		t.Error("no pair was failing")
	}
}

func TestFailingCopiesOnlyRecentFaults(t *testing.T) {
	p := newPipeline(storeBudget)
	p.send("web", outbound("recovered", counts{Requests: 9, Errors: 9}))
	p.wait(5 * time.Minute)
	p.send("web", outbound("good", counts{Requests: 1000, Errors: 1}), outbound("bad", counts{Requests: 9, Errors: 9}))
	for _, tt := range []struct {
		window time.Duration
		want   int
	}{{time.Minute, 1}, {time.Hour, 2}} { // the second read must not reuse the first snapshot
		if got := len(p.store.snapshot(&trafficrpc.Query{Failing: true, Window: tt.window}, p.now).pairs); got != tt.want {
			t.Errorf("window %v: %d pairs were copied, want %d", tt.window, got, tt.want)
		}
	}
}
