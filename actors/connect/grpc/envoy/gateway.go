package envoy

import (
	"errors"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/actor-consul/consul/actors/lib/mesh/envoytype"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// gateway is a gateway's configuration while it is being built.
type gateway struct {
	*draft
	proxy.Gateway                   // its settings
	forwarding    *proxy.Forwarding // nil: the forwarded headers are unchanged
	serverNames   proxy.TakenNames  // see claimName
}

// gateway builds a gateway's configuration.
func (c *draft) gateway() {
	settings, err := proxy.GatewayOf(c.Service.Proxy.Config)
	c.warn("Proxy.Config", err)
	c.setVariant(settings.FetchTimeoutMs, settings.MaxRequestHeadersKB, settings.MeshGatewayConnectionAgeMs)
	c.trace(settings.ListenerTracing)
	forwarding, err := settings.Forwarding()
	c.warn("Proxy.Config", err)
	g := &gateway{c, settings, forwarding, proxy.TakenNames{}}
	c.resources.Final[Cluster] = true
	switch c.Service.Kind {
	case wire.ServiceKindIngressGateway:
		c.resources.Final[Listener], c.resources.Final[Route] = true, true
		g.ingress()
	case wire.ServiceKindAPIGateway:
		c.resources.Final[Listener], c.resources.Final[Route] = true, true
		g.api()
	case wire.ServiceKindTerminatingGateway:
		g.terminating()
	case wire.ServiceKindMeshGateway:
		g.mesh()
	}
}

// nameOf returns the listener name for one of a gateway's bind addresses.
func nameOf(at proxy.Binding) string { return listenerName(at.Name, at.Address, at.Port) }

// empty returns an empty message of a type in envoy.extensions.
func empty(name string) *anypb.Any {
	return &anypb.Any{TypeUrl: envoytype.Prefix + "envoy.extensions." + name}
}

// readSNI adds the TLS inspector to a listener, so that filter chains can match on SNI.
func readSNI(l *listenerv3.Listener) {
	l.ListenerFilters = append(l.ListenerFilters, &listenerv3.ListenerFilter{
		Name: "envoy.filters.listener.tls_inspector", ConfigType: &listenerv3.ListenerFilter_TypedConfig{TypedConfig: empty("filters.listener.tls_inspector.v3.TlsInspector")},
	})
}

// forNames matches connections whose SNI is one of the names.
func forNames(names ...string) *listenerv3.FilterChainMatch {
	return &listenerv3.FilterChainMatch{ServerNames: names}
}

var errWildcardName = errors.New("Envoy cannot match a server name that contains *: rename the service")

// claimName reports whether a service may have a filter chain for a server name. Envoy would NACK the whole listener for a partial
// wildcard, or for two names that differ only in case.
func (g *gateway) claimName(name string) bool {
	if strings.Contains(name, "*") {
		g.problems = append(g.problems, proxy.Refusal("the server name "+name, errWildcardName))
		return false
	}
	err := g.serverNames.Take(name)
	if err != nil {
		g.problems = append(g.problems, err)
	}
	return err == nil
}

// toNamedCluster returns filters that forward a connection to the cluster named by its SNI, or close it if there is no such cluster.
func (g *gateway) toNamedCluster(statPrefix string) []*listenerv3.Filter {
	return []*listenerv3.Filter{
		{Name: "envoy.filters.network.sni_cluster", ConfigType: &listenerv3.Filter_TypedConfig{TypedConfig: empty("filters.network.sni_cluster.v3.SniCluster")}},
		g.toCluster("", statPrefix),
	}
}

// bySNI returns a listener whose filter chains are selected by SNI.
func (g *gateway) bySNI(at proxy.Binding, direction corev3.TrafficDirection, chains ...*listenerv3.FilterChain) *listenerv3.Listener {
	l := g.listener(nameOf(at), tcpAddress(at.Address, at.Port), direction)
	l.FilterChains = chains
	readSNI(l)
	return l
}
