package envoy

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	"github.com/hashicorp/consul/api"
	"google.golang.org/protobuf/proto"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	outboundListenerID  = "outbound_listener"
	originalDestination = "original-destination"
)

// transparent adds the listener that receives a transparent proxy's redirected connections. It matches them by their original
// destination.
func (c *draft) transparent(upstreams []*upstream) {
	if c.Service.Proxy.Mode != string(api.ProxyModeTransparent) {
		return
	}
	r := &redirected{Interception: c.Interception(), taken: map[string]bool{}, chains: map[string]*listenerv3.FilterChain{}}
	c.problems = append(c.problems, r.Problems...)
	r.filters = append(r.filters, c.listenerFilter(originalDst))
	c.destinations(r)
	c.redirectPorts(r, upstreams)
	for _, u := range upstreams {
		if u.Port == nil {
			r.addEverywhere(r.Addresses[u.Upstream], cached(c, c.inputsOf(u), func() *listenerv3.Filter { return c.upstreamFilter(u) }))
		}
	}
	c.passThrough(r)
	r.addEverywhere(r.Pending) // a chain without filters closes connections

	hosts, port := c.OutboundHosts(), c.OutboundPort()
	name := listenerName(outboundListenerID, hosts[0], port)
	l := c.listener(name, tcpAddress(hosts[0], port), corev3.TrafficDirection_OUTBOUND)
	for _, host := range hosts[1:] {
		l.AdditionalAddresses = append(l.AdditionalAddresses, &listenerv3.AdditionalAddress{Address: tcpAddress(host, port)})
	}
	l.ListenerFilters = r.filters
	for _, key := range slices.Sorted(maps.Keys(r.chains)) { // a different order would make Envoy drain connections
		l.FilterChains = append(l.FilterChains, r.chains[key])
	}
	if c.Mesh == nil || !c.Mesh.TransparentProxy.MeshDestinationsOnly {
		c.add(Cluster, originalDestination, toOriginalDestination(originalDestination))
		l.DefaultFilterChain = &listenerv3.FilterChain{Filters: []*listenerv3.Filter{c.toCluster(originalDestination, "upstream."+originalDestination)}}
	}
	if len(l.FilterChains) > 0 || l.DefaultFilterChain != nil {
		c.add(Listener, name, l, r.routes...)
	}
}

// redirected collects the outbound listener's filter chains. Envoy NACKs the listener if two have the same match, so an address
// belongs to the first chain that claims it.
type redirected struct {
	*proxy.Interception
	filters []*listenerv3.ListenerFilter
	routes  []string                           // that the filter chains need
	taken   map[string]bool                    // address:port pairs
	chains  map[string]*listenerv3.FilterChain // by sort key
	ports   []int                              // the ports that have their own filter chains
}

// addEverywhere adds a filter for some IP addresses on any port. For a port that has its own filter chains, Envoy considers no
// others, so the filter is repeated for each such port.
func (r *redirected) addEverywhere(addresses []string, filters ...*listenerv3.Filter) {
	r.add(addresses, 0, filters...)
	for _, port := range r.ports {
		r.add(addresses, port, filters...)
	}
}

// add adds a filter chain for connections to a port at some IP addresses or host names. The address "" and port 0 match all.
func (r *redirected) add(addresses []string, port int, filters ...*listenerv3.Filter) {
	match, first := &listenerv3.FilterChainMatch{}, ""
	if port != 0 {
		match.DestinationPort = number(port)
	}
	for _, a := range slices.Sorted(slices.Values(addresses)) {
		a = wire.CanonicalAddress(a)
		key := proxy.HostPort(a, port)
		if r.taken[key] {
			continue
		}
		r.taken[key], first = true, cmp.Or(first, key)
		if ip, err := netip.ParseAddr(a); err == nil {
			match.PrefixRanges = append(match.PrefixRanges, &corev3.CidrRange{AddressPrefix: a, PrefixLen: number(ip.BitLen())})
		} else if a != "" {
			match.ServerNames = append(match.ServerNames, a)
		}
	}
	if first != "" {
		r.chains[first] = &listenerv3.FilterChain{FilterChainMatch: match, Filters: filters}
	}
}

// toOriginalDestination returns a cluster that connects to a connection's original destination.
func toOriginalDestination(name string) *clusterv3.Cluster {
	return &clusterv3.Cluster{
		Name: name, ClusterDiscoveryType: &clusterv3.Cluster_Type{Type: clusterv3.Cluster_ORIGINAL_DST}, LbPolicy: clusterv3.Cluster_CLUSTER_PROVIDED,
		ConnectTimeout: milliseconds(defaultConnectTimeoutMs),
	}
}

// passThrough adds the clusters and filter chains for instances that are dialed directly.
func (c *draft) passThrough(r *redirected) {
	for _, to := range r.Direct {
		name := passthroughName(to)
		type inputs struct {
			timeout time.Duration
			variant
		}
		c.addCached(Cluster, name, inputs{to.ConnectTimeout, c.variant}, func() proto.Message {
			cluster := toOriginalDestination(name)
			if to.ConnectTimeout > 0 {
				cluster.ConnectTimeout = duration(to.ConnectTimeout)
			}
			cluster.TransportSocket = c.toMesh(to.SNI, spiffeID(c.Roots.TrustDomain, to.Datacenter, to.Service))
			return cluster
		})
		r.addEverywhere(to.Addresses, c.toCluster(name, "upstream."+identity.Local(to.Service).StatName(to.Datacenter)))
	}
}
