package traffic

import (
	"net/netip"
	"testing"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/telemetry"
	"github.com/actor-consul/consul/messages/wire"
)

func TestCalleeOfPreparedQuery(t *testing.T) {
	var plan *Plan
	found := wire.CheckServiceNodes{{Node: &wire.Node{Datacenter: "dc2"}, Service: &wire.NodeService{Proxy: wire.ConnectProxyConfig{DestinationServiceName: "db"}}}}
	db := telemetry.Service{Name: "db", Datacenter: "dc2"}
	for i, step := range []struct {
		nodes wire.CheckServiceNodes
		want  telemetry.Service
	}{{nil, telemetry.Service{}}, {found, db}, {nil, db}} {
		plan = New(snapshot(&proxy.Upstream{
			ID: "q", Settings: &wire.Upstream{DestinationType: "prepared_query", DestinationName: "nearest"},
			Targets: map[string]*proxy.Target{"": {Instances: &proxy.Instances{Nodes: step.nodes}}},
		}), plan)
		if u := plan.Upstreams["q"]; u.Callee.Name != "" || u.Targets()[0].Callee.Service != step.want {
			t.Errorf("step %d: the upstream is %+v, and its target %+v", i, u.Callee, u.Targets()[0].Callee)
		}
	}
}

func TestCalleeInTransparentMode(t *testing.T) {
	direct := wire.CheckServiceNode{Node: &wire.Node{Datacenter: "dc1"}, Service: &wire.NodeService{Address: "10.0.0.5"}}
	direct.Service.Proxy.TransparentProxy.DialedDirectly = true
	snap := snapshot(&proxy.Upstream{
		ID: "db", Implicit: true, Settings: &wire.Upstream{}, Targets: map[string]*proxy.Target{"t": {Instances: &proxy.Instances{Nodes: wire.CheckServiceNodes{direct}}}},
		Chain: &proxy.Chain{DiscoveryChain: &wire.DiscoveryChain{AutoVirtualIPs: []string{"240.0.0.1"}, Targets: map[string]*wire.DiscoveryTarget{"t": {Service: "db", Datacenter: "dc1"}}}},
	})
	snap.Service.Proxy.Mode = "transparent"
	r := New(snap, nil).Redirects
	for _, target := range []*Target{r.Find(netip.MustParseAddrPort("240.0.0.1:1")).To.Targets()[0], r.Find(netip.MustParseAddrPort("10.0.0.5:1")).Direct} {
		if target.Callee != (Callee{Service: telemetry.Service{Name: "db"}}) {
			t.Errorf("%s is counted as %+v", target.SNI, target.Callee)
		}
	}
}
