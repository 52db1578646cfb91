package envoy

import (
	"cmp"
	"slices"
	"strings"

	accesslogv3 "github.com/envoyproxy/go-control-plane/envoy/config/accesslog/v3"
	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	httpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	tcpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/tcp_proxy/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"

	"github.com/actor-consul/consul/actors/lib/mesh/envoytype"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/telemetry"
	"github.com/actor-consul/consul/messages/wire"
)

// LinkedTag is the custom tag that names the callee in a terminating gateway's traffic reports.
const LinkedTag = "linked"

// deniedOnly selects the requests that the RBAC filter has denied. The cheap test is first: it also matches HTTP status 403.
var deniedOnly = &accesslogv3.AccessLogFilter{FilterSpecifier: &accesslogv3.AccessLogFilter_AndFilter{AndFilter: &accesslogv3.AndFilter{
	Filters: []*accesslogv3.AccessLogFilter{
		{FilterSpecifier: &accesslogv3.AccessLogFilter_GrpcStatusFilter{GrpcStatusFilter: &accesslogv3.GrpcStatusFilter{
			Statuses: []accesslogv3.GrpcStatusFilter_Status{accesslogv3.GrpcStatusFilter_PERMISSION_DENIED},
		}}},
		{FilterSpecifier: &accesslogv3.AccessLogFilter_MetadataFilter{MetadataFilter: &accesslogv3.MetadataFilter{Matcher: &matcherv3.MetadataMatcher{
			Filter: "envoy.filters.http.rbac",
			Path:   []*matcherv3.MetadataMatcher_PathSegment{{Segment: &matcherv3.MetadataMatcher_PathSegment_Key{Key: "enforced_engine_result"}}},
			Value:  &matcherv3.ValueMatcher{MatchPattern: &matcherv3.ValueMatcher_StringMatch{StringMatch: exactly("denied")}},
		}}}},
	},
}}}

// reportDenials makes an inbound connection manager report denied requests to the agent. linked is set at a terminating gateway.
func (c *draft) reportDenials(m *httpv3.HttpConnectionManager, linked string) {
	m.AccessLog = c.withReports("HttpGrpcAccessLogConfig", deniedOnly, linked)
}

// inboundToCluster is toCluster for connections from the mesh, which it reports to the agent when they close.
func (c *draft) inboundToCluster(cluster, statPrefix, linked string, hash ...*typev3.HashPolicy) *listenerv3.Filter {
	return networkFilter(tcpProxy, &tcpv3.TcpProxy{
		StatPrefix: statPrefix, AccessLog: c.withReports("TcpGrpcAccessLogConfig", nil, linked), ClusterSpecifier: &tcpv3.TcpProxy_Cluster{Cluster: cluster},
		HashPolicy: hash,
	})
}

// withReports returns the user's access logs and, if the proxy reports traffic, one that sends to the agent.
func (c *draft) withReports(kind string, filter *accesslogv3.AccessLogFilter, linked string) []*accesslogv3.AccessLog {
	if c.reportsCluster == "" {
		return c.logs.filters
	}
	common := fields{"log_name": "traffic", "transport_api_version": "V3", "grpc_service": fields{"envoy_grpc": fields{"cluster_name": c.reportsCluster}}}
	if linked != "" {
		common["custom_tags"] = []fields{{"tag": LinkedTag, "literal": fields{"value": linked}}}
	}
	sink, err := typedConfig("access_loggers.grpc.v3."+kind, fields{"common_config": common})
	if c.warn("traffic reports", err); err != nil {
		return c.logs.filters
	}
	return append(slices.Clip(c.logs.filters), &accesslogv3.AccessLog{
		Name: "Consul Traffic Reports", Filter: filter, ConfigType: &accesslogv3.AccessLog_TypedConfig{TypedConfig: sink},
	})
}

// Callee is the service that an outbound cluster leads to.
type Callee struct {
	telemetry.Service
	Subset string
	HTTP   bool
	// Members lists an aggregate cluster's failover targets. Envoy counts responses in the aggregate, and connections in the members.
	Members []string
}

// Callees maps a proxy's outbound clusters to their callees. Clusters are named as in Envoy's stats.
type Callees map[string]*Callee

// CalleesOf returns the callees of a sidecar, an ingress gateway or an API gateway. Other gateways only forward traffic that its
// caller's proxy measures.
func CalleesOf(snap *proxy.Snapshot) Callees {
	all := Callees{}
	if kind := snap.Service.Kind; kind == wire.ServiceKindMeshGateway || kind == wire.ServiceKindTerminatingGateway {
		return all
	}
	for _, u := range snap.Upstreams {
		all.addUpstream(snap, u)
	}
	for _, to := range snap.Interception().Direct {
		all.add(passthroughName(to), &Callee{Service: telemetry.Service{Name: to.Service, Datacenter: to.Datacenter}})
	}
	for _, callee := range all {
		if callee.Datacenter == snap.Datacenter || callee.Peer != "" {
			callee.Datacenter = ""
		}
	}
	return all
}

// statName returns a cluster's name in Envoy's stats.
func statName(cluster string) string { return strings.ReplaceAll(cluster, ":", "_") }

func (all Callees) add(cluster string, callee *Callee) { all[statName(cluster)] = callee }

func (all Callees) addUpstream(snap *proxy.Snapshot, given *proxy.Upstream) {
	u := &upstream{Upstream: given, own: &upstreamSettings{}}
	u.own.ToUpstream, _ = proxy.ToUpstreamOf(given.Settings.Config) // Build reports invalid settings
	callee := &Callee{Service: telemetry.Service{Name: u.Settings.DestinationName, Peer: u.Settings.DestinationPeer}}
	switch t := u.Targets[""]; {
	case u.Chain != nil:
		all.addChain(u)
		u.cluster = startCluster(given)
	case u.Destination != nil:
		callee.HTTP = proxy.IsHTTP(u.Destination.Protocol)
		for _, address := range u.Destination.Addresses {
			all.add(snap.DestinationSNI(address, callee.Name), callee)
		}
	case t == nil:
	case t.Peer != nil:
		u.cluster, u.offered = importedName(callee.Name, t.Peer), t.Offer().Protocol
		callee.HTTP = proxy.IsHTTP(u.protocol())
		all.add(u.cluster, callee)
	case t.Instances != nil && len(t.Instances.Nodes) > 0: // only its result shows which service a prepared query selects
		first := &t.Instances.Nodes[0]
		callee.Name, callee.Datacenter = cmp.Or(first.Service.Proxy.DestinationServiceName, first.Service.Service), first.Node.Datacenter
		u.cluster, callee.HTTP = queryName(snap, given), proxy.IsHTTP(u.protocol())
		all.add(u.cluster, callee)
	}
	custom := new(clusterv3.Cluster)
	if standard := all[statName(u.cluster)]; standard != nil && u.own.Cluster != "" && envoytype.Read(u.own.Cluster, custom) == nil {
		all.add(cmp.Or(custom.GetAltStatName(), custom.GetName(), u.cluster), standard)
	}
}

func (all Callees) addChain(u *upstream) {
	calleeOf := func(target string) *Callee {
		to := u.Chain.Targets[target]
		return &Callee{Service: telemetry.Service{Name: to.Service, Datacenter: to.Datacenter, Peer: to.Peer}, Subset: to.ServiceSubset, HTTP: proxy.IsHTTP(u.protocol())}
	}
	cluster := clusterOf(u.Upstream)
	for _, node := range u.Chain.Nodes {
		if node.Resolver == nil || cluster(node.Resolver.Target) == "" {
			continue
		}
		name, callee := cluster(node.Resolver.Target), calleeOf(node.Resolver.Target)
		all.add(name, callee)
		if node.Resolver.Failover == nil {
			continue
		}
		for i, target := range append([]string{node.Resolver.Target}, node.Resolver.Failover.Targets...) {
			if cluster(target) != "" {
				all.add(failoverName(i, name), calleeOf(target))
				callee.Members = append(callee.Members, statName(failoverName(i, name)))
			}
		}
	}
}
