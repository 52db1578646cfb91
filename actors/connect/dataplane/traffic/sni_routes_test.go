package traffic

import (
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

func TestSNIRoutes(t *testing.T) {
	failing := func(datacenter string) *proxy.Instances {
		return &proxy.Instances{Nodes: wire.CheckServiceNodes{{
			Node: &wire.Node{Address: "10.0.0.1", Datacenter: datacenter}, Service: &wire.NodeService{Port: 1}, Checks: wire.HealthChecks{{Status: "critical"}},
		}}}
	}
	all := New(&proxy.Snapshot{
		Datacenter: "dc1", Roots: &wire.IndexedCARoots{TrustDomain: "td"}, Service: &wire.NodeService{Kind: wire.ServiceKindMeshGateway, Port: 8443},
		Mesher: &proxy.MeshGateway{
			Services:    []*proxy.MeshService{{Name: "Web", Backend: proxy.Backend{Instances: failing("dc1")}}},
			Datacenters: []*proxy.MeshDatacenter{{Name: "dc2", Gateways: failing("dc2")}},
		},
	}, nil).Listeners[meshListenerName].SNIRoutes
	for name, want := range map[string]string{
		"web.default.DC1.internal.td": "Web.default.dc1.internal.td", "v1.db.default.dc2.internal.td": "dc2.internal.td",
		"db.default.dc1.internal.td": "", "db.default.dc3.internal.td": "", "a.server.dc2.consul": "", "": "",
	} {
		if got := all.For(name); (got == nil) != (want == "") || got != nil && got.Target.SNI != want {
			t.Errorf("%q leads to %+v, want %q", name, got, want)
		}
	}
	if !all.For("web.default.dc1.internal.td").Target.Pool.Empty() || all.For("dc2.internal.td").Target.Pool.Empty() {
		t.Error("an unhealthy instance must get no connection, and the unhealthy gateways of another datacenter must")
	}
}

func TestExportAdmits(t *testing.T) {
	e := &Export{peers: []*proxy.Peer{{Name: "p", TrustDomain: "far"}}}
	if !e.Admits(&url.URL{Host: "far"}) || e.Admits(&url.URL{Host: "another"}) || e.Admits(nil) {
		t.Error("only the peers to which a service is exported may call it")
	}
}

// As in Envoy, the first export keeps a contested server name.
func TestExportedServerNamesIgnoreCase(t *testing.T) {
	for _, protocol := range []string{"tcp", "http"} {
		snap := snapshot()
		snap.Service.Kind, snap.Inbound, snap.Mesher = wire.ServiceKindMeshGateway, nil, &proxy.MeshGateway{}
		for _, name := range []string{"DB", "db"} {
			chain := &proxy.Chain{DiscoveryChain: &wire.DiscoveryChain{Protocol: protocol}}
			snap.Upstreams = append(snap.Upstreams, &proxy.Upstream{ID: name, Settings: &wire.Upstream{}, Chain: chain})
			snap.Mesher.Exports = append(snap.Mesher.Exports, &proxy.Export{Upstream: name, Names: []string{name + ".external"}})
		}
		p := New(snap, nil)
		gl := p.Listeners[meshListenerName]
		if protocol == "tcp" && gl.SNIRoutes.For("db.external").Export != p.Upstreams["DB"] {
			t.Error("the second TCP export has taken the name")
		}
		if gl.Match("other.external") != nil {
			t.Errorf("%s: the export without a name matches every name", protocol)
		}
		if problems := fmt.Sprint(p.Problems); !strings.Contains(problems, "the server name db.external") {
			t.Errorf("%s: the problems are %s", protocol, problems)
		}
	}
}
