package envoy

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"
	"google.golang.org/protobuf/proto"

	"github.com/actor-consul/consul/actors/connect/dataplane/traffic"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// chainTo returns the chain of a service without config entries.
func chainTo(service string) *proxy.Chain {
	id := service + ".default.default.dc1"
	name := service + ".default.dc1.internal.td"
	return &proxy.Chain{DiscoveryChain: &wire.DiscoveryChain{
		ServiceName: service, Datacenter: "dc1", Default: true, Protocol: "tcp", StartNode: "resolver:" + id,
		Nodes:   map[string]*wire.DiscoveryNode{"resolver:" + id: {Type: "resolver", Resolver: &wire.DiscoveryResolver{Target: id, ConnectTimeout: 5 * time.Second}}},
		Targets: map[string]*wire.DiscoveryTarget{id: {ID: id, Service: service, Datacenter: "dc1", SNI: name, Name: name}},
	}}
}

func instanceOf(service, datacenter, address string, port int, status string) wire.CheckServiceNode {
	return wire.CheckServiceNode{
		Node:    &wire.Node{Node: "n", Datacenter: datacenter, Address: "10.0.0.1"},
		Service: &wire.NodeService{ID: service, Service: service + "-proxy", Address: address, Port: port, Proxy: wire.ConnectProxyConfig{DestinationServiceName: service}},
		Checks:  wire.HealthChecks{{Status: status}},
	}
}

func instancesOf(nodes ...wire.CheckServiceNode) *proxy.Instances {
	return &proxy.Instances{Nodes: nodes}
}

// upstreamTo returns an upstream with one instance.
func upstreamTo(service string, port int) *proxy.Upstream {
	chain := chainTo(service)
	return &proxy.Upstream{
		ID: service, Settings: &wire.Upstream{DestinationName: service, LocalBindPort: port}, Chain: chain,
		Targets: map[string]*proxy.Target{service + ".default.default.dc1": {Instances: instancesOf(instanceOf(service, "dc1", "10.0.0.2", 21000, "passing"))}},
	}
}

func sidecarOf(upstreams ...*proxy.Upstream) *proxy.Snapshot {
	return &proxy.Snapshot{
		Node: &wire.Node{Node: "n"}, Datacenter: "dc1", Roots: &wire.IndexedCARoots{TrustDomain: "td"},
		Service:   &wire.NodeService{Kind: wire.ServiceKindConnectProxy, Port: 20000, Proxy: wire.ConnectProxyConfig{DestinationServiceName: "web"}},
		Inbound:   []*proxy.Inbound{{Service: "web", Leaf: &wire.IssuedCert{}, Intentions: &proxy.Intentions{}}},
		Tokens:    &proxy.JWTProviders{},
		Upstreams: upstreams,
	}
}

// outgoing returns the outbound resources of a kind, as JSON by name.
func outgoing(t *testing.T, snap *proxy.Snapshot, kind Kind) map[string]string {
	t.Helper()
	built, err := new(Builder).Build(snap)
	if err != nil {
		t.Fatal(err)
	}
	texts := map[string]string{}
	for name, r := range built.Of[kind] {
		if name != localApp && !strings.HasPrefix(name, publicListenerID) {
			texts[name] = textOf(t, r)
		}
	}
	return texts
}

func textOf(t *testing.T, r *Resource) string {
	t.Helper()
	m, err := r.Body.UnmarshalNew()
	if err != nil {
		t.Fatal(err)
	}
	return text(t, m)
}

func TestUpstreamWithFailoverThroughGateways(t *testing.T) {
	u := upstreamTo("db", 9191)
	there := "db.default.default.dc2"
	u.Chain.Default = false
	u.Chain.Targets[there] = &wire.DiscoveryTarget{ID: there, Service: "db", Datacenter: "dc2", SNI: "db.default.dc2.internal.td", Name: "db.default.dc2.internal.td"}
	u.Chain.Targets["db.peer"] = &wire.DiscoveryTarget{ID: "db.peer", Service: "db", Peer: "p"}
	u.Chain.Nodes[u.Chain.StartNode].Resolver.Failover = &wire.DiscoveryFailover{Targets: []string{"db.peer", there}}
	u.Targets[there] = &proxy.Target{
		Instances: instancesOf(instanceOf("db", "dc2", "10.2.0.9", 1, "warning"), instanceOf("db", "dc2", "10.2.0.8", 1, "passing")),
		Gateways:  instancesOf(instanceOf("gateway", "dc1", "10.0.0.5", 8443, "critical")),
	}
	endpoints := outgoing(t, sidecarOf(u), Endpoint)
	want := map[string]string{
		"failover-target~0~db.default.dc1.internal.td": `{"clusterName":"failover-target~0~db.default.dc1.internal.td","endpoints":[{"lbEndpoints":[{"endpoint":{"address":{"socketAddress":{"address":"10.0.0.2","portValue":21000}}},"healthStatus":"HEALTHY","loadBalancingWeight":1}]}],"policy":{"overprovisioningFactor":1000000}}`,
		// No gateway is healthy, so the instances' health counts.
		"failover-target~2~db.default.dc1.internal.td": `{"clusterName":"failover-target~2~db.default.dc1.internal.td","endpoints":[{"locality":{"subZone":"` +
			u.Targets[there].Generation(false) + `"},"lbEndpoints":[{"endpoint":{"address":{"socketAddress":{"address":"10.0.0.5","portValue":8443}}},"healthStatus":"HEALTHY","loadBalancingWeight":1}]}],"policy":{"overprovisioningFactor":1000000}}`,
	}
	if !maps.Equal(endpoints, want) {
		t.Errorf("endpoints\n got %v\nwant %v", endpoints, want)
	}
	clusters := outgoing(t, sidecarOf(u), Cluster)
	if got := slices.Sorted(maps.Keys(clusters)); !slices.Equal(got, []string{"db.default.dc1.internal.td", "failover-target~0~db.default.dc1.internal.td", "failover-target~2~db.default.dc1.internal.td"}) {
		t.Errorf("clusters %v", got)
	}
}

func TestOnlyHTTP2ConnectionsAreRenewed(t *testing.T) {
	const cluster = "db.default.dc1.internal.td"
	for protocol, want := range map[string]bool{"tcp": false, "http": false, "http2": true, "grpc": true} {
		u := upstreamTo("db", 9191)
		target := u.Targets["db.default.default.dc1"]
		u.Chain.Protocol, target.Gateways = protocol, target.Instances
		before := outgoing(t, sidecarOf(u), Endpoint)[cluster]
		target.Renewals = 1
		after := outgoing(t, sidecarOf(u), Endpoint)[cluster]
		if renewed := before != after; renewed != want {
			t.Errorf("%s: a renewal changes %s to %s", protocol, before, after)
		}
	}
}

func TestOnlyHTTP1ConnectionsThroughGatewaysExpire(t *testing.T) {
	for _, protocol := range []string{"tcp", "http", "http2", "grpc"} {
		u := upstreamTo("db", 9191) // both clusters use its chain's cache
		u.Chain.Protocol, u.Settings.Config = protocol, map[string]any{"limits": map[string]any{"max_connections": 5}}
		for _, gateways := range []*proxy.Instances{nil, {}} {
			u.Targets["db.default.default.dc1"].Gateways = gateways
			got, expires := outgoing(t, sidecarOf(u), Cluster)["db.default.dc1.internal.td"], gateways != nil && protocol == "http"
			for part, want := range map[string]bool{
				`"maxConnectionDuration":"20s"`: expires, `"maxConnections":5`: true, "http2ProtocolOptions": proxy.UsesHTTP2(protocol),
			} {
				if strings.Contains(got, part) != want {
					t.Errorf("%s, gateways: %t: got %s, want %s: %t", protocol, gateways != nil, got, part, want)
				}
			}
		}
	}
}

func TestConnectionAgeSetting(t *testing.T) {
	u := upstreamTo("db", 9191) // all proxies share its chain's cache
	u.Chain.Protocol, u.Targets["db.default.default.dc1"].Gateways = "http", &proxy.Instances{}
	override := wire.EnvoyExtension{Name: api.BuiltinPropertyOverrideExtension, Required: true, Arguments: map[string]any{"Patches": []any{map[string]any{
		"ResourceFilter": map[string]any{"ResourceType": "cluster", "TrafficDirection": "outbound"}, "Op": "add", "Path": "/http_protocol_options/enable_trailers", "Value": true,
	}}}}
	pools := map[time.Duration]string{}
	for ms, want := range map[int]time.Duration{0: 20 * time.Second, 1000: time.Second, 300000: 5 * time.Minute, 999: 20 * time.Second, -1: 20 * time.Second, 3600001: 20 * time.Second} {
		for _, extensions := range [][]wire.EnvoyExtension{nil, {override}} {
			snap := sidecarOf(u)
			snap.Service.Proxy.Config, snap.Service.Proxy.EnvoyExtensions = map[string]any{"mesh_gateway_connection_age_ms": ms}, extensions
			built, err := new(Builder).Build(snap)
			got := plain(t, built.Of[Cluster]["db.default.dc1.internal.td"])
			valid := ms == 0 || int64(ms) == want.Milliseconds()
			if !strings.Contains(got, fmt.Sprintf(`"maxConnectionDuration":"%.0fs"`, want.Seconds())) || strings.Contains(got, httpOptionsKey) != (extensions == nil) || (err == nil) != valid {
				t.Errorf("%d ms: got %s with error %v", ms, got, err)
			}
			target := traffic.New(snap, nil).Upstreams[u.ID].Targets()[0]
			if pools[want] = target.Key; target.MaxAge != want {
				t.Errorf("%d ms: the built-in proxy uses %v", ms, target.MaxAge)
			}
		}
	}
	if pools[time.Second] == pools[5*time.Minute] {
		t.Error("the built-in proxy keeps its pool, and so the old age, when the setting changes")
	}
}

// Envoy ignores a cluster's deprecated HTTP fields if it also has typed options.
func TestOverriddenHTTPOptionsThroughGateways(t *testing.T) {
	type object = map[string]any
	for _, tt := range []struct {
		protocol, path string
		value          any
		typed, expires bool
	}{
		{"http", "/common_http_protocol_options/max_requests_per_connection", 1, false, true},
		{"http", "/http_protocol_options/enable_trailers", true, false, true},
		{"http", "/common_http_protocol_options/max_connection_duration", "5s", false, false},
		{"http", "/http2_protocol_options/max_concurrent_streams", 9, false, false},
		{"http", "/lb_policy", "RANDOM", true, true},
		{"grpc", "/http_protocol_options/enable_trailers", true, true, false},
	} {
		u := upstreamTo("db", 9191)
		u.Chain.Protocol, u.Targets["db.default.default.dc1"].Gateways = tt.protocol, &proxy.Instances{}
		snap := sidecarOf(u)
		snap.Service.Proxy.EnvoyExtensions = []wire.EnvoyExtension{{Name: api.BuiltinPropertyOverrideExtension, Required: true, Arguments: object{"Patches": []any{
			object{"ResourceFilter": object{"ResourceType": "cluster", "TrafficDirection": "outbound"}, "Op": "add", "Path": tt.path, "Value": tt.value},
		}}}}
		got := outgoing(t, snap, Cluster)["db.default.dc1.internal.td"]
		if got == "" || strings.Contains(got, httpOptionsKey) != tt.typed || strings.Contains(got, `"maxConnectionDuration":"20s"`) != tt.expires {
			t.Errorf("%+v: got %s", tt, got)
		}
	}
}

func TestUnresolvedUpstreamHasEmptyEndpoints(t *testing.T) {
	u := upstreamTo("db", 9191)
	u.Targets = nil
	got := outgoing(t, sidecarOf(u), Endpoint)["db.default.dc1.internal.td"]
	if want := `{"clusterName":"db.default.dc1.internal.td","endpoints":[{}]}`; got != want { // Envoy would wait for more
		t.Errorf("endpoints %s, want %s", got, want)
	}
}

func TestUpstreamListeners(t *testing.T) {
	http := upstreamTo("db", 9191)
	http.Chain.Protocol = "http"
	routed := upstreamTo("db", 9191)
	routed.Chain.Protocol, routed.Chain.Default = "http", false
	socket := upstreamTo("db", 0)
	socket.Settings.LocalBindSocketPath, socket.Settings.LocalBindSocketMode = "/run/db", "no mode"
	query := &proxy.Upstream{ID: "prepared_query:q", Settings: &wire.Upstream{DestinationType: preparedQuery, DestinationName: "q", LocalBindPort: 1}, Targets: map[string]*proxy.Target{"": {}}}
	const manager = `"typedConfig":{"@type":"type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager","statPrefix":"upstream.db.default.default.dc1",`
	tests := []struct {
		name, listener, contains string
		upstream                 *proxy.Upstream
		needs                    []string
	}{
		{"http", "db:127.0.0.1:9191", manager + `"routeConfig":{"name":"db","virtualHosts":[{"name":"db.default.default.dc1","domains":["*"],"routes":[{"match":{"prefix":"/"},"route":{"cluster":"db.default.dc1.internal.td"}}]}]}`, http, nil},
		{"http with routes", "db:127.0.0.1:9191", manager + `"rds":{"configSource":{"ads":{},"resourceApiVersion":"V3"},"routeConfigName":"db"}`, routed, []string{"db"}},
		{"unix socket", "db:/run/db", `"address":{"pipe":{"path":"/run/db"}}`, socket, nil},
		{"prepared query", "prepared_query:q:127.0.0.1:1", `"statPrefix":"upstream.prepared_query_q","cluster":"q.default.dc1.query.td"`, query, nil},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			built, err := new(Builder).Build(sidecarOf(tt.upstream))
			l := built.Of[Listener][tt.listener]
			if err != nil || l == nil {
				t.Fatalf("no listener %s: %v", tt.listener, err)
			}
			if got := textOf(t, l); !strings.Contains(got, tt.contains) || !slices.Equal(l.Needs, tt.needs) {
				t.Errorf("the listener needs %v, want %v; it is\n%s\nand has to contain\n%s", l.Needs, tt.needs, got, tt.contains)
			}
		})
	}
}

func TestClusterSettings(t *testing.T) {
	five := 5
	u := upstreamTo("db", 9191)
	u.Settings.Config = map[string]any{"limits": &api.UpstreamLimits{MaxConnections: &five}, "passive_health_check": map[string]any{"interval": "3s"}, "protocol": "grpc"}
	got := outgoing(t, sidecarOf(u), Cluster)["db.default.dc1.internal.td"]
	for _, want := range []string{`"circuitBreakers":{"thresholds":[{"maxConnections":5}]}`, `"outlierDetection":{"interval":"3s"}`, `"http2ProtocolOptions":{}`} {
		if !strings.Contains(got, want) {
			t.Errorf("%s is missing in %s", want, got)
		}
	}
}

func TestSharedResourcesAreBuiltOnce(t *testing.T) {
	u := upstreamTo("db", 9191)
	u.Chain.Protocol, u.Chain.Default = "http", false
	first, second := sidecarOf(u), sidecarOf(u)
	own := *u
	own.Settings = &wire.Upstream{DestinationName: "db", LocalBindPort: 9292} // the second one has its own port
	second.Upstreams = []*proxy.Upstream{&own}
	var builder Builder
	a, _ := builder.Build(first)
	b, _ := new(Builder).Build(second)
	for _, shared := range []struct {
		kind Kind
		name string
	}{{Cluster, "db.default.dc1.internal.td"}, {Endpoint, "db.default.dc1.internal.td"}, {Route, "db"}} {
		if r := a.Of[shared.kind][shared.name]; r == nil || r != b.Of[shared.kind][shared.name] {
			t.Errorf("two proxies have their own copies of %s", shared.name)
		}
	}
	again, _ := builder.Build(first)
	if a.Of[Listener]["db:127.0.0.1:9191"] != again.Of[Listener]["db:127.0.0.1:9191"] {
		t.Error("a listener is made again, though nothing has changed")
	}
	stricter := *first
	stricter.Mesh = &api.MeshConfigEntry{TLS: &api.MeshTLSConfig{Outgoing: &api.MeshDirectionalTLSConfig{TLSMinVersion: "TLSv1_3"}}}
	c, _ := builder.Build(&stricter)
	if !proto.Equal(a.Of[Cluster][localApp].Body, c.Of[Cluster][localApp].Body) || a.Of[Cluster]["db.default.dc1.internal.td"] == c.Of[Cluster]["db.default.dc1.internal.td"] {
		t.Error("other TLS settings change no cluster")
	}
}

// TestOutboundIsCached changes the intentions and then one upstream. Only that upstream's resources are rebuilt.
func TestOutboundIsCached(t *testing.T) {
	db, cache := upstreamTo("db", 9191), upstreamTo("cache", 9292)
	db.Settings.Config = map[string]any{"balance_outbound_connections": "exact_balance"}
	snap := sidecarOf(cache, db)
	var builder Builder
	make := func() *Resources {
		t.Helper()
		built, err := builder.Build(snap)
		if err != nil {
			t.Fatal(err)
		}
		return built
	}
	first := make()
	newer := *snap
	newer.Inbound = []*proxy.Inbound{{Service: "web", Leaf: &wire.IssuedCert{}, Intentions: &proxy.Intentions{}}}
	snap = &newer
	make()
	other := *snap
	other.Upstreams = []*proxy.Upstream{upstreamTo("cache", 9393), db}
	snap = &other
	last := make()
	if name := "db:127.0.0.1:9191"; first.Of[Listener][name] == nil || last.Of[Listener][name] != first.Of[Listener][name] {
		t.Error("the listener of an upstream that has not changed is made again")
	}
	if last.Of[Listener]["cache:127.0.0.1:9292"] != nil || last.Of[Listener]["cache:127.0.0.1:9393"] == nil {
		t.Error("the other upstream has not got its new port")
	}
}

// A setting without effect must not keep the proxy from dropping what it no longer needs.
func TestSettingsWithoutEffect(t *testing.T) {
	u := upstreamTo("db", 9191)
	u.Settings.Config = map[string]any{"connect_timeout_ms": "soon", "balance_outbound_connections": "yes", "envoy_listener_json": "{"}
	built, err := new(Builder).Build(sidecarOf(u))
	if err == nil || built.Partial || built.Of[Listener]["db:127.0.0.1:9191"] == nil {
		t.Errorf("partial: %v, error: %v; want an error, and all resources", built.Partial, err)
	}
}

func TestConnectionsAreHashedOnlyBySource(t *testing.T) {
	for _, policy := range []api.HashPolicy{{SourceIP: true}, {Field: "header", FieldValue: "a"}} {
		u := upstreamTo("db", 9191)
		u.Chain.Nodes[u.Chain.StartNode].LoadBalancer = &api.LoadBalancer{Policy: maglev, HashPolicies: []api.HashPolicy{policy}}
		if got := outgoing(t, sidecarOf(u), Listener)["db:127.0.0.1:9191"]; strings.Contains(got, `"hashPolicy":[{"sourceIp":{}}]`) != policy.SourceIP {
			t.Errorf("with %+v, the listener is %s", policy, got)
		}
	}
}

// TestFailuresBehindGatewaysDrainPools checks that the gateways' endpoints change with the set of healthy instances, and only then.
func TestFailuresBehindGatewaysDrainPools(t *testing.T) {
	gateways := instancesOf(instanceOf("gateway", "dc1", "10.0.0.5", 8443, "passing"))
	endpoints := func(a, b string) string {
		u := upstreamTo("db", 9191)
		instances := instancesOf(instanceOf("a", "dc2", "10.2.0.1", 1, a), instanceOf("b", "dc2", "10.2.0.2", 1, b))
		u.Targets["db.default.default.dc1"] = &proxy.Target{Instances: instances, Gateways: gateways}
		return outgoing(t, sidecarOf(u), Endpoint)["db.default.dc1.internal.td"]
	}
	healthy, first, second := endpoints("passing", "passing"), endpoints("critical", "passing"), endpoints("passing", "critical")
	if healthy == first || first == second || endpoints("warning", "passing") != healthy || endpoints("critical", "warning") != first {
		t.Errorf("the endpoints are\n%s\n%s\n%s", healthy, first, second)
	}
}
