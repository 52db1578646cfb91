package dataplane

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/actor-consul/consul/actors/connect/dataplane/traffic"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// planWithUpstreams returns a sidecar's plan with one target for each service.
func planWithUpstreams(services ...string) *activePlan {
	snap := &proxy.Snapshot{
		Datacenter: "dc1", Roots: &wire.IndexedCARoots{TrustDomain: "td.consul"}, Service: &wire.NodeService{Kind: wire.ServiceKindConnectProxy},
		Inbound: []*proxy.Inbound{{Service: "web", Intentions: &proxy.Intentions{}}},
	}
	for _, name := range services {
		snap.Upstreams = append(snap.Upstreams, &proxy.Upstream{
			ID: name, Settings: &wire.Upstream{DestinationName: name}, Targets: map[string]*proxy.Target{"t": {Instances: &proxy.Instances{}}},
			Chain: &proxy.Chain{DiscoveryChain: &wire.DiscoveryChain{
				StartNode: "r", Nodes: map[string]*wire.DiscoveryNode{"r": {Resolver: &wire.DiscoveryResolver{Target: "t"}}},
				Targets: map[string]*wire.DiscoveryTarget{"t": {ID: "t", Service: name, SNI: name + ".default.dc1.internal.td.consul"}},
			}},
		})
	}
	return &activePlan{Plan: traffic.New(snap, nil)}
}

func scrapeStats(s *stats) string {
	w := httptest.NewRecorder()
	s.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	return w.Body.String()
}

func TestLeftoversExpire(t *testing.T) {
	p, before, now := &sidecar{stats: newStats("web", "dc1")}, planWithUpstreams("kept", "removed", "streaming"), time.Now()
	for _, u := range before.Upstreams {
		p.targets.to(p, u.Targets()[0])
		for _, s := range []*statSet{p.stats.by(p.stats.http, u, "dc1"), p.stats.by(p.stats.tcp, u, "dc1"), p.stats.to(u.Targets()[0]), p.stats.ingress("removed")} {
			s.begin()(http.StatusOK)
		}
	}
	endStream := p.stats.by(p.stats.http, before.Upstreams["streaming"], "dc1").begin()
	p.active.Publish(planWithUpstreams("kept"))
	check := func(after time.Duration, want string) {
		t.Helper()
		if now = now.Add(after); p.sweep(now) != (want != "kept") {
			t.Errorf("with %q, the sweep is wrong about remaining leftovers", want)
		}
		for name := range before.Upstreams {
			if has := strings.Contains(scrapeStats(p.stats), name); has != strings.Contains(want, name) {
				t.Errorf("metrics for %s: %t, want only %s", name, has, want)
			}
		}
	}
	check(0, "kept removed streaming")
	check(leftoverRetention/2, "kept removed streaming")
	check(leftoverRetention/2, "kept streaming")
	endStream(http.StatusOK)
	check(leftoverRetention/2, "kept streaming")
	check(leftoverRetention/2, "kept")
	for name, u := range before.Upstreams {
		if _, has := p.targets.byKey.Load(u.Targets()[0].Key); has != (name == "kept") {
			t.Errorf("connection pool for %s: %t", name, has)
		}
	}
	p.stats.to(before.Upstreams["removed"].Targets()[0])
	check(0, "kept removed")
}

func TestLabelsOfPeersAndDottedNames(t *testing.T) {
	s, u := newStats("web", "dc1"), planWithUpstreams("my.dot").Upstreams["my.dot"]
	s.to(u.Targets()[0])
	s.by(s.http, u, "dc1")
	s.by(s.http, &traffic.Upstream{Settings: &wire.Upstream{DestinationName: "my.dot", DestinationPeer: "two"}}, "dc1")
	for _, want := range []string{
		`consul_destination_service="my.dot",consul_destination_service_subset=""`,
		`consul_upstream_partition="default",consul_upstream_service="my.dot"`, `consul_upstream_peer="two",consul_upstream_service="my.dot"`,
	} {
		if !strings.Contains(scrapeStats(s), want) {
			t.Errorf("the metrics lack %s", want)
		}
	}
}
