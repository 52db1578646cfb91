package envoy

import (
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	"github.com/hashicorp/consul/api"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/actor-consul/consul/actors/lib/mesh/envoyversion"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// poolCluster returns a cluster that gets its endpoints through EDS.
func (g *gateway) poolCluster(name string, resolver *api.ServiceResolverConfigEntry) *clusterv3.Cluster {
	timeout := time.Duration(g.ConnectTimeoutMs) * time.Millisecond
	if resolver != nil && resolver.ConnectTimeout > 0 {
		timeout = resolver.ConnectTimeout
	}
	cluster := g.instanceCluster(name, timeout, proxy.ToUpstream{})
	cluster.CommonLbConfig = noPanicMode()
	return cluster
}

// noLink is the link of a pool to which the gateway adds no TLS.
var noLink = new(wire.GatewayService)

// addPool adds a cluster and its endpoints, with the link's TLS. If instances have host names, which EDS does not support, it uses a DNS
// cluster. The cluster is rebuilt only if the gateway or its inputs change.
func (g *gateway) addPool(name string, p proxy.Pool, link *wire.GatewayService, of any, produce func() *clusterv3.Cluster) {
	type inputs struct {
		variant
		own   *wire.NodeService
		link  *wire.GatewayService
		of    any
		hosts list[*endpointv3.LbEndpoint]
	}
	type key struct {
		datacenter  string
		onlyPassing bool
	}
	type ipKey key
	hosts := proxy.Derive(&p.Instances.Derived, key{g.Datacenter, p.OnlyPassing}, func() []*endpointv3.LbEndpoint { return g.namedHosts(p) })
	setHosts := func(*clusterv3.Cluster, ...*endpointv3.LbEndpoint) {}
	var needs []string
	switch {
	case hosts != nil:
		setHosts = g.byDNS
	case verifiesHosts(link):
		setHosts, hosts = byIP, proxy.Derive(&p.Instances.Derived, ipKey{g.Datacenter, p.OnlyPassing}, func() []*endpointv3.LbEndpoint {
			return instances(p.Instances, g.Datacenter, p.OnlyPassing, corev3.HealthStatus_UNKNOWN).GetLbEndpoints()
		})
	default:
		needs = []string{name}
		g.endpoints(name, &proxy.Target{Instances: p.Instances}, p.OnlyPassing)
	}
	g.addCached(Cluster, name, inputs{g.variant, g.Service, link, of, listOf(hosts)}, func() proto.Message {
		cluster := produce()
		setHosts(cluster, hosts...)
		originateTLS(cluster, link)
		return cluster
	}, needs...)
}

// byIP gives a cluster fixed hosts.
func byIP(cluster *clusterv3.Cluster, hosts ...*endpointv3.LbEndpoint) {
	cluster.EdsClusterConfig, cluster.ClusterDiscoveryType = nil, &clusterv3.Cluster_Type{Type: clusterv3.Cluster_STATIC}
	cluster.LoadAssignment = static(cluster.GetName(), hosts...)
}

// namedHosts returns the healthy instances with host names, or else the last unhealthy one. It is nil if all have IP addresses.
func (c *draft) namedHosts(p proxy.Pool) (healthy []*endpointv3.LbEndpoint) {
	var last *endpointv3.LbEndpoint
	for i := range p.Instances.Nodes {
		n := &p.Instances.Nodes[i]
		if address, _ := proxy.AddressOf(n, c.Datacenter); proxy.IsIP(address) {
			continue
		}
		if last = endpoint(n, c.Datacenter, p.OnlyPassing); last.HealthStatus == corev3.HealthStatus_HEALTHY {
			healthy = append(healthy, last)
		}
	}
	if healthy == nil && last != nil {
		return []*endpointv3.LbEndpoint{last}
	}
	return healthy
}

// byDNS makes Envoy resolve a cluster's hosts through DNS. LOGICAL_DNS, the default, allows only one host, so it gets the first.
func (g *gateway) byDNS(cluster *clusterv3.Cluster, hosts ...*endpointv3.LbEndpoint) {
	logical := g.DNSDiscoveryType != "strict_dns"
	if logical {
		hosts = hosts[:1]
	}
	g.resolve(cluster, static(cluster.Name, hosts...), logical)
}

const dnsRefreshRate = 10 * time.Second

// resolve makes Envoy resolve a cluster's hosts through DNS. With oneAtATime it behaves like LOGICAL_DNS, and otherwise like STRICT_DNS.
func (c *draft) resolve(cluster *clusterv3.Cluster, hosts *endpointv3.ClusterLoadAssignment, oneAtATime bool) {
	cluster.EdsClusterConfig, cluster.LoadAssignment = nil, hosts
	if !c.version.Has(envoyversion.DNSCluster) {
		useDNSType(cluster, oneAtATime)
		return
	}
	config, err := typedConfig("clusters.dns.v3.DnsCluster", fields{"dns_refresh_rate": seconds(dnsRefreshRate), "dns_lookup_family": "V4_ONLY", "all_addresses_in_single_endpoint": oneAtATime})
	c.warn(cluster.GetName(), err)
	cluster.ClusterDiscoveryType = &clusterv3.Cluster_ClusterType{ClusterType: &clusterv3.Cluster_CustomClusterType{Name: "envoy.clusters.dns", TypedConfig: config}}
}

// static returns a load assignment with fixed hosts.
func static(cluster string, hosts ...*endpointv3.LbEndpoint) *endpointv3.ClusterLoadAssignment {
	return &endpointv3.ClusterLoadAssignment{ClusterName: cluster, Endpoints: []*endpointv3.LocalityLbEndpoints{{LbEndpoints: hosts}}}
}

// keepAlive enables TCP keepalive on a cluster if the gateway is configured for it.
func (g *gateway) keepAlive(cluster *clusterv3.Cluster) {
	if !g.KeepAlive {
		return
	}
	keep := &corev3.TcpKeepalive{KeepaliveTime: unlessZero(g.KeepAliveTime), KeepaliveInterval: unlessZero(g.KeepAliveInterval), KeepaliveProbes: unlessZero(g.KeepAliveProbes)}
	cluster.UpstreamConnectionOptions = &clusterv3.UpstreamConnectionOptions{TcpKeepalive: keep}
}

// unlessZero returns a number, or nil for 0.
func unlessZero(n int) *wrapperspb.UInt32Value {
	if n == 0 {
		return nil
	}
	return number(n)
}
