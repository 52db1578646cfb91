package envoy

import (
	"maps"
	"slices"
	"strings"
	"testing"

	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	tcpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/tcp_proxy/v3"
	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// implicitTo returns an upstream that a transparent proxy has inferred from intentions.
func implicitTo(service string, addresses ...string) *proxy.Upstream {
	u := upstreamTo(service, 0)
	u.Implicit, u.Chain.AutoVirtualIPs = true, addresses
	return u
}

func destinationTo(service, protocol string, port int, addresses ...string) *proxy.Upstream {
	return &proxy.Upstream{
		ID: service, Settings: &wire.Upstream{DestinationName: service}, Implicit: true,
		Destination: &proxy.Destination{Protocol: protocol, DestinationConfig: &api.DestinationConfig{Port: port, Addresses: addresses}},
		Targets:     map[string]*proxy.Target{"": {}},
	}
}

func transparentOf(upstreams ...*proxy.Upstream) *proxy.Snapshot {
	snap := sidecarOf(upstreams...)
	snap.Service.Proxy.Mode = "transparent"
	return snap
}

// redirects returns where the outbound listener of a transparent proxy sends connections, one line for each filter chain.
func redirects(t *testing.T, snap *proxy.Snapshot) []string {
	t.Helper()
	built, err := new(Builder).Build(snap)
	if err != nil && !strings.Contains(err.Error(), `"b" is ignored: it belongs to the service "a"`) {
		t.Fatal(err)
	}
	r := built.Of[Listener]["outbound_listener:127.0.0.1:15001"]
	if r == nil {
		return nil
	}
	l := new(listenerv3.Listener)
	if err := r.Body.UnmarshalTo(l); err != nil {
		t.Fatal(err)
	}
	var lines []string
	for _, chain := range append(l.GetFilterChains(), l.GetDefaultFilterChain()) {
		if chain == nil {
			continue
		}
		if len(chain.GetFilters()) == 0 {
			lines = append(lines, text(t, chain.GetFilterChainMatch())+" closed")
			continue
		}
		to, filter := "routes", chain.GetFilters()[0].GetTypedConfig()
		if tcp := new(tcpv3.TcpProxy); filter.MessageIs(tcp) {
			if err := filter.UnmarshalTo(tcp); err != nil {
				t.Fatal(err)
			}
			to = strings.TrimSuffix(tcp.GetCluster(), ".default.dc1.internal.td")
		}
		match := "else"
		if chain.GetFilterChainMatch() != nil {
			match = text(t, chain.GetFilterChainMatch())
		}
		lines = append(lines, match+" "+to)
	}
	return lines
}

func TestTransparentProxy(t *testing.T) {
	tagged := implicitTo("db", "240.0.0.2")
	node := instanceOf("db", "dc1", "10.0.0.2", 1, "passing")
	node.Service.TaggedAddresses = map[string]wire.ServiceAddress{"virtual": {Address: "10.96.0.1"}, "consul-virtual": {Address: "240.0.0.2"}, "lan": {Address: "10.0.0.9"}}
	tagged.Addressed = instancesOf(node)

	direct := implicitTo("db", "240.0.0.2")
	direct.Chain.Targets["db.default.default.dc1"].TransparentProxy.DialedDirectly = true
	later := implicitTo("new", "240.0.0.3")
	successor := instanceOf("new", "dc1", "10.0.0.2", 1, "passing") // has taken over the address of a db instance
	successor.Service.ModifyIndex, successor.Service.Proxy.TransparentProxy.DialedDirectly = 7, true
	later.Targets["new.default.default.dc1"].Instances = instancesOf(successor)

	pending := transparentOf(implicitTo("owner", "10.96.0.1"))
	pending.Pending = []*proxy.Upstream{{ID: "db", Settings: tagged.Settings, Addressed: tagged.Addressed}}

	only := transparentOf()
	only.Mesh = &api.MeshConfigEntry{TransparentProxy: api.TransparentProxyMeshConfig{MeshDestinationsOnly: true}}
	const passOn = "else original-destination"
	tests := []struct {
		name string
		of   *proxy.Snapshot
		want []string
	}{
		{"nothing to send", only, nil},
		{
			"a service without a chain, which also claims an address that has an owner", pending,
			[]string{`{"prefixRanges":[{"addressPrefix":"10.96.0.1","prefixLen":32}]} owner`, `{"prefixRanges":[{"addressPrefix":"240.0.0.2","prefixLen":32}]} closed`, passOn},
		},
		{"only what is not in the mesh", transparentOf(), []string{passOn}},
		{"each address of a service", transparentOf(tagged), []string{`{"prefixRanges":[{"addressPrefix":"10.96.0.1","prefixLen":32},{"addressPrefix":"240.0.0.2","prefixLen":32}]} db`, passOn}},
		{
			"an address of two services", transparentOf(implicitTo("a", "240.0.0.2", "fd00::1"), implicitTo("b", "240.0.0.2")),
			[]string{`{"prefixRanges":[{"addressPrefix":"240.0.0.2","prefixLen":32},{"addressPrefix":"fd00::1","prefixLen":128}]} a`, passOn},
		},
		{
			"instances that are reached directly", transparentOf(direct, later),
			[]string{
				`{"prefixRanges":[{"addressPrefix":"10.0.0.2","prefixLen":32}]} passthrough~new`,
				`{"prefixRanges":[{"addressPrefix":"240.0.0.2","prefixLen":32}]} db`, `{"prefixRanges":[{"addressPrefix":"240.0.0.3","prefixLen":32}]} new`, passOn,
			},
		},
		{
			"hosts outside of the mesh, and a service on a port that these use", transparentOf(implicitTo("db", "240.0.0.2"), destinationTo("ext", "tcp", 5432, "192.0.2.7", "a.example")),
			[]string{
				`{"destinationPort":5432,"prefixRanges":[{"addressPrefix":"192.0.2.7","prefixLen":32}]} destination.192-0-2-7.ext`,
				`{"prefixRanges":[{"addressPrefix":"240.0.0.2","prefixLen":32}]} db`, `{"destinationPort":5432,"prefixRanges":[{"addressPrefix":"240.0.0.2","prefixLen":32}]} db`,
				`{"destinationPort":5432,"serverNames":["a.example"]} destination.a-example.ext`, passOn,
			},
		},
		{"hosts outside of the mesh that speak HTTP", transparentOf(destinationTo("ext", "http", 8080, "a.example")), []string{`{"destinationPort":8080} routes`, passOn}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			if got := redirects(t, tt.of); !slices.Equal(got, tt.want) {
				t.Errorf("the listener redirects\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(tt.want, "\n"))
			}
		})
	}
}

func TestFirstPendingUpstreamChangesTheListener(t *testing.T) {
	node := instanceOf("db", "dc1", "10.0.0.2", 1, "passing")
	node.Service.TaggedAddresses = map[string]wire.ServiceAddress{"virtual": {Address: "10.96.0.1"}}
	var b Builder
	base := transparentOf()
	for _, pending := range [][]*proxy.Upstream{nil, {{ID: "db", Settings: &wire.Upstream{}, Addressed: instancesOf(node)}}, nil} {
		snap := *base
		snap.Pending = pending
		built, err := b.Build(&snap)
		if err != nil {
			t.Fatal(err)
		}
		if got := string(built.Of[Listener]["outbound_listener:127.0.0.1:15001"].Body.GetValue()); strings.Count(got, "10.96.0.1") != len(pending) {
			t.Errorf("with %d pending upstreams: %q", len(pending), got)
		}
	}
}

func TestHTTPDestinationsShareAPort(t *testing.T) {
	snap := transparentOf(destinationTo("a", "http", 8080, "x.example", "192.0.2.8"), destinationTo("b", "http", 8080, "X.example", "y.example"))
	built, err := new(Builder).Build(snap)
	const name = "destination.8080.~http.default.dc1.internal.td"
	if err == nil || !strings.Contains(err.Error(), `"X.example" of the service "b" is ignored`) || built.Of[Route][name] == nil {
		t.Fatalf("no routes %s, or no report of the contested address: %v", name, err)
	}
	host := func(cluster, address string) string {
		return `{"name":"` + cluster + `","domains":["` + address + `","` + address + `:8080"],"routes":[{"match":{"prefix":"/"},"route":{"cluster":"` + cluster + `"}}]}`
	}
	want := `{"name":"` + name + `","virtualHosts":[` + strings.Join([]string{
		host("destination.x-example.a.default.dc1.internal.td", "x.example"), host("destination.192-0-2-8.a.default.dc1.internal.td", "192.0.2.8"),
		host("destination.y-example.b.default.dc1.internal.td", "y.example"), // Envoy would NACK a second x.example
	}, ",") + `],"validateClusters":true}`
	if got := textOf(t, built.Of[Route][name]); got != want {
		t.Errorf("routes\n got %s\nwant %s", got, want)
	}
	if l := built.Of[Listener]["outbound_listener:127.0.0.1:15001"]; !slices.Equal(l.Needs, []string{name}) {
		t.Errorf("the listener needs %v", l.Needs)
	}
}

func TestEscapeHatches(t *testing.T) {
	config := map[string]any{
		"envoy_cluster_json":  `{"@type": "type.googleapis.com/envoy.config.cluster.v3.Cluster", "name": "mine", "type": "STRICT_DNS"}`,
		"envoy_listener_json": `{"@type": "type.googleapis.com/envoy.config.listener.v3.Listener", "name": "my listener"}`,
	}
	try := func(change func(u *proxy.Upstream)) (clusters, listeners []string, listener string, err error) {
		u := upstreamTo("db", 9191)
		u.Settings.Config = maps.Clone(config)
		change(u)
		built, err := new(Builder).Build(sidecarOf(u))
		names := func(k Kind) []string {
			return slices.DeleteFunc(slices.Sorted(maps.Keys(built.Of[k])), func(name string) bool { return name == localApp || strings.HasPrefix(name, publicListenerID) })
		}
		if l := built.Of[Listener]["db:127.0.0.1:9191"]; l != nil {
			listener = textOf(t, l)
		}
		return names(Cluster), names(Listener), listener, err
	}
	clusters, listeners, _, err := try(func(*proxy.Upstream) {})
	if err != nil || !slices.Equal(clusters, []string{"mine"}) || !slices.Equal(listeners, []string{"my listener"}) {
		t.Errorf("clusters %v, listeners %v, error %v", clusters, listeners, err)
	}
	_, _, listener, err := try(func(u *proxy.Upstream) { delete(u.Settings.Config, "envoy_listener_json") })
	if err != nil || !strings.Contains(listener, `"cluster":"mine"`) {
		t.Errorf("the listener does not lead to the cluster of the user, error %v: %s", err, listener)
	}
	clusters, listeners, _, err = try(func(u *proxy.Upstream) { u.Chain.Default = false })
	if err == nil || !slices.Equal(clusters, []string{"db.default.dc1.internal.td"}) || !slices.Equal(listeners, []string{"db:127.0.0.1:9191"}) {
		t.Errorf("with config entries: clusters %v, listeners %v, error %v; want an error, and what Consul makes", clusters, listeners, err)
	}
	clusters, _, _, err = try(func(u *proxy.Upstream) { u.Settings.Config["envoy_cluster_json"] = "{" })
	if err == nil || !slices.Equal(clusters, []string{"db.default.dc1.internal.td"}) {
		t.Errorf("with a text that cannot be read: clusters %v, error %v; want an error, and the usual cluster", clusters, err)
	}
}
