package envoy

import (
	"cmp"
	"errors"
	"strings"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	httpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"

	"github.com/actor-consul/consul/actors/lib/mesh/envoytype"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// sidecar builds a sidecar's configuration.
func (c *draft) sidecar(b *Builder) {
	own, in := c.ownSettings(), c.Inbound[0]
	c.setVariant(own.FetchTimeoutMs, own.MaxRequestHeadersKB, own.MeshGatewayConnectionAgeMs)
	c.cacheSection(secretInputs{c.Roots, in.Leaf}, func() { c.secrets(map[string]*wire.IssuedCert{leafSecret: in.Leaf}) })
	c.cacheSection(appInputs{c.variant, c.Service}, func() {
		c.trace(own.ListenerTracing)
		c.app = c.localCluster(own)
		c.portClusters(own)
	})
	c.cacheSection(c.inboundInputsOf(in), func() {
		if c.publicListener(own, in); len(c.resources.Of[Listener]) == 0 {
			c.closePublicListener(own)
		}
		c.expose(own, in)
	})
	c.protective = append(c.protective, resourceID{Listener, c.public})
	b.outbound = c.cacheLargeSection(b.outbound, c.outboundInputsOf(), c.outbound)
	c.extend(b, own.Protocol)
}

// closePublicListener replaces a public listener that cannot be built. Envoy must not keep the old one, whose intentions are outdated.
func (c *draft) closePublicListener(own proxy.Sidecar) {
	cause := errors.Join(c.problems...)
	address, port := c.inboundAddress(own), cmp.Or(own.BindPort, c.Service.Port)
	c.public, c.problems, c.resources.Partial = listenerName(publicListenerID, address, port), nil, false
	c.addClosed(c.public, tcpAddress(address, port), corev3.TrafficDirection_INBOUND, cause)
}

// secretInputs is the cache key of a sidecar's secrets.
type secretInputs struct {
	roots *wire.IndexedCARoots
	leaf  *wire.IssuedCert
}

// trace parses envoy_listener_tracing_json.
func (c *draft) trace(text string) {
	if text == "" {
		return
	}
	tracing := new(httpv3.HttpConnectionManager_Tracing)
	if err := envoytype.Read(text, tracing); err != nil {
		c.warn("envoy_listener_tracing_json", err)
		return
	}
	c.tracing = tracing
}

// localCluster adds the local service's cluster and returns its name.
func (c *draft) localCluster(own proxy.Sidecar) string {
	if own.LocalCluster != "" {
		custom := new(clusterv3.Cluster)
		err := envoytype.Read(own.LocalCluster, custom)
		if err == nil {
			c.add(Cluster, custom.GetName(), custom)
			return custom.GetName()
		}
		c.warn("envoy_local_cluster_json", err)
	}
	c.add(Cluster, localApp, c.appCluster(own, localApp, own.Protocol, c.Service.Proxy.LocalServicePort))
	return localApp
}

// mayUse reports whether a listener may forward to one of the local service's clusters. A custom public listener names its own.
func (c *draft) mayUse(own proxy.Sidecar, cluster string) bool {
	exposed := c.Service.Proxy.Expose
	return own.PublicListener == "" || strings.Contains(own.PublicListener, cluster) || exposed.Checks || len(exposed.Paths) > 0
}

// appCluster returns a cluster for one of the local service's ports, or for its Unix socket.
func (c *draft) appCluster(own proxy.Sidecar, name, protocol string, port int) *clusterv3.Cluster {
	address := tcpAddress(cmp.Or(c.Service.Proxy.LocalServiceAddress, "127.0.0.1"), port)
	if path := c.Service.Proxy.LocalServiceSocketPath; path != "" {
		address = unixAddress(path, 0)
	}
	cluster := &clusterv3.Cluster{
		Name: name, ClusterDiscoveryType: &clusterv3.Cluster_Type{Type: clusterv3.Cluster_STATIC}, ConnectTimeout: milliseconds(own.LocalConnectTimeoutMs),
		LoadAssignment: &endpointv3.ClusterLoadAssignment{ClusterName: name, Endpoints: []*endpointv3.LocalityLbEndpoints{{
			LbEndpoints: []*endpointv3.LbEndpoint{{HostIdentifier: &endpointv3.LbEndpoint_Endpoint{Endpoint: &endpointv3.Endpoint{Address: address}}}},
		}}},
	}
	if err := checkAddress(address); err != nil {
		cluster.LoadAssignment.Endpoints = nil
		if c.mayUse(own, name) {
			c.problems = append(c.problems, proxy.Refusal("the cluster "+name, err))
		}
	}
	if proxy.UsesHTTP2(protocol) {
		speakHTTP2(cluster)
	}
	limits := own.LocalLimits
	if limits.MaxConnections == nil && own.MaxInboundConnections > 0 {
		limits.MaxConnections = &own.MaxInboundConnections
	}
	if limits != (proxy.Limits{}) {
		cluster.CircuitBreakers = circuitBreakers(limits)
	}
	return cluster
}
