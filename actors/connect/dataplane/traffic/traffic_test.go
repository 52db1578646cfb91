package traffic

import (
	"net/http"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/match"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

func snapshot(upstreams ...*proxy.Upstream) *proxy.Snapshot {
	return &proxy.Snapshot{
		Datacenter: "dc1", Service: &wire.NodeService{}, Roots: &wire.IndexedCARoots{TrustDomain: "x.consul"},
		Inbound: []*proxy.Inbound{{Service: "api", Intentions: &proxy.Intentions{}}}, Upstreams: upstreams,
	}
}

// TestPathRules tries to evade path rules.
func TestPathRules(t *testing.T) {
	snap := snapshot()
	snap.Inbound[0].Intentions.List = []*wire.Intention{{SourceName: "web", DestinationName: "api", Permissions: []*api.IntentionPermission{
		{Action: api.IntentionActionDeny, HTTP: &api.IntentionHTTPPermission{PathPrefix: "/secret"}}, {Action: api.IntentionActionAllow, HTTP: &api.IntentionHTTPPermission{PathPrefix: "/"}},
	}}}
	in := New(snap, nil).In
	for path, want := range map[string]bool{
		"/": true, "/a/b": true, "/a%20b": true, "/a;x": true,
		"/secret": false, "/secret/x": false, "//secret": false, "/./secret": false, "/a/../secret": false, "/a//../../secret/": false,
		"/%2573ecret": false, "/a/%2e%2e/secret": false, `/a\..\secret`: false, "/;x/secret": false, "/a/..;/secret": false,
	} {
		r, err := http.NewRequest(http.MethodGet, "http://h", nil)
		if err != nil {
			t.Fatal(err)
		}
		normalized, _, err := match.Normalization{}.Path(path)
		if err != nil {
			t.Fatal(err)
		}
		if got := in.MaySend(wire.IntentionSource{Name: "web"}, &Request{Method: "GET", Path: normalized, Header: r.Header}, nil); got != want {
			t.Errorf("GET %s: allowed %t, want %t", path, got, want)
		}
	}
}

func TestRoute(t *testing.T) {
	entry := func(match *api.ServiceRouteHTTPMatch, to *api.ServiceRouteDestination, next string) *wire.DiscoveryRoute {
		return &wire.DiscoveryRoute{Definition: &api.ServiceRoute{Match: &api.ServiceRouteMatch{HTTP: match}, Destination: to}, NextNode: next}
	}
	u := &proxy.Upstream{ID: "api", Settings: &wire.Upstream{}, Chain: &proxy.Chain{DiscoveryChain: &wire.DiscoveryChain{
		Protocol: "http", StartNode: "router", Nodes: map[string]*wire.DiscoveryNode{
			"router": {Routes: []*wire.DiscoveryRoute{
				entry(&api.ServiceRouteHTTPMatch{PathPrefix: "/v2/", Methods: []string{"GET"}}, &api.ServiceRouteDestination{PrefixRewrite: "/", RequestTimeout: time.Second}, "two"),
				entry(&api.ServiceRouteHTTPMatch{PathRegex: "/[0-9]+", Header: []api.ServiceRouteHTTPMatchHeader{{Name: "x-test", Present: true, Invert: true}}}, &api.ServiceRouteDestination{PrefixRewrite: "/n"}, "two"),
				entry(&api.ServiceRouteHTTPMatch{PathPrefix: "/"}, &api.ServiceRouteDestination{}, "split"),
			}},
			"split": {Splits: []*wire.DiscoverySplit{{Weight: 99.5, NextNode: "one"}, {Weight: 0.5, NextNode: "two"}}},
			"one":   {Resolver: &wire.DiscoveryResolver{Target: "1", RequestTimeout: time.Minute}},
			"two":   {Resolver: &wire.DiscoveryResolver{Target: "2", RequestTimeout: time.Minute}},
		},
	}}}
	up := New(snapshot(u), nil).Upstreams["api"]
	for _, tt := range []struct {
		request Request
		header  string
		chance  int
		target  string
		path    string
		timeout time.Duration
	}{
		{Request{Method: "GET", Path: "/v2/a"}, "", 0, "2", "/a", time.Second},
		{Request{Method: "POST", Path: "/v2/a"}, "", 9949, "1", "/v2/a", time.Minute},
		{Request{Method: "GET", Path: "/"}, "", 9950, "2", "/", time.Minute},
		{Request{Method: "GET", Path: "/12"}, "", 0, "2", "/n", time.Minute},
		{Request{Method: "GET", Path: "/12"}, "x-test", 0, "1", "/12", time.Minute},
	} {
		h := http.Header{}
		if tt.header != "" {
			h.Set(tt.header, "1")
		}
		tt.request.Header = h
		route, ok := up.Route(&tt.request, func(int) int { return tt.chance })
		if !ok || route.Target != tt.target || route.Path(tt.request.Path) != tt.path || route.Timeout != tt.timeout {
			t.Errorf("%s %s: to %s as %s within %s, %t; want %s, %s, %s", tt.request.Method, tt.request.Path, route.Target, route.Path(tt.request.Path), route.Timeout, ok, tt.target, tt.path, tt.timeout)
		}
	}
}

func TestRetry(t *testing.T) {
	route := func(d api.ServiceRouteDestination) *Route {
		return &Route{Definition: &api.ServiceRoute{Destination: &d}}
	}
	for name, tt := range map[string]struct {
		way     *Route
		outcome Outcome
		want    bool
		times   int
	}{
		"no route":        {&Route{}, Outcome{NotSent: true}, false, 0},
		"no policy":       {route(api.ServiceRouteDestination{}), Outcome{Status: 503}, false, 0},
		"server error":    {route(api.ServiceRouteDestination{RetryOn: []string{"5xx"}}), Outcome{Status: 500}, true, 1},
		"another status":  {route(api.ServiceRouteDestination{RetryOnStatusCodes: []uint32{429}, NumRetries: 3}), Outcome{Status: 500}, false, 3},
		"that status":     {route(api.ServiceRouteDestination{RetryOnStatusCodes: []uint32{429}, NumRetries: 3}), Outcome{Status: 429}, true, 3},
		"too many":        {route(api.ServiceRouteDestination{RetryOn: []string{"5xx"}}), Outcome{Status: 503, Overloaded: true}, false, 1},
		"connect failure": {route(api.ServiceRouteDestination{RetryOnConnectFailure: true}), Outcome{NotSent: true}, true, 1},
		"grpc":            {route(api.ServiceRouteDestination{RetryOn: []string{"unavailable"}}), Outcome{Status: 200, GRPCStatus: "14"}, true, 1},
	} {
		if got := tt.way.MayRetry(tt.outcome); got != tt.want || tt.way.Retries() != tt.times {
			t.Errorf("%s: %t, %d times; want %t, %d", name, got, tt.way.Retries(), tt.want, tt.times)
		}
	}
}

func TestPick(t *testing.T) {
	known := map[string]*Instance{}
	find := func(address string) *Instance {
		if known[address] == nil {
			known[address] = &Instance{Address: address}
		}
		return known[address]
	}
	nodes := func(weights ...int) (all wire.CheckServiceNodes) {
		for i, w := range weights {
			all = append(all, wire.CheckServiceNode{Node: &wire.Node{Datacenter: "dc1", Address: "10.0.0.1"}, Service: &wire.NodeService{Port: i + 1, Weights: &wire.Weights{Passing: w}}})
		}
		return all
	}
	p := newPool(nodes(1, 3, 0), "dc1", false, proxy.PassiveHealthCheck{MaxEjectionPercent: new(uint32(50))}, find)
	count := map[string]int{}
	for turn := range uint64(400) {
		count[p.Pick(Choice{Turn: turn}).Address]++
	}
	if count["10.0.0.1:1"] != 100 || count["10.0.0.1:2"] != 300 || len(count) != 2 {
		t.Errorf("in turn: %v, want 100 and 300", count)
	}

	now := time.Unix(1e9, 0)
	bad := find("10.0.0.1:1")
	for range defaultFailures {
		p.Report(bad, true, now)
	}
	for turn := range uint64(4) {
		if got := p.Pick(Choice{Turn: turn, Now: now.Add(time.Second)}); got == bad {
			t.Error("an instance gets connections right after many errors")
		}
	}
	if got := p.Pick(Choice{Now: now.Add(time.Minute)}); got != bad {
		t.Errorf("a minute later: %v, want the instance again", got)
	}

	ring := &api.LoadBalancer{Policy: "ring_hash"}
	large, small := newPool(nodes(1, 1, 1, 1), "dc1", false, proxy.PassiveHealthCheck{}, find), newPool(nodes(1, 1, 1), "dc1", false, proxy.PassiveHealthCheck{}, find)
	moved := 0
	for hash := range uint64(1000) {
		choice := Choice{Balancer: ring, Hash: hash + 1, Now: now.Add(time.Hour)}
		before, after := large.Pick(choice), small.Pick(choice)
		if before != after {
			moved++
			if before.Address != "10.0.0.1:4" {
				t.Fatalf("hash %d moved from %s to %s, though its instance is still there", hash, before.Address, after.Address)
			}
		}
	}
	if moved < 200 || moved > 300 {
		t.Errorf("%d of 1000 hashes belonged to one of four instances, want about 250", moved)
	}
}

// TestTargets covers round robin over two targets, the return of an ejected instance, and failover.
func TestTargets(t *testing.T) {
	instances := func(ports ...int) *proxy.Target {
		all := &proxy.Instances{}
		for _, p := range ports {
			all.Nodes = append(all.Nodes, wire.CheckServiceNode{Node: &wire.Node{Datacenter: "dc1", Address: "10.0.0.1"}, Service: &wire.NodeService{Port: p}})
		}
		return &proxy.Target{Instances: all}
	}
	none := uint32(0)
	u := &proxy.Upstream{
		ID: "api", Settings: &wire.Upstream{}, Targets: map[string]*proxy.Target{"a": instances(1, 2), "b": instances(3, 4)},
		Chain: &proxy.Chain{DiscoveryChain: &wire.DiscoveryChain{Targets: map[string]*wire.DiscoveryTarget{"a": {}, "b": {}}}},
	}
	first := New(snapshot(u), nil)
	plan := New(snapshot(u), first) // state survives a change
	now := time.Unix(1e9, 0)
	seen := map[string]int{}
	for range 4 {
		for _, id := range []string{"a", "b"} {
			target := plan.Upstreams["api"].Target(Route{Target: id}, now)
			seen[target.Pool.Pick(Choice{Turn: target.Turn()}).Address]++
		}
	}
	if len(seen) != 4 {
		t.Errorf("requests to two targets by turns reach %v, want all four instances", seen)
	}

	route, up := Route{Target: "a", Failover: []string{"b"}}, plan.Upstreams["api"]
	up.targets["a"].Pool.ejected = 100
	fail := func() {
		for _, i := range up.targets["a"].Pool.all {
			for range defaultFailures {
				up.targets["a"].Pool.Report(i.Instance, true, now)
			}
		}
	}
	up.targets["a"].Pool.checks.EnforcingConsecutive5xx = &none
	if fail(); up.Target(route, now) != up.targets["a"] {
		t.Error("an instance is ejected though the chance for it is 0")
	}
	up.targets["a"].Pool.checks.EnforcingConsecutive5xx = nil
	if fail(); up.Target(route, now) != up.targets["b"] {
		t.Error("requests go to a target that only gives errors")
	}
	if up.Target(route, now.Add(time.Hour)) != up.targets["a"] {
		t.Error("requests do not go back to the first target")
	}
}
