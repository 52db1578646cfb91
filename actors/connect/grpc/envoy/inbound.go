package envoy

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	httpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	"google.golang.org/protobuf/proto"

	"github.com/actor-consul/consul/actors/lib/mesh/envoytype"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
)

// publicListenerID is the name prefix of the listener that accepts inbound connections for the service.
const publicListenerID = "public_listener"

// publicListener adds the listener for inbound connections.
func (c *draft) publicListener(own proxy.Sidecar, in *proxy.Inbound) {
	if own.PublicListener != "" {
		c.ownListener(own, in)
		return
	}
	g, err := c.intentionFiltersFor(in, proxy.IsHTTP(own.Protocol))
	if err != nil {
		return
	}
	address, port := c.inboundAddress(own), cmp.Or(own.BindPort, c.Service.Port)
	name := listenerName(publicListenerID, address, port)
	l := c.listener(name, tcpAddress(address, port), corev3.TrafficDirection_INBOUND)
	l.ConnectionBalanceConfig = c.balance("balance_inbound_connections", own.BalanceInboundConnections)
	l.FilterChains = []*listenerv3.FilterChain{c.publicChain(own, in, g, c.app)}
	c.permit(l)
	c.portChains(l, own, in, g)
	c.public = name
	c.add(Listener, name, l)
}

// publicChain returns a filter chain that terminates mTLS, enforces intentions and forwards to a cluster of the local service.
func (c *draft) publicChain(own proxy.Sidecar, in *proxy.Inbound, g *intentionFilters, cluster string) *listenerv3.FilterChain {
	chain := &listenerv3.FilterChain{TransportSocket: c.fromPeers(leafSecret, in.Service, own.Protocol, in.Peers)}
	if !proxy.IsHTTP(own.Protocol) {
		chain.Filters = append(chain.Filters, g.connection)
	}
	if own.MaxInboundConnections > 0 {
		limit, err := typedConfig("filters.network.connection_limit.v3.ConnectionLimit", fields{"stat_prefix": "inbound_connection_limit", "max_connections": own.MaxInboundConnections})
		c.problem("max_inbound_connections", err)
		chain.Filters = append(chain.Filters, &listenerv3.Filter{Name: "envoy.filters.network.connection_limit", ConfigType: &listenerv3.Filter_TypedConfig{TypedConfig: limit}})
	}
	if proxy.IsHTTP(own.Protocol) {
		chain.Filters = append(chain.Filters, networkFilter(httpManager, c.inboundRequests(own, g, len(in.Peers) > 0, cluster)))
		c.jwksClusters(g.providers)
	} else {
		chain.Filters = append(chain.Filters, c.inboundToCluster(cluster, publicListenerID, ""))
	}
	return c.bindTrustDomains(chain, in.Peers)
}

// inboundAddress returns the address on which the proxy accepts connections.
func (c *draft) inboundAddress(own proxy.Sidecar) string {
	return cmp.Or(own.BindAddress, c.Service.Address, "0.0.0.0")
}

// balance returns the setting that balances a listener's connections across Envoy's workers. key is the setting's name, for warnings.
func (c *draft) balance(key, how string) *listenerv3.Listener_ConnectionBalanceConfig {
	switch how {
	case "exact_balance":
		return exactBalance()
	case "":
	default:
		c.warn(key, fmt.Errorf("unknown value %q is ignored: use exact_balance", how))
	}
	return nil
}

// inboundRequests returns the HTTP connection manager for inbound requests.
func (c *draft) inboundRequests(own proxy.Sidecar, g *intentionFilters, exported bool, cluster string) *httpv3.HttpConnectionManager {
	m := c.manager(own.Protocol, publicListenerID)
	m.RouteSpecifier = builtInRoute(publicListenerID, publicListenerID, cluster)
	route := m.GetRouteConfig().GetVirtualHosts()[0].GetRoutes()[0].GetRoute()
	if own.LocalRequestTimeoutMs != nil {
		route.Timeout = milliseconds(*own.LocalRequestTimeoutMs)
	}
	if own.LocalIdleTimeoutMs != nil {
		route.IdleTimeout = milliseconds(*own.LocalIdleTimeoutMs)
	}
	normalizeWith(m, c.SidecarNormalization())
	insert(m, g.requests...)
	c.reportDenials(m, "")
	if own.Protocol != "grpc" && c.nameCaller(m) {
		insert(m, callerToMetadata())
	} else if exported {
		keepForwardedCaller(m)
	}
	c.limitRate(m)
	return m
}

// keepForwardedCaller lets the RBAC filter see the header in which a mesh gateway names a peer's service. The inline route then removes
// it. A manager that uses RDS needs the removal in its route configuration.
func keepForwardedCaller(m *httpv3.HttpConnectionManager) {
	m.ForwardClientCertDetails = httpv3.HttpConnectionManager_FORWARD_ONLY
	if routes := m.GetRouteConfig(); routes != nil {
		routes.RequestHeadersToRemove = append(routes.RequestHeadersToRemove, clientCert)
	}
}

// nameCaller makes a connection manager set X-Forwarded-Client-Cert, unless the mesh config entry disables that.
func (c *draft) nameCaller(m *httpv3.HttpConnectionManager) bool {
	if c.sanitizesCaller() {
		return false
	}
	m.ForwardClientCertDetails = httpv3.HttpConnectionManager_APPEND_FORWARD
	m.SetCurrentClientCertDetails = allCertDetails()
	return true
}

func (c *draft) sanitizesCaller() bool {
	return c.Mesh != nil && c.Mesh.HTTP != nil && c.Mesh.HTTP.SanitizeXForwardedClientCert
}

// allCertDetails selects every field of X-Forwarded-Client-Cert.
func allCertDetails() *httpv3.HttpConnectionManager_SetCurrentClientCertDetails {
	return &httpv3.HttpConnectionManager_SetCurrentClientCertDetails{Subject: boolean(true), Cert: true, Chain: true, Dns: true, Uri: true}
}

// permit implements permissive mTLS: it forwards connections to the service's own port unchanged.
func (c *draft) permit(l *listenerv3.Listener) {
	port := c.permissivePort()
	if port == 0 {
		return
	}
	l.FilterChains = append(l.FilterChains, &listenerv3.FilterChain{
		FilterChainMatch: &listenerv3.FilterChainMatch{DestinationPort: number(port)},
		Filters:          []*listenerv3.Filter{c.toCluster(c.app, "permissive_"+publicListenerID)},
	})
	l.ListenerFilters = append(l.ListenerFilters, c.listenerFilter(originalDst))
}

// permissivePort returns the service port that accepts connections without mTLS, or 0.
func (c *draft) permissivePort() int {
	if c.Service.Proxy.Mode != "transparent" || c.Service.Proxy.MutualTLSMode != "permissive" {
		return 0
	}
	return max(c.Service.Proxy.LocalServicePort, 0)
}

// ownListener adds a custom public listener, with intentions and mTLS injected into each filter chain.
func (c *draft) ownListener(own proxy.Sidecar, in *proxy.Inbound) {
	l := new(listenerv3.Listener)
	if err := envoytype.Read(own.PublicListener, l); err != nil {
		c.problem("envoy_public_listener_json", err)
		return
	}
	chains := l.GetFilterChains()
	if l.GetDefaultFilterChain() != nil {
		chains = append(slices.Clone(chains), l.GetDefaultFilterChain())
	}
	for _, chain := range chains {
		if err := c.protect(chain, in, proxy.IsHTTP(own.Protocol)); err != nil {
			c.problem("envoy_public_listener_json", err)
			return
		}
		chain.TransportSocket = c.fromPeers(leafSecret, in.Service, own.Protocol, in.Peers)
		c.bindTrustDomains(chain, in.Peers)
	}
	if len(c.Service.Proxy.LocalServicePorts) > 1 {
		c.warn("envoy_public_listener_json", errors.New("a custom public listener serves only the default port; connections to other named ports are closed"))
	}
	c.rejectOtherPorts(l)
	c.public = l.GetName()
	c.add(Listener, c.public, l)
}

// protect injects the intention filters into a filter chain: into its HTTP connection manager, or else before all other filters.
func (c *draft) protect(chain *listenerv3.FilterChain, in *proxy.Inbound, http bool) error {
	m := new(httpv3.HttpConnectionManager)
	at := slices.IndexFunc(chain.GetFilters(), func(f *listenerv3.Filter) bool { return f.GetTypedConfig().MessageIs(m) })
	g, err := c.intentionFiltersFor(in, http && at >= 0)
	if err != nil {
		return err
	}
	if !http || at < 0 {
		chain.Filters = append([]*listenerv3.Filter{g.connection}, chain.Filters...)
		return nil
	}
	if err := proto.Unmarshal(chain.Filters[at].GetTypedConfig().GetValue(), m); err != nil {
		return err
	}
	c.normalize(m)
	ignoreUpgrades(m)
	if len(in.Peers) > 0 && m.GetForwardClientCertDetails() == httpv3.HttpConnectionManager_SANITIZE && m.GetRouteConfig() != nil {
		keepForwardedCaller(m)
	}
	prepend(m, g.requests...)
	c.jwksClusters(g.providers)
	chain.Filters[at] = networkFilter(chain.Filters[at].GetName(), m)
	return nil
}
