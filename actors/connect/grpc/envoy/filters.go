package envoy

import (
	"cmp"
	"slices"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	bridgev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/grpc_http1_bridge/v3"
	statsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/grpc_stats/v3"
	routerv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/router/v3"
	httpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	tcpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/tcp_proxy/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"github.com/hashicorp/consul/api"
	"google.golang.org/protobuf/proto"

	"github.com/actor-consul/consul/actors/lib/mesh/envoyversion"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
)

// Filter names, which extensions use to find the filters.
const (
	httpManager = "envoy.filters.network.http_connection_manager"
	tcpProxy    = "envoy.filters.network.tcp_proxy"
	router      = "envoy.filters.http.router"
)

// networkFilter returns a network (L4) filter.
func networkFilter(name string, config proto.Message) *listenerv3.Filter {
	return &listenerv3.Filter{Name: name, ConfigType: &listenerv3.Filter_TypedConfig{TypedConfig: typed(config)}}
}

// httpFilter returns an HTTP (L7) filter.
func httpFilter(name string, config proto.Message) *httpv3.HttpFilter {
	return &httpv3.HttpFilter{Name: name, ConfigType: &httpv3.HttpFilter_TypedConfig{TypedConfig: typed(config)}}
}

// Listener filters, which inspect a connection before its filter chain is selected.
const (
	originalDst   = "original_dst"   // the destination before redirection
	tlsInspector  = "tls_inspector"  // the SNI
	httpInspector = "http_inspector" // whether it is HTTP
)

var inspectors = map[string]string{originalDst: "OriginalDst", tlsInspector: "TlsInspector", httpInspector: "HttpInspector"}

// listenerFilter returns one of those filters.
func (c *draft) listenerFilter(name string) *listenerv3.ListenerFilter {
	type inspector struct{ name string }
	return cached(c, inspector{name}, func() *listenerv3.ListenerFilter {
		config, err := typedConfig("filters.listener."+name+".v3."+inspectors[name], fields{})
		c.problem(name, err)
		return &listenerv3.ListenerFilter{Name: "envoy.filters.listener." + name, ConfigType: &listenerv3.ListenerFilter_TypedConfig{TypedConfig: config}}
	})
}

// toCluster returns a TCP proxy filter.
func (c *draft) toCluster(cluster, statPrefix string) *listenerv3.Filter {
	return c.toChain(nil, cluster, statPrefix)
}

// toChain returns a TCP proxy filter to the cluster of a chain's first resolver. chain may be nil.
func (c *draft) toChain(chain *proxy.Chain, cluster, statPrefix string) *listenerv3.Filter {
	var lb *api.LoadBalancer
	if chain != nil && chain.Nodes[chain.StartNode] != nil {
		lb = chain.Nodes[chain.StartNode].LoadBalancer
	}
	return networkFilter(tcpProxy, &tcpv3.TcpProxy{
		StatPrefix: statPrefix, AccessLog: c.logs.filters, ClusterSpecifier: &tcpv3.TcpProxy_Cluster{Cluster: cluster}, HashPolicy: connectionHash(lb),
	})
}

// manager returns a partly built HTTP connection manager. The caller adds an inline route or an RDS name, and any filters that
// precede the router.
func (c *draft) manager(protocol, statPrefix string) *httpv3.HttpConnectionManager {
	m := &httpv3.HttpConnectionManager{
		StatPrefix: statPrefix, CodecType: httpv3.HttpConnectionManager_AUTO, AccessLog: c.logs.filters,
		MaxRequestHeadersKb: unlessZero(c.variant.maxRequestHeadersKB),
		Tracing:             cmp.Or(c.tracing, noTracing),
		UpgradeConfigs:      []*httpv3.HttpConnectionManager_UpgradeConfig{{UpgradeType: "websocket"}},
		HttpFilters:         []*httpv3.HttpFilter{httpFilter(router, &routerv3.Router{})},
	}
	ignoreUpgrades(m)
	if proxy.UsesHTTP2(protocol) {
		m.Http2ProtocolOptions = &corev3.Http2ProtocolOptions{}
	}
	if protocol == "grpc" {
		prepend(m,
			httpFilter("envoy.filters.http.grpc_stats", &statsv3.FilterConfig{PerMethodStatSpecifier: &statsv3.FilterConfig_StatsForAllMethods{StatsForAllMethods: boolean(true)}}),
			httpFilter("envoy.filters.http.grpc_http1_bridge", &bridgev3.Config{}))
	}
	return m
}

// ignoreUpgrades makes a connection manager serve a request that offers TLS or another HTTP version, instead of responding with 403.
func ignoreUpgrades(m *httpv3.HttpConnectionManager) {
	m.HttpProtocolOptions = cmp.Or(m.GetHttpProtocolOptions(), &corev3.Http1ProtocolOptions{})
	m.HttpProtocolOptions.IgnoreHttp_11Upgrade = append(m.HttpProtocolOptions.IgnoreHttp_11Upgrade, &matcherv3.StringMatcher{
		MatchPattern: &matcherv3.StringMatcher_SafeRegex{SafeRegex: &matcherv3.RegexMatcher{Regex: envoyversion.IgnoredUpgradePattern}},
	})
}

// noTracing leaves the sampling decision to the applications.
var noTracing = &httpv3.HttpConnectionManager_Tracing{RandomSampling: &typev3.Percent{}}

// prepend adds filters before all existing ones.
func prepend(m *httpv3.HttpConnectionManager, filters ...*httpv3.HttpFilter) {
	m.HttpFilters = append(filters, m.HttpFilters...)
}

// insert adds filters just before the router.
func insert(m *httpv3.HttpConnectionManager, filters ...*httpv3.HttpFilter) {
	m.HttpFilters = slices.Insert(m.HttpFilters, len(m.HttpFilters)-1, filters...)
}

// builtInRoute returns an inline route configuration that sends all requests to one cluster.
func builtInRoute(name, host, cluster string) *httpv3.HttpConnectionManager_RouteConfig {
	return &httpv3.HttpConnectionManager_RouteConfig{RouteConfig: &routev3.RouteConfiguration{
		Name: name,
		VirtualHosts: []*routev3.VirtualHost{{Name: host, Domains: []string{"*"}, Routes: []*routev3.Route{{
			Match:  &routev3.RouteMatch{PathSpecifier: &routev3.RouteMatch_Prefix{Prefix: "/"}},
			Action: &routev3.Route_Route{Route: &routev3.RouteAction{ClusterSpecifier: &routev3.RouteAction_Cluster{Cluster: cluster}}},
		}}}},
	}}
}
