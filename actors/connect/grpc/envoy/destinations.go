package envoy

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/proto"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
)

// destinations adds the resources for destinations: hosts outside the mesh that are reached through terminating gateways.
// Connections are matched by IP address, SNI or Host header.
func (c *draft) destinations(r *redirected) {
	hosts := map[int][]*routev3.VirtualHost{} // by port
	protocols := map[int]string{}
	byName := false
	for _, u := range c.Upstreams {
		if u.Destination == nil {
			continue
		}
		port, protocol := u.Destination.Port, cmp.Or(u.Destination.Protocol, "tcp")
		if !slices.Contains(r.ports, port) {
			r.ports = append(r.ports, port)
		}
		for _, address := range r.Addresses[u] {
			name := c.destinationCluster(u, address)
			if proxy.IsHTTP(protocol) {
				hosts[port] = append(hosts[port], hostOf(name, address, port))
				protocols[port] = cmp.Or(protocols[port], protocol)
				continue
			}
			byName = byName || !proxy.IsIP(address)
			r.add([]string{address}, port, c.toCluster(name, "upstream."+name))
		}
	}
	if byName {
		r.filters = append(r.filters, c.listenerFilter(tlsInspector))
	}
	if len(hosts) > 0 {
		r.filters = append(r.filters, c.listenerFilter(httpInspector))
	}
	for port, all := range hosts {
		name := c.DestinationSNI(strconv.Itoa(port), "~http")
		c.add(Route, name, &routev3.RouteConfiguration{Name: name, ValidateClusters: boolean(true), VirtualHosts: distinct(all)})
		r.routes = append(r.routes, name)
		r.add([]string{""}, port, c.outboundFilter(protocols[port], name, name, ""))
	}
	slices.Sort(r.routes)
}

// destinationCluster adds the cluster for one of a destination's addresses, and returns its name. Its endpoints are the
// terminating gateways, which identify the address by SNI.
func (c *draft) destinationCluster(u *proxy.Upstream, address string) string {
	name := c.DestinationSNI(address, u.Settings.DestinationName)
	c.addCached(Cluster, name, c.variant, func() proto.Message {
		cluster := c.instanceCluster(name, defaultConnectTimeoutMs*time.Millisecond, proxy.ToUpstream{})
		cluster.AltStatName, cluster.CommonLbConfig = name, noPanicMode()
		cluster.TransportSocket = c.toMesh(name, spiffeID(c.Roots.TrustDomain, c.Datacenter, u.Settings.DestinationName))
		return cluster
	}, name)
	c.endpoints(name, u.Targets[""], false)
	return name
}

// hostOf returns the virtual host for a destination address. Clients include a non-default port in the Host header.
func hostOf(cluster, address string, port int) *routev3.VirtualHost {
	domains := []string{address}
	if port != 80 {
		domains = append(domains, proxy.HostPort(address, port))
	}
	return &routev3.VirtualHost{Name: cluster, Domains: domains, Routes: []*routev3.Route{{
		Match:  matchOf(nil),
		Action: &routev3.Route_Route{Route: &routev3.RouteAction{ClusterSpecifier: &routev3.RouteAction_Cluster{Cluster: cluster}}},
	}}}
}

// distinct drops the domains that an earlier virtual host has taken. Envoy would NACK the whole route configuration.
func distinct(hosts []*routev3.VirtualHost) []*routev3.VirtualHost {
	seen := map[string]bool{}
	return slices.DeleteFunc(hosts, func(h *routev3.VirtualHost) bool {
		h.Domains = slices.DeleteFunc(h.GetDomains(), func(domain string) bool {
			domain = strings.ToLower(domain)
			defer func() { seen[domain] = true }()
			return seen[domain]
		})
		return len(h.GetDomains()) == 0
	})
}
