package traffic

import (
	"fmt"
	"testing"
	"time"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// testInstances returns healthy instances followed by critical ones.
func testInstances(healthy, critical int) *proxy.Instances {
	all := &proxy.Instances{}
	for i := range healthy + critical {
		n := wire.CheckServiceNode{Node: &wire.Node{Datacenter: "dc1", Address: "10.0.0.1"}, Service: &wire.NodeService{Port: 1000 + i}}
		if i >= healthy {
			n.Checks = wire.HealthChecks{{Status: "critical"}}
		}
		all.Nodes = append(all.Nodes, n)
	}
	return all
}

func testPool(healthy, critical int, checks proxy.PassiveHealthCheck) *Pool {
	return newPool(testInstances(healthy, critical).Nodes, "dc1", false, checks, func(address string) *Instance { return &Instance{Address: address} })
}

// failRepeatedly reports enough errors for an ejection, and returns how long the instance is ejected.
func failRepeatedly(p *Pool, i *Instance, now time.Time) time.Duration {
	for range defaultFailures {
		p.Report(i, true, now)
	}
	return max(time.Unix(0, i.ejectedUntil.Load()).Sub(now), 0)
}

func TestMaxEjectionPercent(t *testing.T) {
	for _, tt := range []struct {
		healthy, critical int
		percent           *uint32
		want              int
	}{
		{1, 0, nil, 0}, {9, 0, nil, 0}, {10, 0, nil, 1}, {2, 8, nil, 1}, {25, 0, nil, 2},
		{2, 0, new(uint32(50)), 1}, {2, 0, new(uint32(100)), 2}, {20, 0, new(uint32(0)), 0},
	} {
		p, ejected := testPool(tt.healthy, tt.critical, proxy.PassiveHealthCheck{MaxEjectionPercent: tt.percent}), 0
		for _, w := range p.all {
			if failRepeatedly(p, w.Instance, time.Unix(1e9, 0)) > 0 {
				ejected++
			}
		}
		if ejected != tt.want {
			t.Errorf("%d healthy and %d critical instances at %d%%: %d ejected, want %d", tt.healthy, tt.critical, p.ejected, ejected, tt.want)
		}
	}
}

func TestEjectionTimeGrows(t *testing.T) {
	p := testPool(1, 0, proxy.PassiveHealthCheck{MaxEjectionPercent: new(uint32(100)), BaseEjectionTime: new(100 * time.Second)})
	now, instance := time.Unix(1e9, 0), p.all[0].Instance
	var got []time.Duration
	for _, inService := range []time.Duration{0, 0, 0, 0, 2 * defaultInterval, time.Hour} {
		now = now.Add(inService)
		ejection := failRepeatedly(p, instance, now)
		if again := failRepeatedly(p, instance, now); again != ejection {
			t.Errorf("errors of requests in flight changed an ejection from %s to %s", ejection, again)
		}
		got, now = append(got, ejection), now.Add(ejection)
	}
	if want := "[1m40s 3m20s 5m0s 5m0s 3m20s 1m40s]"; fmt.Sprint(got) != want {
		t.Errorf("ejected for %s, want %s", got, want)
	}
}

// TestEjectionIsPerTarget covers two services behind the same mesh gateways.
func TestEjectionIsPerTarget(t *testing.T) {
	remote := func() *proxy.Target {
		return &proxy.Target{Instances: testInstances(1, 0), Gateways: testInstances(10, 0)}
	}
	u := &proxy.Upstream{
		ID: "api", Settings: &wire.Upstream{}, Targets: map[string]*proxy.Target{"a": remote(), "b": remote()},
		Chain: &proxy.Chain{DiscoveryChain: &wire.DiscoveryChain{Targets: map[string]*wire.DiscoveryTarget{"a": {}, "b": {}}}},
	}
	first, now := New(snapshot(u), nil), time.Unix(1e9, 0)
	failing := first.Upstreams["api"].targets["a"].Pool
	failRepeatedly(failing, failing.all[0].Instance, now)
	for id, want := range map[string]int{"a": 9, "b": 10} {
		if got := len(New(snapshot(u), first).Upstreams["api"].targets[id].Pool.candidates(Choice{Now: now})); got != want {
			t.Errorf("target %s uses %d gateways, want %d", id, got, want)
		}
	}
}

func TestGRPCFailures(t *testing.T) {
	var got []int
	for code := range 18 {
		if (Outcome{Status: 200, GRPCStatus: fmt.Sprint(code)}).Failed() {
			got = append(got, code)
		}
	}
	if want := "[2 4 12 13 14 15 17]"; fmt.Sprint(got) != want {
		t.Errorf("the codes %v count as failures, want %s", got, want)
	}
}

func TestResponseTimeout(t *testing.T) {
	for configured, want := range map[time.Duration]time.Duration{0: 15 * time.Second, -1: 15 * time.Second, time.Hour: time.Hour} {
		if got := (&Route{Timeout: configured}).ResponseTimeout(); got != want {
			t.Errorf("with a RequestTimeout of %s: %s, want %s", configured, got, want)
		}
	}
}
