package envoy

import (
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	httpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/identity"
)

// byRoutes returns an HTTP connection manager that uses the named route configuration.
func (g *gateway) byRoutes(protocol, route string) *listenerv3.Filter {
	return networkFilter(httpManager, g.routed(protocol, "ingress_upstream_"+route, route))
}

// routed returns a partly built HTTP connection manager that uses the named route configuration.
func (g *gateway) routed(protocol, statPrefix, route string) *httpv3.HttpConnectionManager {
	m := g.manager(protocol, statPrefix)
	m.RouteSpecifier = &httpv3.HttpConnectionManager_Rds{Rds: &httpv3.Rds{RouteConfigName: route, ConfigSource: g.adsSource()}}
	return m
}

// labelOf returns an upstream's name in metrics.
func labelOf(u *proxy.Upstream) string {
	return identity.Local(u.Chain.ServiceName).StatName(u.Chain.Datacenter)
}
