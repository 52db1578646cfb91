package envoy

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"github.com/hashicorp/consul/api"
	"google.golang.org/protobuf/proto"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// terminating builds a terminating gateway's configuration. The gateway acts as each linked service's sidecar: it presents the
// service's certificate and enforces its intentions. The files for TLS to a service are on the gateway's host. If one is missing,
// Envoy NACKs only that service's cluster.
func (g *gateway) terminating() {
	leaves := map[string]*wire.IssuedCert{}
	var chains []*listenerv3.FilterChain
	var routes []string
	for _, in := range g.Inbound {
		own := g.linkedSettings(in)
		protocol := own.Protocol
		filters, err := g.intentionFiltersFor(in, proxy.IsHTTP(protocol))
		if err != nil {
			continue // already recorded as a problem
		}
		leaves[secretOf(in.Service)] = in.Leaf
		if len(in.Peers) > 0 {
			g.exportedRoots(in.Service, in.Peers) // a cached filter chain does not add its secret again
		}
		refused := g.RefusesLinked(in) != nil
		for _, sni := range g.linkedClusters(in, protocol) {
			if refused {
				chains = append(chains, &listenerv3.FilterChain{FilterChainMatch: forNames(sni)})
				continue
			}
			cluster := linkedName(in.Service, sni)
			inputs := linkedChainInputs{g.variant, g.Service, g.Mesh, filters, linkedBalancer(in), protocol, cluster, own.MaxRequestHeadersKB}
			chains = append(chains, cached(g.draft, inputs, func() *listenerv3.FilterChain {
				return g.bindTrustDomains(g.linkedChain(in, filters, &own, sni), in.Peers)
			}))
			if proxy.IsHTTP(protocol) {
				sanitize := len(in.Peers) > 0 && g.sanitizesCaller()
				g.addCached(Route, cluster, linkedRouteInputs{in.Behind.Resolver, in.Behind.RewritesHost(), sanitize}, func() proto.Message { return linkedRoute(in, cluster, sanitize) })
				routes = append(routes, cluster)
			}
		}
		g.jwksClusters(filters.providers)
	}
	g.secrets(leaves)
	slices.SortFunc(chains, func(a, b *listenerv3.FilterChain) int {
		return strings.Compare(a.GetFilterChainMatch().GetServerNames()[0], b.GetFilterChainMatch().GetServerNames()[0])
	})
	g.terminatingListeners(chains, routes)
}

// terminatingListeners adds a listener with the linked services' filter chains for each bind address.
func (g *gateway) terminatingListeners(chains []*listenerv3.FilterChain, routes []string) {
	refusals, skipped := g.SkippedExtensions()
	g.problems = slices.Concat(g.problems, refusals, skipped)
	for _, at := range g.Bindings(g.Gateway) {
		// The default chain accepts health checks. It must not forward by SNI: Envoy has a service's cluster before and after the chain that
		// checks its intentions.
		rest := &listenerv3.FilterChain{Filters: []*listenerv3.Filter{g.toCluster("", "terminating_gateway."+at.Name)}}
		l := g.bySNI(at, corev3.TrafficDirection_INBOUND, append(slices.Clip(chains), rest)...)
		if len(refusals) > 0 {
			recordReason(l, refusalKey, errors.Join(refusals...))
		}
		if len(skipped) > 0 {
			recordReason(l, ignoredKey, errors.Join(skipped...))
		}
		g.add(Listener, nameOf(at), l, routes...)
		g.protective = append(g.protective, resourceID{Listener, nameOf(at)})
	}
}

// linkedRouteInputs is the cache key of a linked service's route.
type linkedRouteInputs struct {
	resolver               *api.ServiceResolverConfigEntry
	rewritesHost, sanitize bool
}

// linkedSettings returns a linked service's settings from config entries.
func (g *gateway) linkedSettings(in *proxy.Inbound) proxy.Sidecar {
	type key struct{ of *wire.ServiceConfigResponse }
	type read struct {
		proxy.Sidecar
		err error
	}
	r := cached(g.draft, key{in.Behind.Settings}, func() read {
		settings, err := proxy.SidecarOf(in.Behind.Settings.ProxyConfig)
		return read{settings, err}
	})
	g.warn("the settings of "+in.Service, r.err)
	return r.Sidecar
}

// linkedChainInputs is the cache key of a linked service's filter chain.
type linkedChainInputs struct {
	variant
	own               *wire.NodeService
	mesh              *api.MeshConfigEntry
	filters           *intentionFilters
	balancer          *api.LoadBalancer
	protocol, cluster string
	headersKB         int
}

// linkedBalancer returns a linked service's load balancing settings, or nil.
func linkedBalancer(in *proxy.Inbound) *api.LoadBalancer {
	if r := in.Behind.Resolver; r != nil {
		return r.LoadBalancer
	}
	return nil
}

// secretOf returns the name of the SDS secret with a service's leaf certificate.
func secretOf(service string) string { return leafSecret + ":" + service }

// linkedClusters adds a linked service's clusters and returns their server names. A cluster without a filter chain is omitted.
func (g *gateway) linkedClusters(in *proxy.Inbound, protocol string) (names []string) {
	b := in.Behind
	complete := func(c *clusterv3.Cluster, sni string) {
		if c.GetName() != sni {
			c.AltStatName = sni
		}
		g.keepAlive(c)
		if proxy.UsesHTTP2(protocol) {
			speakHTTP2(c)
		}
	}
	if b.Link.ServiceKind != wire.GatewayServiceDestination {
		type inputs struct {
			resolver *api.ServiceResolverConfigEntry
			protocol string
		}
		for _, p := range g.Pools(in.Service, &b.Backend) {
			if !g.claimName(p.SNI) {
				continue
			}
			name := linkedName(in.Service, p.SNI)
			g.addPool(name, p, b.Link, inputs{b.Resolver, protocol}, func() *clusterv3.Cluster {
				cluster := g.poolCluster(name, b.Resolver)
				setLBPolicy(cluster, linkedBalancer(in))
				complete(cluster, p.SNI)
				return cluster
			})
			names = append(names, p.SNI)
		}
		return names
	}
	for _, address := range b.Settings.Destination.Addresses {
		sni := g.DestinationSNI(address, in.Service)
		if !g.claimName(sni) {
			continue
		}
		name := linkedName(in.Service, sni)
		cluster := g.poolCluster(name, nil)
		host := &endpointv3.LbEndpoint{HostIdentifier: &endpointv3.LbEndpoint_Endpoint{Endpoint: &endpointv3.Endpoint{Address: tcpAddress(address, b.Settings.Destination.Port)}}}
		if proxy.IsIP(address) {
			byIP(cluster, host)
		} else {
			g.byDNS(cluster, host)
		}
		complete(cluster, sni)
		originateTLS(cluster, b.Link)
		g.add(Cluster, name, cluster)
		names = append(names, sni)
	}
	return names
}

func file(path string) *corev3.DataSource {
	return &corev3.DataSource{Specifier: &corev3.DataSource_Filename{Filename: path}}
}

// linkedChain returns the filter chain for one of a linked service's server names.
func (g *gateway) linkedChain(in *proxy.Inbound, filters *intentionFilters, own *proxy.Sidecar, sni string) *listenerv3.FilterChain {
	cluster := linkedName(in.Service, sni)
	chain := &listenerv3.FilterChain{FilterChainMatch: forNames(sni), TransportSocket: g.fromPeers(secretOf(in.Service), in.Service, "", in.Peers)}
	prefix := "upstream." + identity.Local(in.Service).StatName(g.Datacenter)
	if !proxy.IsHTTP(own.Protocol) {
		chain.Filters = []*listenerv3.Filter{filters.connection, g.inboundToCluster(cluster, prefix, in.Service, connectionHash(linkedBalancer(in))...)}
		return chain
	}
	m := g.routed(own.Protocol, prefix, cluster)
	m.MaxRequestHeadersKb = cmp.Or(unlessZero(own.MaxRequestHeadersKB), m.GetMaxRequestHeadersKb())
	g.normalize(m)
	insert(m, filters.requests...)
	g.reportDenials(m, in.Service)
	if !g.nameCaller(m) && len(in.Peers) > 0 {
		keepForwardedCaller(m)
	}
	chain.Filters = []*listenerv3.Filter{networkFilter(httpManager, m)}
	return chain
}

// linkedRoute returns the route to one of a linked service's clusters. Host is rewritten for instances that have host names.
// sanitize removes X-Forwarded-Client-Cert.
func linkedRoute(in *proxy.Inbound, cluster string, sanitize bool) *routev3.RouteConfiguration {
	to := &routev3.RouteAction{ClusterSpecifier: &routev3.RouteAction_Cluster{Cluster: cluster}}
	if in.Behind.RewritesHost() {
		to.HostRewriteSpecifier = &routev3.RouteAction_AutoHostRewrite{AutoHostRewrite: boolean(true)}
	}
	if r := in.Behind.Resolver; r != nil {
		to.HashPolicy = hashPolicies(r.LoadBalancer)
		if r.RequestTimeout > 0 {
			to.Timeout = duration(r.RequestTimeout)
		}
	}
	routes := &routev3.RouteConfiguration{Name: cluster, ValidateClusters: boolean(true), VirtualHosts: []*routev3.VirtualHost{{
		Name: cluster, Domains: []string{"*"}, Routes: []*routev3.Route{{Match: matchOf(nil), Action: &routev3.Route_Route{Route: to}}},
	}}}
	if sanitize {
		routes.RequestHeadersToRemove = []string{clientCert}
	}
	return routes
}
