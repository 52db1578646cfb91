package envoy

import (
	"maps"
	"slices"
	"strings"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
)

// mesh builds a mesh gateway's configuration. It terminates TLS only for exported HTTP services, and routes everything else by SNI.
func (g *gateway) mesh() {
	for _, s := range g.Mesher.Services {
		for _, p := range g.Pools(s.Name, &s.Backend) {
			g.addPool(p.SNI, p, noLink, s.Resolver, func() *clusterv3.Cluster {
				cluster := g.poolCluster(p.SNI, s.Resolver)
				if s.Resolver != nil && hashPolicies(s.Resolver.LoadBalancer) == nil { // there is nothing to hash
					setLBPolicy(cluster, s.Resolver.LoadBalancer)
				}
				return cluster
			})
		}
	}
	sniRoutes := g.SNIRoutes()
	for _, p := range sniRoutes {
		g.addSNIRoute(p)
	}
	public := maps.Clone(g.resources.Of[Cluster])
	exported, routes := g.exports()
	closed := g.closedChain(public)
	for _, at := range g.Bindings(g.Gateway) {
		chains := []*listenerv3.FilterChain{{Filters: g.toNamedCluster("mesh_gateway_local." + at.Name)}}
		for _, p := range sniRoutes {
			if len(p.Names) > 0 {
				label := p.SNI
				if p.Datacenter != "" {
					label = at.Name + "." + p.Datacenter
				}
				filter := g.toCluster(p.SNI, "mesh_gateway_"+p.Kind+"."+label)
				chains = append(chains, &listenerv3.FilterChain{FilterChainMatch: forNames(p.Names...), Filters: []*listenerv3.Filter{filter}})
			}
		}
		chains = append(chains, exported...)
		g.add(Listener, nameOf(at), g.bySNI(at, corev3.TrafficDirection_UNSPECIFIED, append(chains, closed)...), routes...)
	}
}

// bootstrapClusters lists the clusters that consul connect envoy and consul-dataplane define for Envoy's own use.
var bootstrapClusters = []string{"local_agent", "consul-dataplane", "consul_traffic_reports", "self_admin", "prometheus_backend", "consul_telemetry_collector_loopback"}

// closedChain returns a filter chain that closes connections whose SNI names an internal cluster, which the default chain would forward.
// When the names change, Envoy drains only this chain.
func (g *gateway) closedChain(public map[string]*Resource) *listenerv3.FilterChain {
	names := slices.Clone(bootstrapClusters)
	for name, cluster := range g.resources.Of[Cluster] {
		if public[name] != cluster {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	match := forNames()
	for _, name := range names {
		err := g.serverNames.Take(name)
		if err == nil && !strings.Contains(name, "*") { // see claimName
			match.ServerNames = append(match.ServerNames, name)
		}
	}
	return &listenerv3.FilterChain{FilterChainMatch: match}
}

// addSNIRoute adds an SNI route's cluster, with its instances or hosts.
func (g *gateway) addSNIRoute(p proxy.SNIRoute) {
	produce := func() *clusterv3.Cluster {
		cluster := g.poolCluster(p.SNI, nil)
		// If no gateway or server is usable, all are tried: the update that reports a recovery may have to pass through one.
		cluster.CommonLbConfig.HealthyPanicThreshold.Value = 1
		if p.Remote {
			g.keepAlive(cluster)
		}
		return cluster
	}
	if p.Instances != nil {
		g.addPool(p.SNI, p.Pool, noLink, nil, produce)
		return
	}
	hosts := &endpointv3.LocalityLbEndpoints{}
	for _, h := range p.Hosts {
		hosts.LbEndpoints = append(hosts.LbEndpoints, &endpointv3.LbEndpoint{
			HostIdentifier: &endpointv3.LbEndpoint_Endpoint{Endpoint: &endpointv3.Endpoint{Address: tcpAddress(h.Address, h.Port)}},
		})
	}
	cluster := produce()
	if slices.ContainsFunc(p.Hosts, func(h proxy.Host) bool { return !proxy.IsIP(h.Address) }) {
		g.resolve(cluster, assignment(p.SNI, hosts), false)
		g.add(Cluster, p.SNI, cluster)
		return
	}
	g.add(Cluster, p.SNI, cluster, p.SNI)
	g.add(Endpoint, p.SNI, assignment(p.SNI, hosts))
}
