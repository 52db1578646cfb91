package mesh

import (
	"strings"
	"testing"

	"github.com/actor-consul/consul/messages/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

func TestNamedPortTargets(t *testing.T) {
	sidecars := &proxy.Instances{}
	for _, other := range []wire.ServicePorts{{{Name: "metrics", Port: 2}, {Name: "new", Port: 3}}, {{Name: "metrics", Port: 4}}} {
		ports := append(wire.ServicePorts{{Name: "sql", Port: 1, Default: true}}, other...)
		sidecars.Nodes = append(sidecars.Nodes, wire.CheckServiceNode{Service: &wire.NodeService{Proxy: wire.ConnectProxyConfig{LocalServicePorts: ports}}})
	}
	for _, c := range []struct {
		port, datacenter, id string
		instances            int
		problem              string
	}{
		{"metrics", "", "db?port=metrics", 2, ""},
		{"new", "", "db?port=new", 1, ""},
		{"typo", "", "db?port=typo", 0, `no sidecar of "db" has a port named "typo", so connections fail; its named ports are ["metrics" "new" "sql"]`},
		{"metrics", "dc2", "db?dc=dc2&port=metrics", 2, ""},
		{"new", "dc2", "db?dc=dc2&port=new", 0, `only 1 of the 2 sidecars of "db" have a port named "new"`},
	} {
		res := resultsOf(map[dependency]any{
			chainOf{service: "db", in: "dc1", gateway: "local"}: chainWith(), chainOf{service: "db", in: "dc2", gateway: "local"}: chainWith(),
			instancesOf{service: "db", datacenter: "dc1"}: sidecars, instancesOf{service: "db", datacenter: "dc2"}: sidecars, gatewaysOf{"dc1"}: noInstances,
		})
		snap := sidecarWith(wire.Upstream{DestinationName: "db", DestinationPort: c.port, Datacenter: c.datacenter, LocalBindPort: 1, MeshGateway: wire.MeshGatewayConfig{Mode: "local"}})
		snap.Roots = &wire.IndexedCARoots{TrustDomain: "x.consul"}
		u := res.registeredUpstreams(snap)[0]
		target := u.Targets[c.id]
		if u.ID != c.id || len(target.Instances.Nodes) != c.instances || (target.Gateways != nil) != (c.datacenter != "") {
			t.Errorf("%s: the upstream %s has the target %+v", c.id, u.ID, target)
		}
		if !strings.HasPrefix(u.Port.Problem, c.problem) || (u.Port.Problem == "") != (c.problem == "") {
			t.Errorf("%s: the problem is %q, want %q", c.id, u.Port.Problem, c.problem)
		}
	}
}
