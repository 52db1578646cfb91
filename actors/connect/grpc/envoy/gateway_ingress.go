package envoy

import (
	"strconv"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// ingress builds an ingress gateway's configuration.
func (g *gateway) ingress() {
	if g.Ingress.Entry == nil {
		return
	}
	g.secrets(map[string]*wire.IssuedCert{leafSecret: g.Ingress.Leaf})
	for _, u := range g.Upstreams {
		g.chainClusters(u, g.settingsOf(u))
	}
	for i := range g.Ingress.Entry.Listeners {
		l := &g.Ingress.Entry.Listeners[i]
		services := g.ServedAt(i)
		if proxy.IsHTTP(l.Protocol) {
			g.ingressRequests(l, services)
		} else if len(services) > 0 {
			g.ingressConnections(l, services[0].To)
		}
	}
}

// ingressConnections adds a TCP listener for a service.
func (g *gateway) ingressConnections(l *api.IngressListener, to *proxy.Upstream) {
	socket, err := g.ingressTLS(l)
	if err != nil {
		g.warn("the listener on port "+strconv.Itoa(l.Port), err)
		return
	}
	g.connections(l.Port, to, false, []*listenerv3.FilterChain{{Filters: []*listenerv3.Filter{g.toChain(to.Chain, startCluster(to), "upstream."+labelOf(to))}, TransportSocket: socket}})
}

// connections adds a TCP listener for a service at each of the gateway's bind addresses.
func (g *gateway) connections(port int, to *proxy.Upstream, bySNI bool, chains []*listenerv3.FilterChain) {
	for _, host := range g.BoundHosts(g.Gateway) {
		name := listenerName(to.ID, host, port)
		listener := g.listener(name, tcpAddress(host, port), corev3.TrafficDirection_OUTBOUND)
		listener.FilterChains = chains
		if bySNI {
			readSNI(listener)
		}
		g.add(Listener, name, listener)
	}
}

// ingressRequests adds an HTTP listener and the routes to its services. A service with its own certificate also gets its own
// route configuration.
func (g *gateway) ingressRequests(l *api.IngressListener, services []proxy.Served) {
	route := strconv.Itoa(l.Port)
	socket, err := g.ingressTLS(l)
	if err != nil {
		g.warn("the listener on port "+route, err)
		return
	}
	var chains []*listenerv3.FilterChain
	var routes []string
	shared := services[:0:0]
	for _, s := range services {
		tls := g.ownTLS(l, s.IngressService)
		if tls == nil {
			shared = append(shared, s)
			continue
		}
		own := route + "_" + s.To.ID
		routes = append(routes, own)
		chains = append(chains, &listenerv3.FilterChain{
			FilterChainMatch: forNames(proxy.ServerNames(s.Hosts)...), Filters: []*listenerv3.Filter{g.byRoutes(l.Protocol, own)},
			TransportSocket: tls,
		})
		g.add(Route, own, g.virtualHosts(own, proxy.HostsOf(l.Port, []proxy.Served{s})))
	}
	bySNI := len(chains) > 0
	if len(shared) > 0 || !bySNI {
		routes = append(routes, route)
		chains = append(chains, &listenerv3.FilterChain{Filters: []*listenerv3.Filter{g.byRoutes(l.Protocol, route)}, TransportSocket: socket})
		g.add(Route, route, g.virtualHosts(route, proxy.HostsOf(l.Port, shared)))
	}
	g.requests(l.Protocol, l.Port, bySNI, chains, routes)
}

// requests adds an HTTP listener at each of the gateway's bind addresses.
func (g *gateway) requests(protocol string, port int, bySNI bool, chains []*listenerv3.FilterChain, routes []string) {
	chains, err := withForwarding(chains, g.forwarding, g.version)
	for _, host := range g.BoundHosts(g.Gateway) {
		name := listenerName(protocol, host, port)
		if err != nil {
			g.addClosed(name, tcpAddress(host, port), corev3.TrafficDirection_OUTBOUND, err)
			continue
		}
		listener := g.listener(name, tcpAddress(host, port), corev3.TrafficDirection_OUTBOUND)
		listener.FilterChains = chains
		if bySNI {
			readSNI(listener)
		}
		g.add(Listener, name, listener, routes...)
	}
}

// virtualHosts returns a route configuration that selects services by Host header.
func (g *gateway) virtualHosts(name string, hosts []proxy.VirtualHost) *routev3.RouteConfiguration {
	clusters := map[string]string{}
	for _, u := range g.Upstreams {
		for target, cluster := range g.pinnedClusters(u) {
			if g.API != nil {
				target = u.ScopedID(target)
			}
			clusters[target] = cluster
		}
	}
	c := &routev3.RouteConfiguration{Name: name, ValidateClusters: boolean(true)}
	for _, h := range hosts {
		routes := chainRoutes(h.Chain, g.hostClusters(h, clusters))
		applyShares(routes, h)
		for _, route := range routes {
			rewriteHost(route.GetRoute(), h.RequestHeaders)
		}
		host := &routev3.VirtualHost{Name: h.Name, Domains: h.Domains, Routes: withPolicies(routes, g.enforceable(h))}
		host.RequestHeadersToAdd, host.RequestHeadersToRemove = headerChanges(h.RequestHeaders)
		host.ResponseHeadersToAdd, host.ResponseHeadersToRemove = headerChanges(h.ResponseHeaders)
		c.VirtualHosts = append(c.VirtualHosts, host)
	}
	return c
}

// hostClusters selects a virtual host's clusters, given their names by target ID. An aggregate cluster includes all failover targets,
// so a narrowed resolver uses one member directly.
func (g *gateway) hostClusters(h proxy.VirtualHost, names map[string]string) resolverCluster {
	return func(r *wire.DiscoveryResolver) string {
		position, narrowed := h.Narrowed[r]
		if !narrowed {
			return names[r.Target]
		}
		if member := failoverName(position, names[r.Target]); g.resources.Of[Cluster][member] != nil {
			return member
		}
		return "" // a different target has taken the cluster's name
	}
}
