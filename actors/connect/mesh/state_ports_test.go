package mesh

import (
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/discoverychain"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

func TestNamedPortTargets(t *testing.T) {
	sidecars := &proxy.Instances{}
	for _, other := range []wire.ServicePorts{{{Name: "metrics", Port: 2}, {Name: "new", Port: 3}}, {{Name: "metrics", Port: 4}}} {
		ports := append(wire.ServicePorts{{Name: "sql", Port: 1, Default: true}}, other...)
		sidecars.Nodes = append(sidecars.Nodes, wire.CheckServiceNode{Node: &wire.Node{}, Service: &wire.NodeService{Proxy: wire.ConnectProxyConfig{LocalServicePorts: ports}}})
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

// withDefaults returns sidecars with the ports http and metrics, one for each default port. "-" has no named ports.
func withDefaults(defaults string) *proxy.Instances {
	all := &proxy.Instances{}
	for name := range strings.FieldsSeq(defaults) {
		s := &wire.NodeService{}
		if name != "-" {
			s.Proxy.LocalServicePorts = wire.ServicePorts{{Name: "http", Port: 1, Default: name == "http"}, {Name: "metrics", Port: 2, Default: name == "metrics"}}
		}
		all.Nodes = append(all.Nodes, wire.CheckServiceNode{Service: s})
	}
	return all
}

// portUpstream returns db's compiled chain, and the upstream for one of its ports after its sidecars have gone through a history.
func portUpstream(t *testing.T, port, standby string, history ...string) (chain *proxy.Chain, u *proxy.Upstream) {
	t.Helper()
	entries := map[string]wire.ConfigEntry{"service-resolver/db": &api.ServiceResolverConfigEntry{
		Name: "db", ConnectTimeout: time.Second, RequestTimeout: time.Minute, LoadBalancer: &api.LoadBalancer{Policy: "maglev"},
		DefaultSubset: "v1", Subsets: map[string]api.ServiceResolverSubset{"v1": {OnlyPassing: true}},
		Failover: map[string]api.ServiceResolverFailover{"*": {Service: "standby"}},
	}}
	compiled, err := discoverychain.Compile(func(kind, name string) wire.ConfigEntry { return entries[kind+"/"+name] }, discoverychain.Request{Service: "db", Datacenter: "dc1"})
	if err != nil {
		t.Fatal(err)
	}
	chain = proxy.NewChain(compiled)
	res := resultsOf(map[dependency]any{chainOf{service: "db", in: "dc1"}: chain, instancesOf{service: "standby", datacenter: "dc1"}: withDefaults(standby)})
	snap := sidecarWith(wire.Upstream{DestinationName: "db", DestinationPort: port, LocalBindPort: 1})
	snap.Roots = &wire.IndexedCARoots{}
	for _, own := range history {
		res.results[instancesOf{service: "db", datacenter: "dc1"}] = watchResult{value: withDefaults(own)}
		res.previous, res.cache = res.cache, map[any]any{}
		u = res.registeredUpstreams(snap)[0]
	}
	return chain, u
}

func TestPortsKeepTheirChainWhateverIsRegistered(t *testing.T) {
	states := []string{"http", "http -", "-", ""}
	for _, standby := range states {
		for _, before := range states {
			for _, now := range states {
				known := strings.Contains(standby+before+now, "http")
				if chain, u := portUpstream(t, "http", standby, before, now, now); (u.Chain == chain) != known || !known && u.Port.Problem == "" {
					t.Errorf("sidecars %q, then %q, standby %q: the default port has the upstream %+v", before, now, standby, u)
				}
				_, u := portUpstream(t, "metrics", standby, before, now)
				node, to := u.Chain.Nodes[u.Chain.StartNode], u.Chain.Targets[u.ID]
				want := wire.DiscoveryResolver{Target: u.ID, ConnectTimeout: time.Second, RequestTimeout: time.Minute}
				if *node.Resolver != want || node.LoadBalancer == nil || u.Chain.Default || to.ServiceSubset != "" || len(u.Targets) != 1 {
					t.Errorf("sidecars %q, then %q, standby %q: the other port has the resolver %+v", before, now, standby, node.Resolver)
				}
			}
		}
	}
}

func TestDefaultPortChangesDuringRollout(t *testing.T) {
	chain, u := portUpstream(t, "http", "-", "http metrics")
	if u.Chain.StartNode != chain.StartNode || len(u.Targets) != 2 || u.Chain.CustomizationHash != "port~http" {
		t.Fatalf("the chain is %+v", u.Chain.DiscoveryChain)
	}
	for id, to := range chain.Targets {
		if want := map[string]int{"db": 2, "standby": 1}[to.Service]; len(u.Targets[id].Instances.Nodes) != want || u.SelectsPort(id) != (to.Service == "db") {
			t.Errorf("%s has the sidecars %+v", id, u.Targets[id].Instances.Nodes)
		}
	}
}

func TestImplicitPortKeepsItsSettings(t *testing.T) {
	for listener, id := range map[int]string{0: "db?port=metrics", 9000: "db?port=metrics&transparent"} {
		sidecars := withDefaults("http")
		res := resultsOf(map[dependency]any{chainOf{service: "db", in: "dc1"}: chainWith(), instancesOf{service: "db", datacenter: "dc1"}: sidecars})
		snap := sidecarWith(wire.Upstream{DestinationName: "db", DestinationPort: "metrics", LocalBindPort: listener, Config: map[string]any{"own": true}})
		snap.Roots = &wire.IndexedCARoots{}
		all := res.implicitPorts(snap, &wire.Upstream{DestinationName: "db"}, sidecars)
		if len(all) != 1 || all[0].ID != id || all[0].Settings.Config["own"] == nil || hasListener(all[0].Settings) {
			t.Errorf("the upstreams are %s, want %s with the registered settings and no listener", idsOf(all), id)
		}
	}
}

func TestPortIsPendingWhileSidecarsAreUnknown(t *testing.T) {
	res := resultsOf(map[dependency]any{chainOf{service: "db", in: "dc2"}: chainWith()})
	snap := sidecarWith(wire.Upstream{DestinationName: "db", DestinationPort: "http", Datacenter: "dc2", LocalBindPort: 1})
	snap.Roots = &wire.IndexedCARoots{}
	if all := res.registeredUpstreams(snap); len(all) != 0 || idsOf(snap.Pending) != "db?dc=dc2&port=http" {
		t.Errorf("the upstreams are %q, and %q are pending", idsOf(all), idsOf(snap.Pending))
	}
}
