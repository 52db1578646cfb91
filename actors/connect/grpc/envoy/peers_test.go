package envoy

import (
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// importedFrom returns a service of the peer "west", whose gateway has a WAN address.
func importedFrom(address string, identities ...string) *proxy.Target {
	gateway := instanceOf("gw", "dc1", "10.2.0.5", 8443, "passing")
	gateway.Node.PeerName, gateway.Service.TaggedAddresses = "west", map[string]wire.ServiceAddress{"wan": {Address: address, Port: 443}}
	gateway.Service.Connect.PeerMeta = &wire.PeeringServiceMeta{SNI: []string{"db.external.far"}, SpiffeID: identities, Protocol: "http"}
	return &proxy.Target{Peer: &proxy.Peer{Name: "west", TrustDomain: "far", Roots: []string{"THEIRS"}}, Instances: instancesOf(gateway)}
}

func TestSidecarWithPeers(t *testing.T) {
	const cluster = "db.default.west.external.far"
	snap := gatewayOf(wire.ServiceKindConnectProxy, map[string]any{"protocol": "grpc"})
	var b Builder
	with := func(target *proxy.Target) *Resources {
		snap.Inbound = []*proxy.Inbound{{Service: "web", Leaf: &wire.IssuedCert{}, Intentions: &proxy.Intentions{}, Peers: []*proxy.Peer{target.Peer}}}
		settings := &wire.Upstream{DestinationName: "db", DestinationPeer: "west", LocalBindPort: 1}
		snap.Upstreams = []*proxy.Upstream{{ID: "db?peer=west", Settings: settings, Targets: map[string]*proxy.Target{"": target}}}
		built, err := b.Build(snap)
		if err != nil {
			t.Fatal(err)
		}
		return built
	}
	built := with(importedFrom("203.0.113.5", "spiffe://far/svc/db"))
	expect(t, built, Cluster, map[string][]string{localApp: nil, cluster: {`"sni":"db.external.far"`, `"exact":"spiffe://far/svc/db"`, `"roots?peer=west"`}})
	expect(t, built, Endpoint, map[string][]string{cluster: {`"address":"203.0.113.5","portValue":443`}})
	expect(t, built, Listener, map[string][]string{
		"db?peer=west:127.0.0.1:1":      {"http_connection_manager", `"statPrefix":"upstream_peered.db.default.west"`},
		"public_listener:10.0.0.5:8443": {`"roots?exported=web"`, "FORWARD_ONLY"}, // intentions need the caller for gRPC as well
	})
	expect(t, built, Secret, map[string][]string{rootsSecret: nil, leafSecret: nil, "roots?peer=west": {"THEIRS"}, "roots?exported=web": {`"name":"far"`, `"name":"td"`}})

	built = with(importedFrom("gateway.example.com", "spiffe://td/svc/db"))
	expect(t, built, Cluster, map[string][]string{localApp: nil, cluster: {"envoy.clusters.dns", `"exact":"spiffe://far"`}})
}

func TestLastGatewayOfPeerIsEjectedOnlyForFailover(t *testing.T) {
	failover := upstreamTo("db", 9191)
	targets := []string{"db", "standby"}
	for _, service := range targets {
		failover.Chain.Targets[service] = &wire.DiscoveryTarget{ID: service, Service: service, Peer: "west"}
		failover.Targets[service] = importedFrom("203.0.113.5")
	}
	failover.Chain.Nodes[failover.Chain.StartNode].Resolver.Failover = &wire.DiscoveryFailover{Targets: targets}
	direct := &proxy.Upstream{
		ID: "db?peer=west", Settings: &wire.Upstream{DestinationName: "db", DestinationPeer: "west", LocalBindPort: 1},
		Targets: map[string]*proxy.Target{"": importedFrom("203.0.113.5")},
	}
	for _, tt := range []struct {
		upstream      *proxy.Upstream
		cluster, want string
	}{
		{direct, "db.default.west.external.far", `"maxEjectionPercent":99`},
		{failover, failoverName(1, "db.default.dc1.internal.td"), `"maxEjectionPercent":100`},
		{failover, failoverName(2, "db.default.dc1.internal.td"), `"maxEjectionPercent":99`},
	} {
		if got := outgoing(t, sidecarOf(tt.upstream), Cluster)[tt.cluster]; !strings.Contains(got, tt.want) {
			t.Errorf("%s lacks %s: %s", tt.cluster, tt.want, got)
		}
	}
}

func TestMeshGatewayWithPeers(t *testing.T) {
	snap := gatewayOf(wire.ServiceKindMeshGateway, nil)
	chain := &wire.DiscoveryChain{
		ServiceName: "web", Datacenter: "dc1", Protocol: "tcp", StartNode: "n", Targets: map[string]*wire.DiscoveryTarget{"t": {ID: "t", Name: "web.td"}},
		Nodes: map[string]*wire.DiscoveryNode{"n": {Resolver: &wire.DiscoveryResolver{Target: "t"}}},
	}
	snap.Upstreams = []*proxy.Upstream{{ID: "web", Settings: &wire.Upstream{}, Chain: &proxy.Chain{DiscoveryChain: chain}}}
	snap.Mesher.Exports = []*proxy.Export{{Upstream: "web", Names: []string{"web.external.td"}}}
	snap.Mesher.Imports = []*proxy.Target{importedFrom("203.0.113.5")}
	snap.Mesher.PeerServers = []proxy.PeerServers{{Name: "server.far", Hosts: []proxy.Host{{Address: "gateway.example.com", Port: 443}}}}
	built, err := new(Builder).Build(snap)
	if err != nil {
		t.Fatal(err)
	}
	expect(t, built, Cluster, map[string][]string{"exported~web.td": nil, "db.external.far": nil, "server.far": {"envoy.clusters.dns"}})
	expect(t, built, Listener, map[string][]string{"default:10.0.0.5:8443": {
		`"statPrefix":"mesh_gateway_local_peered.web.default.default.dc1","cluster":"exported~web.td"`, `"statPrefix":"mesh_gateway_remote_peering_servers.server.far"`,
	}})
}

func TestExportedServiceFailsOver(t *testing.T) {
	const name = "exported~db.default.dc1.internal.td"
	snap, u := gatewayOf(wire.ServiceKindMeshGateway, nil), upstreamTo("db", 0)
	u.Chain.Targets["standby"] = &wire.DiscoveryTarget{ID: "standby", Service: "standby", Name: "standby.td"}
	u.Chain.Nodes[u.Chain.StartNode].Resolver.Failover = &wire.DiscoveryFailover{Targets: []string{"standby"}}
	snap.Upstreams, snap.Mesher.Exports = []*proxy.Upstream{u}, []*proxy.Export{{Upstream: "db", Names: []string{"db.external.td"}}}
	built, err := new(Builder).Build(snap)
	if err != nil {
		t.Fatal(err)
	}
	expect(t, built, Cluster, map[string][]string{name: {"envoy.clusters.aggregate"}, failoverName(0, name): nil, failoverName(1, name): nil})
}

func TestLastGatewayOfPeerStaysWithoutUsableFailover(t *testing.T) {
	with := func(status string) *proxy.Instances {
		return instancesOf(instanceOf("standby", "dc1", "10.0.0.3", 1, status))
	}
	for name, tt := range map[string]struct {
		standby     proxy.Target
		peer        string
		onlyPassing bool
		percent     string
	}{
		"healthy":           {standby: proxy.Target{Instances: with("warning")}, percent: "100"},
		"unknown":           {percent: "100"},
		"critical gateways": {standby: proxy.Target{Instances: with("passing"), Gateways: with("critical"), LastResort: true}, percent: "100"},
		"empty":             {standby: proxy.Target{Instances: instancesOf()}, percent: "99"},
		"critical":          {standby: proxy.Target{Instances: with("critical")}, percent: "99"},
		"not passing":       {standby: proxy.Target{Instances: with("warning")}, onlyPassing: true, percent: "99"},
		"no gateways":       {standby: proxy.Target{Instances: with("passing"), Gateways: instancesOf()}, percent: "99"},
		"deleted peer":      {peer: "gone", percent: "99"},
	} {
		u := upstreamTo("db", 9191)
		u.Chain.Targets["west"], u.Targets["west"] = &wire.DiscoveryTarget{Service: "db", Peer: "west"}, importedFrom("203.0.113.5")
		u.Chain.Targets["empty"], u.Targets["empty"] = &wire.DiscoveryTarget{Service: "empty", Name: "empty.td"}, &proxy.Target{Instances: instancesOf()}
		u.Chain.Targets["standby"], u.Targets["standby"] = &wire.DiscoveryTarget{Service: "standby", Name: "standby.td", Peer: tt.peer}, &tt.standby
		u.Chain.Targets["standby"].Subset.OnlyPassing = tt.onlyPassing
		u.Chain.Nodes[u.Chain.StartNode].Resolver.Failover = &wire.DiscoveryFailover{Targets: []string{"west", "empty", "standby"}}
		got := outgoing(t, sidecarOf(u), Cluster)[failoverName(1, "db.default.dc1.internal.td")]
		if !strings.Contains(got, `"maxEjectionPercent":`+tt.percent) {
			t.Errorf("%s: want an ejection limit of %s%%: %s", name, tt.percent, got)
		}
	}
}

func TestMeshGatewayClosesInternalClusters(t *testing.T) {
	snap, u := gatewayOf(wire.ServiceKindMeshGateway, nil), upstreamTo("db", 0)
	u.Chain.Nodes[u.Chain.StartNode].Resolver.Failover = &wire.DiscoveryFailover{}
	snap.Upstreams = []*proxy.Upstream{upstreamTo("Web", 0), u, upstreamTo("w*b", 0), upstreamTo("web", 0)} // Envoy would NACK the last two names
	for i, u := range snap.Upstreams {
		snap.Mesher.Exports = append(snap.Mesher.Exports, &proxy.Export{Upstream: u.ID, Names: []string{strings.Repeat("x", i+1) + ".external.td"}})
	}
	snap.Mesher.Imports = []*proxy.Target{importedFrom("203.0.113.5")} // stays open
	built, err := new(Builder).Build(snap)
	if err != nil {
		t.Fatal(err)
	}
	expect(t, built, Listener, map[string][]string{"default:10.0.0.5:8443": {"sni_cluster",
		`{"filterChainMatch":{"serverNames":["consul-dataplane","consul_telemetry_collector_loopback","consul_traffic_reports",` +
			`"exported~Web.default.dc1.internal.td","exported~db.default.dc1.internal.td","failover-target~0~exported~db.default.dc1.internal.td",` +
			`"local_agent","prometheus_backend","self_admin"]}}`,
	}})
}
