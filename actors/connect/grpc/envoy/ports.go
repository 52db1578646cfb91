package envoy

import (
	"slices"

	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// portClusterPrefix starts the cluster names of the local service's named ports.
const portClusterPrefix = localApp + "~"

// portCluster returns the cluster name of one of the local service's named ports.
func (c *draft) portCluster(p wire.ServicePort) string {
	if p.Port == c.Service.Proxy.LocalServicePort {
		return c.app
	}
	return portClusterPrefix + p.Name
}

// portClusters adds the clusters of the local service's named ports.
func (c *draft) portClusters(own proxy.Sidecar) {
	for _, p := range c.Service.Proxy.LocalServicePorts {
		if name := c.portCluster(p); name != c.app {
			c.add(Cluster, name, c.appCluster(own, name, own.Protocol, p.Port))
		}
	}
}

// portChains adds a filter chain for each named port to the public listener. They enforce the same intentions as the default chain.
func (c *draft) portChains(l *listenerv3.Listener, own proxy.Sidecar, in *proxy.Inbound, g *intentionFilters) {
	for _, p := range c.Service.Proxy.LocalServicePorts {
		chain := c.publicChain(own, in, g, c.portCluster(p))
		chain.FilterChainMatch = &listenerv3.FilterChainMatch{ApplicationProtocols: []string{proxy.PortALPN(p.Name)}}
		l.FilterChains = append(l.FilterChains, chain)
	}
	c.rejectOtherPorts(l)
}

// rejectOtherPorts makes the public listener of a service with named ports close connections to any port that has no filter chain.
// They would otherwise reach the default port.
func (c *draft) rejectOtherPorts(l *listenerv3.Listener) {
	if len(c.Service.Proxy.LocalServicePorts) == 0 {
		return
	}
	l.FilterChains = append(l.FilterChains, &listenerv3.FilterChain{FilterChainMatch: &listenerv3.FilterChainMatch{ApplicationProtocols: []string{proxy.AnyPortALPN}}})
	shared := c.listenerFilter(tlsInspector)
	if slices.ContainsFunc(l.GetListenerFilters(), func(f *listenerv3.ListenerFilter) bool { return f.GetName() == shared.GetName() }) {
		return
	}
	inspector := &listenerv3.ListenerFilter{Name: shared.GetName(), ConfigType: shared.GetConfigType()}
	if port := int32(c.permissivePort()); port != 0 { // a plaintext client may wait for the server to speak first
		inspector.FilterDisabled = &listenerv3.ListenerFilterChainMatchPredicate{
			Rule: &listenerv3.ListenerFilterChainMatchPredicate_DestinationPortRange{DestinationPortRange: &typev3.Int32Range{Start: port, End: port + 1}},
		}
	}
	l.ListenerFilters = append(l.ListenerFilters, inspector)
}

// redirectPorts adds the outbound filter chains for upstreams that lead to named ports. They match the port's number.
func (c *draft) redirectPorts(r *redirected, upstreams []*upstream) {
	for _, u := range upstreams {
		if u.Port == nil {
			continue
		}
		for _, port := range u.Port.Numbers {
			if !slices.Contains(r.ports, port) {
				r.ports = append(r.ports, port)
			}
			r.add(r.Addresses[u.Upstream], port, c.upstreamFilter(u))
		}
	}
}
