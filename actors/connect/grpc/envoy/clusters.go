package envoy

import (
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	aggregatev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/clusters/aggregate/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// chainClusters adds a cluster and its endpoints for each resolver in a chain. A resolver with failover gets an aggregate
// cluster, which uses its first member that has a healthy instance.
func (c *draft) chainClusters(u *proxy.Upstream, s *upstreamSettings) {
	c.resolverClusters(u, s, clusterOf(u), true)
}

// resolverClusters is chainClusters with custom cluster names. Without withTLS, connections are forwarded unchanged.
func (c *draft) resolverClusters(u *proxy.Upstream, s *upstreamSettings, nameOf func(target string) string, withTLS bool) {
	for _, node := range u.Chain.Nodes {
		if node.Resolver == nil {
			continue
		}
		stat := nameOf(node.Resolver.Target)
		cluster := clusterID{c.pinned(u, node.Resolver, stat), stat}
		if cluster.name == "" || !c.takeCluster(cluster.name, clusterRank(u, node.Resolver.Target)) {
			continue
		}
		if node.Resolver.Failover == nil {
			c.targetCluster(u, s, cluster, node, node.Resolver.Target, withTLS)
			continue
		}
		var clusters, lastResorts []string
		for i, id := range append([]string{node.Resolver.Target}, node.Resolver.Failover.Targets...) {
			if nameOf(id) == "" {
				continue
			}
			member := cluster.member(i)
			if t := u.Targets[id]; t != nil && t.LastResort {
				lastResorts = append(lastResorts, member.name)
			} else {
				clusters = append(clusters, member.name)
			}
			c.targetCluster(u, s, member, node, id, withTLS)
		}
		clusters = append(clusters, lastResorts...)
		c.addShared(&u.Chain.Derived, Cluster, cluster.name, strings.Join(clusters, " "), func() proto.Message {
			return aggregate(cluster, clusters, node.Resolver.ConnectTimeout)
		})
	}
}

// Several upstreams can need a cluster of the same name: any service can route to a different service's target, or to a service "v1.db", whose
// cluster has the same name as db's subset v1. The target with the highest sum of these ranks defines the cluster.
const (
	rankOwnService = 1 << iota
	rankNoSubset
	rankHasInstances
	rankImported
)

func clusterRank(u *proxy.Upstream, id string) (rank int) {
	to, t := u.Chain.Targets[id], u.Targets[id]
	if to.Service == u.Chain.ServiceName {
		rank += rankOwnService
	}
	if t == nil || t.Instances == nil || len(t.Instances.Nodes) == 0 {
		return rank
	}
	if rank += rankHasInstances; to.ServiceSubset == "" {
		rank += rankNoSubset
	}
	return rank
}

// takeCluster reports whether a target of a certain rank may define a cluster.
func (c *draft) takeCluster(name string, rank int) bool {
	if c.clusterRanks == nil {
		c.clusterRanks = map[string]int{}
	}
	c.clusterRanks[name] = max(c.clusterRanks[name], rank)
	return c.clusterRanks[name] == rank
}

// clusterOf returns a function that maps a target ID to its cluster name, or to "" if the target's peer is not yet known.
func clusterOf(u *proxy.Upstream) func(target string) string {
	return func(id string) string {
		to, hash := u.Chain.Targets[id], u.Chain.CustomizationHash
		if to != nil && u.Port != nil && !u.SelectsPort(id) { // another service must not share a cluster with its own port of that name
			hash += fmt.Sprintf("-%x", crc32.ChecksumIEEE([]byte(u.ID)))
		}
		switch t := u.Targets[id]; {
		case to != nil && to.Peer == "":
			return clusterName(hash, to.Name)
		case to != nil && t != nil && t.Peer != nil:
			return clusterName(hash, importedName(to.Service, t.Peer))
		}
		return ""
	}
}

// targetCluster adds a target's cluster and endpoints.
func (c *draft) targetCluster(u *proxy.Upstream, s *upstreamSettings, as clusterID, node *wire.DiscoveryNode, id string, withTLS bool) {
	name, to := as.name, u.Chain.Targets[id]
	if to.Peer != "" {
		c.peerCluster(name, as.stat, u.Targets[id], s, node.Resolver.ConnectTimeout, s.protocolOf(u.Chain), canFailOver(u, node.Resolver.Failover, id))
		return
	}
	type inputs struct {
		settings string
		maxAge   time.Duration
		variant
	}
	maxAge := u.Targets[id].ConnectionAge(c.variant.connectionAge)
	c.addShared(&u.Chain.Derived, Cluster, name, inputs{s.text, maxAge, c.variant}, func() proto.Message {
		cluster := c.instanceCluster(name, node.Resolver.ConnectTimeout, s.ToUpstream)
		cluster.AltStatName, cluster.CommonLbConfig = as.stat, noPanicMode()
		if p := to.PrioritizeByLocality; p != nil && p.Mode == wire.LocalityFailover {
			cluster.CommonLbConfig.UpdateMergeWindow = durationpb.New(0) // by default, Envoy would keep using a dead zone for up to a second
		}
		if withTLS {
			common := c.meshTLS(leafSecret, rootsSecret, spiffeID(c.Roots.TrustDomain, to.Datacenter, to.Service))
			if port := u.PortALPN(id); port != nil { // it replaces Envoy's default, which offers the HTTP version
				common.AlpnProtocols = append(port, httpALPN(s.protocolOf(u.Chain))...)
			}
			cluster.TransportSocket = c.outgoingTLS(to.SNI, common)
		}
		setLBPolicy(cluster, node.LoadBalancer)
		setHTTPOptions(cluster, s.protocolOf(u.Chain), maxAge)
		return cluster
	}, name)
	c.endpoints(name, renewedIfHTTP2(u.Targets[id], s.protocolOf(u.Chain)), to.Subset.OnlyPassing)
}

// canFailOver reports whether a target is followed by a failover target that may have a healthy endpoint. failover may be nil.
func canFailOver(u *proxy.Upstream, failover *wire.DiscoveryFailover, from string) bool {
	if failover == nil {
		return false
	}
	later := failover.Targets[slices.Index(failover.Targets, from)+1:] // the list omits the primary target
	return slices.ContainsFunc(later, func(id string) bool {
		t := u.Targets[id]
		switch {
		case clusterOf(u)(id) == "":
			return false
		case t == nil || t.Instances == nil: // Envoy keeps the endpoints that it has
			return true
		}
		return t.Instances.AnyHealthy(u.Chain.Targets[id].Subset.OnlyPassing) && (t.Gateways == nil || len(t.Gateways.Nodes) > 0)
	})
}

// httpALPN returns the one ALPN value that a cluster with a protocol speaks, or nil for TCP.
func httpALPN(protocol string) []string {
	all := proxy.ALPN[protocol]
	return all[:min(len(all), 1)]
}

// instanceCluster returns a cluster that gets its endpoints through EDS.
func (c *draft) instanceCluster(name string, connectTimeout time.Duration, s proxy.ToUpstream) *clusterv3.Cluster {
	return &clusterv3.Cluster{
		Name: name, ClusterDiscoveryType: &clusterv3.Cluster_Type{Type: clusterv3.Cluster_EDS}, EdsClusterConfig: &clusterv3.Cluster_EdsClusterConfig{EdsConfig: c.adsSource()},
		ConnectTimeout: duration(connectTimeout), CircuitBreakers: circuitBreakers(s.Limits), OutlierDetection: outlierDetection(s.PassiveHealthCheck),
	}
}

// noPanicMode disables Envoy's panic threshold, so that unhealthy instances get no traffic even if all are unhealthy.
func noPanicMode() *clusterv3.Cluster_CommonLbConfig {
	return &clusterv3.Cluster_CommonLbConfig{HealthyPanicThreshold: &typev3.Percent{}}
}

func circuitBreakers(l proxy.Limits) *clusterv3.CircuitBreakers {
	if l == (proxy.Limits{}) {
		return &clusterv3.CircuitBreakers{}
	}
	return &clusterv3.CircuitBreakers{Thresholds: []*clusterv3.CircuitBreakers_Thresholds{{
		MaxConnections: optional(l.MaxConnections), MaxPendingRequests: optional(l.MaxPendingRequests), MaxRequests: optional(l.MaxConcurrentRequests),
	}}}
}

// outlierDetection makes Envoy eject instances that return errors. It clamps or drops values that Envoy would NACK: percentages
// above 100 and negative durations.
func outlierDetection(p proxy.PassiveHealthCheck) *clusterv3.OutlierDetection {
	o := &clusterv3.OutlierDetection{EnforcingConsecutive_5Xx: percentage(p.EnforcingConsecutive5xx), MaxEjectionPercent: percentage(p.MaxEjectionPercent)}
	if p.Interval > 0 {
		o.Interval = duration(p.Interval)
	}
	if p.MaxFailures != 0 {
		o.Consecutive_5Xx = number(p.MaxFailures)
	}
	if p.ConsecutiveGatewayFailure != 0 {
		o.ConsecutiveGatewayFailure = number(p.ConsecutiveGatewayFailure)
	}
	o.EnforcingConsecutiveGatewayFailure = percentage(p.EnforcingConsecutiveGatewayFailure)
	if p.BaseEjectionTime != nil && *p.BaseEjectionTime > 0 {
		o.BaseEjectionTime = duration(*p.BaseEjectionTime)
	}
	return o
}

// aggregate returns a cluster that uses the first of several clusters that has a healthy instance.
func aggregate(id clusterID, clusters []string, connectTimeout time.Duration) *clusterv3.Cluster {
	return &clusterv3.Cluster{
		Name: id.name, AltStatName: id.stat, ConnectTimeout: duration(connectTimeout), LbPolicy: clusterv3.Cluster_CLUSTER_PROVIDED,
		ClusterDiscoveryType: &clusterv3.Cluster_ClusterType{ClusterType: &clusterv3.Cluster_CustomClusterType{
			Name: "envoy.clusters.aggregate", TypedConfig: typed(&aggregatev3.ClusterConfig{Clusters: clusters}),
		}},
	}
}
