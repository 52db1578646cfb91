package envoy

import (
	"slices"

	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	httpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// exports adds the clusters and routes of the services that peers reach through a mesh gateway. It returns their filter chains
// and the route names that those need.
func (g *gateway) exports() (chains []*listenerv3.FilterChain, routes []string) {
	if g.Mesher.Leaf != nil {
		g.secrets(map[string]*wire.IssuedCert{leafSecret: g.Mesher.Leaf})
	}
	for _, e := range g.Mesher.Exports {
		names := slices.DeleteFunc(slices.Clone(e.Names), func(name string) bool { return !g.claimName(name) })
		if len(names) == 0 {
			continue
		}
		u := g.Upstream(e.Upstream)
		cluster := g.exportedClusters(u)
		prefix := "mesh_gateway_local_peered." + identity.Local(u.Chain.ServiceName).StatName(u.Chain.Datacenter)
		chain := &listenerv3.FilterChain{FilterChainMatch: forNames(names...)}
		chains = append(chains, chain)
		if !proxy.IsHTTP(u.Chain.Protocol) {
			chain.Filters = []*listenerv3.Filter{g.toChain(u.Chain, cluster(u.Chain.Nodes[u.Chain.StartNode].Resolver.Target), prefix)}
			continue
		}
		g.add(Route, u.ID, &routev3.RouteConfiguration{Name: u.ID, ValidateClusters: boolean(true), VirtualHosts: []*routev3.VirtualHost{
			{Name: u.ID, Domains: []string{"*"}, Routes: chainRoutes(u.Chain.DiscoveryChain, byTarget(cluster))},
		}})
		routes = append(routes, u.ID)
		m := g.manager(u.Chain.Protocol, prefix)
		m.RouteSpecifier = &httpv3.HttpConnectionManager_Rds{Rds: &httpv3.Rds{RouteConfigName: u.ID, ConfigSource: g.adsSource()}}
		m.ForwardClientCertDetails, m.SetCurrentClientCertDetails = httpv3.HttpConnectionManager_SANITIZE_SET, allCertDetails()
		chain.Filters, chain.TransportSocket = []*listenerv3.Filter{networkFilter(httpManager, m)}, g.fromPeers(leafSecret, u.ID, u.Chain.Protocol, e.Peers)
		g.bindTrustDomains(chain, e.Peers)
	}
	return chains, routes
}

// exportedClusters adds a cluster for each resolver of an exported chain, and returns the function that names a target's cluster.
func (g *gateway) exportedClusters(u *proxy.Upstream) func(target string) string {
	nameOf := func(id string) string {
		if name := clusterOf(u)(id); name != "" {
			return "exported~" + name
		}
		return ""
	}
	g.resolverClusters(u, noSettings, nameOf, proxy.IsHTTP(u.Chain.Protocol))
	return nameOf
}
