package traffic

import (
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/telemetry"
	"github.com/actor-consul/consul/messages/wire"
)

// TestWeightsInterleave checks that every instance stays close to its share at all times, with a new plan for each request.
func TestWeightsInterleave(t *testing.T) {
	for _, weights := range [][]int{{100, 100}, {7, 7, 7}, {20, 80}, {99, 100}, {100, 1, 100}, {10, 20, 30, 40}, {1, 1, 1, 1, 1, 1, 1, 1, 100}} {
		all, cycle := &proxy.Instances{}, 0
		for i, w := range weights {
			all.Nodes = append(all.Nodes, wire.CheckServiceNode{Node: &wire.Node{Address: "h"}, Service: &wire.NodeService{Port: i + 1, Weights: &wire.Weights{Passing: w}}})
			cycle += w
		}
		snap := snapshot(&proxy.Upstream{ID: "db", Settings: &wire.Upstream{}, Targets: map[string]*proxy.Target{"": {Instances: all}}})
		var plan *Plan
		count := map[string]float64{}
		for sent := 1; sent <= 2*cycle; sent++ {
			plan = New(snap, plan)
			target := plan.Upstreams["db"].Targets()[0]
			count[target.Pool.Pick(Choice{Turn: target.Turn(), Now: time.Unix(1e9, 0)}).Address]++
			for i, w := range weights {
				if off := math.Abs(count[fmt.Sprint("h:", i+1)] - float64(sent*w)/float64(cycle)); off >= 2 || sent%cycle == 0 && off != 0 {
					t.Fatalf("weights %v: after %d requests, the instances have %v", weights, sent, count)
				}
			}
		}
	}
}

// TestGRPCErrorsAgree checks that balancing and ejection count the same statuses as the traffic figures.
func TestGRPCErrorsAgree(t *testing.T) {
	for code := range 17 {
		if got := (Outcome{Status: 200, GRPCStatus: fmt.Sprint(code)}).Failed(); got != telemetry.IsGRPCError(code) {
			t.Errorf("status %d: Failed returns %t, unlike the figures", code, got)
		}
	}
}

// TestStreamLatency checks that a stream's slow start counts immediately, and not again when the stream ends much later.
func TestStreamLatency(t *testing.T) {
	i, start, ok := &Instance{}, time.Unix(1e9, 0), Outcome{Status: 200}
	i.ObserveStart(time.Second, ok, start)
	i.ObserveStart(time.Millisecond, ok, start)
	if latency, _ := i.averages(start); latency != 1 {
		t.Errorf("during the streams, the latency is %g s, want 1", latency)
	}
	end := start.Add(time.Hour)
	i.ObserveEnd(time.Second, ok, start, end)
	if latency, _ := i.averages(end); latency > 0.001 {
		t.Errorf("an hour later, the latency is %g s", latency)
	}
}
