package fields

import (
	"bytes"
	"fmt"
	"math"
	"net/netip"
	"slices"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	httpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	tcpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/tcp_proxy/v3"

	"github.com/actor-consul/consul/actors/connect/grpc/envoy"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
)

// envoyModel follows connections through one proxy's xDS resources, and records where they end.
type envoyModel struct {
	*teams
	*envoy.Resources
	seen facts
}

func (w *teams) observeEnvoy(seen facts, name string, snap *proxy.Snapshot) {
	resources, _ := (&envoy.Builder{EnvoyVersion: "1.40.0", SystemRoots: someRoots}).Build(snap) // a warning is not an effect
	m := envoyModel{w, resources, seen}
	for id, r := range m.Of[envoy.Listener] {
		l := new(listenerv3.Listener)
		if w.must(r.Body.UnmarshalTo(l)); l.GetAddress().GetSocketAddress().GetPortValue() == uint32(snap.OutboundPort()) {
			for _, address := range w.dialed() {
				m.follow(fmt.Sprint(name, " to ", address), m.match(l, address))
			}
			continue
		}
		for _, chain := range l.GetFilterChains() {
			m.follow(fmt.Sprint(name, " ", id, " ", chain.GetFilterChainMatch().GetServerNames()), chain)
		}
	}
	for cluster := range m.Of[envoy.Cluster] {
		if description := m.describe(cluster); snap.Mesher != nil { // a mesh gateway selects clusters by SNI
			seen[name+" cluster "+cluster] = description
		}
	}
	for _, r := range m.Of[envoy.Route] {
		m.findSecrets(r)
	}
}

// findSecrets records the header values that would expand to A's private data.
func (m envoyModel) findSecrets(r *envoy.Resource) {
	config := new(routev3.RouteConfiguration)
	m.must(r.Body.UnmarshalTo(config))
	for _, host := range config.GetVirtualHosts() {
		for _, route := range host.GetRoutes() {
			headers := slices.Concat(route.GetRequestHeadersToAdd(), route.GetResponseHeadersToAdd())
			for _, split := range route.GetRoute().GetWeightedClusters().GetClusters() {
				headers = slices.Concat(headers, split.GetRequestHeadersToAdd(), split.GetResponseHeadersToAdd())
			}
			for _, h := range headers {
				if slices.Contains(privateVariables, h.GetHeader().GetValue()) {
					m.seen["secrets in headers"] = h.GetHeader().GetValue()
				}
			}
		}
	}
}

// match selects a filter chain for a connection without SNI as Envoy does: by port and then by address, without backtracking.
func (m envoyModel) match(l *listenerv3.Listener, to netip.AddrPort) *listenerv3.FilterChain {
	chains := slices.DeleteFunc(slices.Clone(l.GetFilterChains()), func(c *listenerv3.FilterChain) bool {
		return c.GetFilterChainMatch().GetTransportProtocol() == "consul.reasons" // it matches no connection
	})
	narrow := func(tests ...func(*listenerv3.FilterChainMatch) bool) (found []*listenerv3.FilterChain) {
		for i := 0; i < len(tests) && len(found) == 0; i++ {
			found = slices.DeleteFunc(slices.Clone(chains), func(c *listenerv3.FilterChain) bool { return !tests[i](c.GetFilterChainMatch()) })
		}
		return found
	}
	chains = narrow(
		func(c *listenerv3.FilterChainMatch) bool {
			return c.GetDestinationPort().GetValue() == uint32(to.Port())
		},
		func(c *listenerv3.FilterChainMatch) bool { return c.GetDestinationPort() == nil },
	)
	contains := func(r *corev3.CidrRange) bool { return m.parseIP(r.GetAddressPrefix()) == to.Addr() }
	chains = narrow(
		func(c *listenerv3.FilterChainMatch) bool { return slices.ContainsFunc(c.GetPrefixRanges(), contains) },
		func(c *listenerv3.FilterChainMatch) bool {
			return len(c.GetPrefixRanges())+len(c.GetServerNames()) == 0
		},
	)
	if len(chains) > 1 {
		m.seen[rejectedUpdate] = fmt.Sprint("several filter chains match ", to)
	}
	return append(chains, l.GetDefaultFilterChain())[0]
}

// rejectedUpdate is the fact that Envoy would NACK a response, which also holds A's resources.
const rejectedUpdate = "an xDS update is rejected"

func (m envoyModel) parseIP(address string) netip.Addr {
	ip, err := netip.ParseAddr(address)
	if err != nil || ip.Zone() != "" {
		m.seen[rejectedUpdate] = address
	}
	return ip
}

// follow records the clusters that a filter chain leads to, for each virtual host.
func (m envoyModel) follow(name string, chain *listenerv3.FilterChain) {
	for _, filter := range chain.GetFilters() {
		tcp, manager := new(tcpv3.TcpProxy), new(httpv3.HttpConnectionManager)
		if filter.GetTypedConfig().UnmarshalTo(tcp) == nil {
			m.seen[name] = m.describe(tcp.GetCluster())
		}
		if filter.GetTypedConfig().UnmarshalTo(manager) != nil {
			continue
		}
		if bytes.Contains(filter.GetTypedConfig().GetValue(), []byte("aws_lambda")) {
			m.seen[name+" uses AWS credentials"] = "true"
		}
		config := manager.GetRouteConfig()
		if r := m.Of[envoy.Route][manager.GetRds().GetRouteConfigName()]; r != nil {
			config = new(routev3.RouteConfiguration)
			m.must(r.Body.UnmarshalTo(config))
		}
		for _, host := range config.GetVirtualHosts() {
			for _, route := range host.GetRoutes() {
				m.seen[fmt.Sprint(name, " ", host.GetDomains())] += m.describe(route.GetRoute().GetCluster())
			}
		}
	}
}

// describe returns a cluster's endpoints and its content hash, which covers the SNI and the identities on both sides.
func (m envoyModel) describe(cluster string) string {
	var parts []string
	assignment := new(endpointv3.ClusterLoadAssignment)
	if r := m.Of[envoy.Endpoint][cluster]; r != nil {
		m.must(r.Body.UnmarshalTo(assignment))
	}
	for _, group := range assignment.GetEndpoints() {
		for _, e := range group.GetLbEndpoints() {
			address := e.GetEndpoint().GetAddress().GetSocketAddress()
			parts = append(parts, fmt.Sprintf("%s:%d %s", m.parseIP(address.GetAddress()), address.GetPortValue(), e.GetHealthStatus()))
			if address.GetPortValue() > math.MaxUint16 {
				m.seen[rejectedUpdate] = fmt.Sprint("the port ", address.GetPortValue())
			}
		}
	}
	if r := m.Of[envoy.Cluster][cluster]; r != nil {
		parts = append(parts, r.Version)
	}
	return fmt.Sprint(cluster, parts)
}
