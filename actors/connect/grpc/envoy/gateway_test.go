package envoy

import (
	"maps"
	"slices"
	"strings"
	"testing"

	_ "github.com/envoyproxy/go-control-plane/envoy/extensions/clusters/dns/v3" // these let the tests show messages as text
	_ "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/rbac/v3"
	_ "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/listener/tls_inspector/v3"
	_ "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/rbac/v3"
	_ "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/sni_cluster/v3"
	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// gatewayOf returns a gateway without services.
func gatewayOf(kind wire.ServiceKind, config map[string]any) *proxy.Snapshot {
	return &proxy.Snapshot{
		Node: &wire.Node{Node: "n"}, Datacenter: "dc1", Roots: &wire.IndexedCARoots{TrustDomain: "td"}, Tokens: &proxy.JWTProviders{},
		Service: &wire.NodeService{Kind: kind, Service: "gw", Address: "10.0.0.5", Port: 8443, Proxy: wire.ConnectProxyConfig{Config: config}},
		Mesher:  &proxy.MeshGateway{},
	}
}

// expect checks which resources of a kind there are, and what they contain.
func expect(t *testing.T, built *Resources, kind Kind, want map[string][]string) {
	t.Helper()
	if got, names := slices.Sorted(maps.Keys(built.Of[kind])), slices.Sorted(maps.Keys(want)); !slices.Equal(got, names) {
		t.Errorf("there are %q, want %q", got, names)
		return
	}
	for name, parts := range want {
		got := textOf(t, built.Of[kind][name])
		for _, part := range parts {
			if !strings.Contains(got, part) {
				t.Errorf("%s is\n%s\nand has to contain\n%s", name, got, part)
			}
		}
	}
}

func TestAddressesOfGateway(t *testing.T) {
	snap := gatewayOf(wire.ServiceKindMeshGateway, map[string]any{
		"envoy_gateway_no_default_bind": true, "envoy_gateway_bind_tagged_addresses": true,
		"envoy_gateway_bind_addresses": map[string]any{"z": map[string]any{"address": "10.0.0.5", "port": 8443}, "six": map[string]any{"address": "::1", "port": 1}},
	})
	snap.Service.TaggedAddresses = map[string]wire.ServiceAddress{"lan": {Address: "10.0.0.5", Port: 8443}}
	built, err := new(Builder).Build(snap)
	if err != nil {
		t.Fatal(err)
	}
	expect(t, built, Listener, map[string][]string{"lan:10.0.0.5:8443": {`"statPrefix":"mesh_gateway_local.lan"`, "sni_cluster", "tls_inspector"}, "six:::1:1": nil})
	if !built.Final[Cluster] || built.Final[Listener] {
		t.Errorf("final: %v, want clusters only", built.Final)
	}
}

func TestMeshGatewayWithDefaultSubset(t *testing.T) {
	snap := gatewayOf(wire.ServiceKindMeshGateway, nil)
	one, two := instancesOf(instanceOf("db", "dc1", "10.0.0.1", 1, "warning")), instancesOf(instanceOf("db", "dc1", "10.0.0.1", 1, "warning"), instanceOf("db", "dc1", "10.0.0.2", 2, "passing"))
	snap.Mesher.Services = []*proxy.MeshService{{Name: "db", Backend: proxy.Backend{
		Resolver: &api.ServiceResolverConfigEntry{
			DefaultSubset: "v1", Subsets: map[string]api.ServiceResolverSubset{"v1": {OnlyPassing: true}, "bad": {Filter: "("}},
			LoadBalancer: &api.LoadBalancer{Policy: "ring_hash", HashPolicies: []api.HashPolicy{{SourceIP: true}}},
		},
		Instances: two, Subsets: map[string]*proxy.Instances{"v1": one, "bad": nil},
	}}}
	built, err := new(Builder).Build(snap)
	if err != nil {
		t.Fatal(err)
	}
	const unhealthy = `"endpoints":[{"lbEndpoints":[{"endpoint":{"address":{"socketAddress":{"address":"10.0.0.1","portValue":1}}},"healthStatus":"UNHEALTHY","loadBalancingWeight":1}]}]`
	expect(t, built, Endpoint, map[string][]string{"db.default.dc1.internal.td": {unhealthy}, "v1.db.default.dc1.internal.td": {unhealthy}})
	if text := textOf(t, built.Of[Cluster]["db.default.dc1.internal.td"]); strings.Contains(text, "lbPolicy") {
		t.Errorf("a gateway that cannot read requests has to pick by their hash: %s", text)
	}
}

func TestMeshGatewayToOtherDatacenter(t *testing.T) {
	snap := gatewayOf(wire.ServiceKindMeshGateway, map[string]any{"envoy_gateway_remote_tcp_enable_keepalive": true})
	there := instanceOf("gw", "dc2", "10.2.0.5", 8443, "passing")
	there.Service.TaggedAddresses = map[string]wire.ServiceAddress{"wan": {Address: "203.0.113.5", Port: 443}}
	snap.Mesher.Datacenters = []*proxy.MeshDatacenter{{Name: "dc2", Gateways: instancesOf(there)}}
	built, err := new(Builder).Build(snap)
	if err != nil {
		t.Fatal(err)
	}
	expect(t, built, Cluster, map[string][]string{"dc2.internal.td": {`"tcpKeepalive":{}`}})
	expect(t, built, Endpoint, map[string][]string{"dc2.internal.td": {`"address":"203.0.113.5","portValue":443`}})
	expect(t, built, Listener, map[string][]string{"default:10.0.0.5:8443": {`"filterChainMatch":{"serverNames":["*.dc2.internal.td"]}`, `"statPrefix":"mesh_gateway_remote.default.dc2","cluster":"dc2.internal.td"`}})
}

func outsider(name string, link *wire.GatewayService, protocol string, instances ...wire.CheckServiceNode) *proxy.Inbound {
	return &proxy.Inbound{Service: name, Leaf: &wire.IssuedCert{}, Intentions: &proxy.Intentions{}, Behind: &proxy.LinkedService{
		Link: link, Settings: &wire.ServiceConfigResponse{ProxyConfig: map[string]any{"protocol": protocol}}, Backend: proxy.Backend{Instances: instancesOf(instances...)},
	}}
}

func TestTerminatingGateway(t *testing.T) {
	snap := gatewayOf(wire.ServiceKindTerminatingGateway, map[string]any{"envoy_gateway_remote_tcp_enable_keepalive": true, "envoy_gateway_remote_tcp_keepalive_probes": 3, "connect_timeout_ms": 7})
	hosts := outsider("hosts", &wire.GatewayService{ServiceKind: wire.GatewayServiceDestination}, "tcp")
	hosts.Behind.Settings.Destination = api.DestinationConfig{Addresses: []string{"192.0.2.1", "a.example.com"}, Port: 443}
	snap.Inbound = []*proxy.Inbound{
		outsider("web", &wire.GatewayService{CAFile: "/ca", SNI: "web.example.com"}, "http2",
			instanceOf("web", "dc1", "down.example.com", 80, "critical"), instanceOf("web", "dc1", "10.0.0.9", 80, "passing"), instanceOf("web", "dc1", "web.example.com", 80, "passing")),
		hosts,
	}
	built, err := new(Builder).Build(snap)
	if err != nil {
		t.Fatal(err)
	}
	const web, ip, host = "web.default.dc1.internal.td", "destination.192-0-2-1.hosts.default.dc1.internal.td", "destination.a-example-com.hosts.default.dc1.internal.td"
	expect(t, built, Cluster, map[string][]string{
		web: {
			`"dnsRefreshRate":"10s","dnsLookupFamily":"V4_ONLY","allAddressesInSingleEndpoint":true`, `"lbEndpoints":[{"endpoint":{"address":{"socketAddress":{"address":"web.example.com","portValue":80}}}`,
			`"trustedCa":{"filename":"/ca"},"matchTypedSubjectAltNames":[{"sanType":"DNS","matcher":{"exact":"web.example.com"}}]`, `"sni":"web.example.com"`,
			`"tcpKeepalive":{"keepaliveProbes":3}`, `"http2ProtocolOptions":{}`, `"connectTimeout":"0.007s"`,
		},
		ip: {`"type":"STATIC"`, `"address":"192.0.2.1","portValue":443`}, host: {`"envoy.clusters.dns"`, `"address":"a.example.com","portValue":443`},
	})
	expect(t, built, Route, map[string][]string{web: {`"route":{"cluster":"web.default.dc1.internal.td","autoHostRewrite":true}`}})
	expect(t, built, Listener, map[string][]string{"default:10.0.0.5:8443": {
		`"filterChainMatch":{"serverNames":["` + ip + `"]},"filters":[{"name":"envoy.filters.network.rbac"`,
		`"filterChainMatch":{"serverNames":["` + web + `"]},"filters":[{"name":"envoy.filters.network.http_connection_manager"`, `"name":"envoy.filters.http.rbac"`,
		`"tlsCertificateSdsSecretConfigs":[{"name":"leaf:web"`, `"requireClientCertificate":true`,
	}})
	if needs := built.Of[Listener]["default:10.0.0.5:8443"].Needs; !slices.Equal(needs, []string{web}) {
		t.Errorf("the listener needs the routes %q", needs)
	}
	again, _ := new(Builder).Build(snap)
	if built.Of[Listener]["default:10.0.0.5:8443"].Version != again.Of[Listener]["default:10.0.0.5:8443"].Version {
		t.Error("the same description gives another listener, which ends all connections")
	}
}

// ingressOf returns a gateway with listeners, whose services all speak a protocol.
func ingressOf(protocol string, listeners ...api.IngressListener) *proxy.Snapshot {
	snap := gatewayOf(wire.ServiceKindIngressGateway, nil)
	snap.Ingress = &proxy.Ingress{Entry: &api.IngressGatewayConfigEntry{Name: "gw", Listeners: listeners}, Leaf: &wire.IssuedCert{}}
	for i, l := range listeners {
		for j := range l.Services {
			s := &l.Services[j]
			snap.Ingress.Services = append(snap.Ingress.Services, proxy.IngressService{Name: s.Name, Listener: i, IngressService: s})
			if !slices.ContainsFunc(snap.Upstreams, func(u *proxy.Upstream) bool { return u.ID == s.Name }) {
				u := upstreamTo(s.Name, 0)
				u.Chain.Protocol = protocol
				snap.Upstreams = append(snap.Upstreams, u)
			}
		}
	}
	slices.SortFunc(snap.Upstreams, func(a, b *proxy.Upstream) int { return strings.Compare(a.ID, b.ID) })
	return snap
}

func TestIngressHosts(t *testing.T) {
	snap := ingressOf("http", api.IngressListener{Port: 80, Protocol: "http", Services: []api.IngressService{
		{Name: "a", Hosts: []string{"x.example.com"}}, {Name: "b", Hosts: []string{"X.example.com", "x.example.com:80"}}, {Name: "c"}, {Name: "gone"},
	}})
	snap.Upstreams = slices.DeleteFunc(snap.Upstreams, func(u *proxy.Upstream) bool { return u.ID == "gone" }) // its chain is not known yet
	built, err := new(Builder).Build(snap)
	if err != nil {
		t.Fatal(err)
	}
	// Envoy would NACK two virtual hosts with the same domain.
	expect(t, built, Route, map[string][]string{"80": {`"name":"a","domains":["x.example.com"],`, `"name":"b","domains":["x.example.com:80"],`, `"name":"c","domains":["c.ingress.*","c.ingress.*:80"],`}})
}

func TestIngressTLS(t *testing.T) {
	services := []api.IngressService{{Name: "a"}}
	snap := ingressOf("tcp",
		api.IngressListener{Port: 1, Protocol: "tcp", Services: services, TLS: &api.GatewayTLSConfig{TLSMinVersion: "TLSv1_3", CipherSuites: []string{"TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256"}}},
		api.IngressListener{Port: 2, Protocol: "tcp", Services: services, TLS: &api.GatewayTLSConfig{SDS: &api.GatewayTLSSDSConfig{CertResource: "mine"}}},
		api.IngressListener{Port: 3, Protocol: "tcp", Services: services})
	snap.Ingress.Entry.TLS = api.GatewayTLSConfig{Enabled: true, TLSMinVersion: "TLSv1_2", SDS: &api.GatewayTLSSDSConfig{ClusterName: "sds"}}
	built, err := new(Builder).Build(snap)
	if err == nil || !strings.Contains(err.Error(), "the listener on port 1: Envoy rejects cipher suites") {
		t.Errorf("error %v", err)
	}
	expect(t, built, Listener, map[string][]string{
		"a:10.0.0.5:2": {`"tlsMinimumProtocolVersion":"TLSv1_2"`, `"name":"mine"`, `"envoyGrpc":{"clusterName":"sds"}`},
		"a:10.0.0.5:3": {`"tlsCertificateSdsSecretConfigs":[{"name":"leaf"`, `"requireClientCertificate":false`},
	})
}

func TestIngressServicesWithCertificates(t *testing.T) {
	from := func(cluster, certificate string) *api.GatewayServiceTLSConfig {
		return &api.GatewayServiceTLSConfig{SDS: &api.GatewayTLSSDSConfig{ClusterName: cluster, CertResource: certificate}}
	}
	l := api.IngressListener{Port: 1, Protocol: "http", Services: []api.IngressService{
		{Name: "a", Hosts: []string{"a.example.com"}, TLS: from("", "for-a")}, {Name: "b", Hosts: []string{"b.example.com"}, TLS: from("other", "for-b")},
		{Name: "c", Hosts: []string{"c.example.com"}, TLS: from("other", "")},
	}}
	snap := ingressOf("http", l)
	snap.Ingress.Entry.TLS.SDS = &api.GatewayTLSSDSConfig{ClusterName: "sds", CertResource: "for-all"}
	built, err := new(Builder).Build(snap)
	if err != nil {
		t.Fatal(err)
	}
	secret := func(name, cluster string) string {
		return `"tlsCertificateSdsSecretConfigs":[{"name":"` + name + `","sdsConfig":{"apiConfigSource":{"apiType":"GRPC","transportApiVersion":"V3","grpcServices":[{"envoyGrpc":{"clusterName":"` + cluster + `"}`
	}
	expect(t, built, Listener, map[string][]string{"http:10.0.0.5:1": {secret("for-a", "sds"), secret("for-b", "other"), secret("for-all", "sds")}})
	expect(t, built, Route, map[string][]string{"1": {`"name":"c"`}, "1_a": {`"name":"a"`}, "1_b": {`"name":"b"`}})
}

func TestServerNames(t *testing.T) {
	snap := gatewayOf(wire.ServiceKindTerminatingGateway, nil)
	db := outsider("db", &wire.GatewayService{}, "tcp")
	db.Behind.Resolver = &api.ServiceResolverConfigEntry{Subsets: map[string]api.ServiceResolverSubset{"v1": {}}}
	db.Behind.Subsets = map[string]*proxy.Instances{"v1": instancesOf()}
	snap.Inbound = []*proxy.Inbound{db, outsider("v1.db", &wire.GatewayService{}, "tcp")}
	built, err := new(Builder).Build(snap)
	if err == nil || !strings.HasPrefix(err.Error(), "the server name v1.db.default.dc1.internal.td refuses traffic: two services") {
		t.Errorf("error %v", err)
	}
	if text := textOf(t, built.Of[Listener]["default:10.0.0.5:8443"]); strings.Count(text, `"serverNames":["v1.db.default.dc1.internal.td"]`) != 1 {
		t.Errorf("Envoy refuses a listener with two filter chains for one name: %s", text)
	}
	if got := proxy.ServerNames([]string{"A.example.com", "a.example.com:80"}); !slices.Equal(got, []string{"a.example.com"}) {
		t.Errorf("server names %q", got)
	}
}
