package traffic

import (
	"testing"
	"time"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

func TestLastResort(t *testing.T) {
	for healthy, want := range []string{"lost", "standby"} {
		u := New(snapshot(&proxy.Upstream{
			ID: "api", Settings: &wire.Upstream{},
			Targets: map[string]*proxy.Target{"lost": {Instances: testInstances(1, 0), LastResort: true}, "standby": {Instances: testInstances(healthy, 1)}},
			Chain:   &proxy.Chain{DiscoveryChain: &wire.DiscoveryChain{Targets: map[string]*wire.DiscoveryTarget{"lost": {}, "standby": {}}}},
		}), nil).Upstreams["api"]
		if u.Target(Route{Target: "lost", Failover: []string{"standby"}}, time.Unix(1e9, 0)) != u.targets[want] {
			t.Errorf("with %d healthy standby instances, the target is not %s", healthy, want)
		}
	}
}
