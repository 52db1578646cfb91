package envoy

import (
	"slices"
	"strings"
	"time"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/wire"
)

// fullWeight is the sum of a splitter's weights. Consul's weights have two decimals, and Envoy's are integers.
const fullWeight = 10000

// resolverCluster returns the name of a resolver's cluster, or "" if it has none.
type resolverCluster func(*wire.DiscoveryResolver) string

// byTarget names a resolver's cluster after its primary target.
func byTarget(nameOf func(target string) string) resolverCluster {
	return func(r *wire.DiscoveryResolver) string { return nameOf(r.Target) }
}

// chainRoutes translates a discovery chain into a virtual host's routes. Each route of a router is kept: one without a cluster
// responds with 503, so that its requests do not reach a later route.
func chainRoutes(chain *wire.DiscoveryChain, clusterOf resolverCluster) []*routev3.Route {
	start := chain.Nodes[chain.StartNode]
	if start == nil {
		return nil
	}
	if start.Routes == nil {
		if action := chainAction(chain, start, clusterOf); action != nil {
			return []*routev3.Route{{Match: matchOf(nil), Action: &routev3.Route_Route{Route: action}}}
		}
		return nil
	}
	var all []*routev3.Route
	for _, r := range start.Routes {
		action := chainAction(chain, chain.Nodes[r.NextNode], clusterOf)
		if action == nil {
			all = append(all, directResponse(matchOf(r.Definition.Match), statusUnavailable, "no healthy upstream"))
			continue
		}
		route := &routev3.Route{Match: matchOf(r.Definition.Match), Action: &routev3.Route_Route{Route: action}}
		if to := r.Definition.Destination; to != nil {
			applyDestination(action, to)
			rewriteHost(action, to.RequestHeaders)
			route.RequestHeadersToAdd, route.RequestHeadersToRemove = headerChanges(to.RequestHeaders)
			route.ResponseHeadersToAdd, route.ResponseHeadersToRemove = headerChanges(to.ResponseHeaders)
		}
		all = append(all, route)
	}
	return all
}

// chainAction returns the route action for a splitter or resolver, or nil if no target has a cluster.
func chainAction(chain *wire.DiscoveryChain, node *wire.DiscoveryNode, clusterOf resolverCluster) *routev3.RouteAction {
	action := &routev3.RouteAction{}
	switch {
	case node == nil:
		return nil
	case node.Resolver != nil:
		cluster := clusterOf(node.Resolver)
		if cluster == "" {
			return nil
		}
		action.ClusterSpecifier = &routev3.RouteAction_Cluster{Cluster: cluster}
	default:
		clusters := splitClusters(chain, node.Splits, clusterOf)
		if clusters == nil {
			return nil
		}
		action.ClusterSpecifier = &routev3.RouteAction_WeightedClusters{WeightedClusters: &routev3.WeightedCluster{Clusters: clusters}}
	}
	if longest := requestTimeout(chain, node); longest > 0 {
		action.Timeout = duration(longest)
	}
	action.HashPolicy = hashPolicies(node.LoadBalancer)
	return action
}

func splitClusters(chain *wire.DiscoveryChain, splits []*wire.DiscoverySplit, clusterOf resolverCluster) []*routev3.WeightedCluster_ClusterWeight {
	var clusters []*routev3.WeightedCluster_ClusterWeight
	missing := fullWeight
	for _, s := range splits {
		next := chain.Nodes[s.NextNode]
		if next == nil || next.Resolver == nil {
			continue
		}
		name := clusterOf(next.Resolver)
		if name == "" {
			continue
		}
		weight := int(s.Weight * 100)
		missing -= weight
		cluster := &routev3.WeightedCluster_ClusterWeight{Name: name, Weight: number(weight)}
		if d := s.Definition; d != nil {
			cluster.RequestHeadersToAdd, cluster.RequestHeadersToRemove = headerChanges(d.RequestHeaders)
			cluster.ResponseHeadersToAdd, cluster.ResponseHeadersToRemove = headerChanges(d.ResponseHeaders)
			if host := hostIn(d.RequestHeaders); host != "" {
				cluster.HostRewriteSpecifier = &routev3.WeightedCluster_ClusterWeight_HostRewriteLiteral{HostRewriteLiteral: host}
			}
		}
		clusters = append(clusters, cluster)
	}
	if clusters != nil { // the first cluster gets the rounding remainder
		first := clusters[0]
		first.Weight = number(max(int(first.Weight.GetValue())+missing, 0))
	}
	return clusters
}

// defaultRequestTimeout is Envoy's default route timeout.
const defaultRequestTimeout = 15 * time.Second

// requestTimeout returns the request timeout for a node, or 0 for Envoy's default. Envoy has one timeout for all splits, so this
// is the longest: no service gets less time than it asks for.
func requestTimeout(chain *wire.DiscoveryChain, node *wire.DiscoveryNode) time.Duration {
	if node.Resolver != nil {
		return node.Resolver.RequestTimeout
	}
	var longest time.Duration
	unlimited := false
	for _, s := range node.Splits {
		if next := chain.Nodes[s.NextNode]; next != nil && next.Resolver != nil {
			longest = max(longest, next.Resolver.RequestTimeout)
			unlimited = unlimited || next.Resolver.RequestTimeout <= 0
		}
	}
	if unlimited && longest < defaultRequestTimeout {
		return 0
	}
	return longest
}

// applyDestination applies a route destination's rewrite, timeouts and retry policy.
func applyDestination(action *routev3.RouteAction, to *api.ServiceRouteDestination) {
	action.PrefixRewrite = to.PrefixRewrite
	if to.RequestTimeout > 0 {
		action.Timeout = duration(to.RequestTimeout)
	}
	if to.IdleTimeout > 0 {
		action.IdleTimeout = duration(to.IdleTimeout)
	}
	action.RetryPolicy = retryPolicy(to)
}

func retryPolicy(to *api.ServiceRouteDestination) *routev3.RetryPolicy {
	if to.NumRetries == 0 && len(to.RetryOn) == 0 && !to.RetryOnConnectFailure && len(to.RetryOnStatusCodes) == 0 {
		return nil
	}
	const connectFailure, statusCodes = "connect-failure", "retriable-status-codes"
	on := slices.Clone(to.RetryOn)
	if to.RetryOnConnectFailure && !slices.Contains(on, connectFailure) {
		on = append(on, connectFailure)
	}
	if len(to.RetryOnStatusCodes) > 0 && !slices.Contains(on, statusCodes) {
		on = append(on, statusCodes)
	}
	policy := &routev3.RetryPolicy{RetryOn: strings.Join(on, ","), RetriableStatusCodes: to.RetryOnStatusCodes}
	if to.NumRetries > 0 {
		policy.NumRetries = number(to.NumRetries)
	}
	return policy
}
