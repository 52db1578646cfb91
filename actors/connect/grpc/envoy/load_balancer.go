package envoy

import (
	"cmp"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"github.com/hashicorp/consul/api"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/actors/lib/mesh/routecheck"
)

// The load balancing policies in config entries. The default is round robin.
const (
	ringHash     = "ring_hash"
	maglev       = "maglev"
	leastRequest = "least_request"
	random       = "random"
)

// Envoy's default minimum ring size, and the largest that it accepts.
const (
	minRingSize = 1024
	maxRingSize = 8 << 20
)

// hashPolicies returns the parts of a request that are hashed to pick an instance.
func hashPolicies(lb *api.LoadBalancer) (all []*routev3.RouteAction_HashPolicy) {
	if lb == nil || lb.Policy != ringHash && lb.Policy != maglev {
		return nil
	}
	for _, p := range lb.HashPolicies {
		policy := &routev3.RouteAction_HashPolicy{Terminal: p.Terminal}
		switch {
		case p.SourceIP:
			policy.PolicySpecifier = &routev3.RouteAction_HashPolicy_ConnectionProperties_{ConnectionProperties: &routev3.RouteAction_HashPolicy_ConnectionProperties{SourceIp: true}}
		case p.Field == "header" && routecheck.Line("FieldValue", p.FieldValue) == nil: // no request has an invalid header
			policy.PolicySpecifier = &routev3.RouteAction_HashPolicy_Header_{Header: &routev3.RouteAction_HashPolicy_Header{HeaderName: p.FieldValue}}
		case p.Field == "query_parameter":
			policy.PolicySpecifier = &routev3.RouteAction_HashPolicy_QueryParameter_{QueryParameter: &routev3.RouteAction_HashPolicy_QueryParameter{Name: p.FieldValue}}
		case p.Field == "cookie":
			policy.PolicySpecifier = &routev3.RouteAction_HashPolicy_Cookie_{Cookie: hashCookie(p)}
		default:
			continue
		}
		all = append(all, policy)
	}
	return all
}

// connectionHash is hashPolicies for TCP connections.
func connectionHash(lb *api.LoadBalancer) []*typev3.HashPolicy {
	if !proxy.HashesSource(lb) {
		return nil
	}
	return []*typev3.HashPolicy{{PolicySpecifier: &typev3.HashPolicy_SourceIp_{SourceIp: &typev3.HashPolicy_SourceIp{}}}}
}

// hashCookie returns the policy for an affinity cookie. With a TTL, Envoy generates the cookie if it is missing; a TTL of 0 means
// a session cookie.
func hashCookie(p api.HashPolicy) *routev3.RouteAction_HashPolicy_Cookie {
	cookie := &routev3.RouteAction_HashPolicy_Cookie{Name: p.FieldValue}
	if c := p.CookieConfig; c != nil {
		cookie.Path = c.Path
		switch {
		case c.Session:
			cookie.Ttl = durationpb.New(0)
		case c.TTL > 0:
			cookie.Ttl = duration(c.TTL)
		}
	}
	return cookie
}

// setLBPolicy applies a config entry's load balancing policy to a cluster.
func setLBPolicy(c *clusterv3.Cluster, lb *api.LoadBalancer) {
	if lb == nil {
		return
	}
	switch lb.Policy {
	case leastRequest:
		c.LbPolicy = clusterv3.Cluster_LEAST_REQUEST
		if r := lb.LeastRequestConfig; r != nil && r.ChoiceCount >= 2 { // Envoy NACKs a lower value
			c.LbConfig = &clusterv3.Cluster_LeastRequestLbConfig_{LeastRequestLbConfig: &clusterv3.Cluster_LeastRequestLbConfig{ChoiceCount: number(r.ChoiceCount)}}
		}
	case random:
		c.LbPolicy = clusterv3.Cluster_RANDOM
	case ringHash:
		c.LbPolicy = clusterv3.Cluster_RING_HASH
		if r := lb.RingHashConfig; r != nil {
			c.LbConfig = &clusterv3.Cluster_RingHashLbConfig_{RingHashLbConfig: ringSizes(r)}
		}
	case maglev:
		c.LbPolicy = clusterv3.Cluster_MAGLEV
	}
}

// ringSizes returns a ring's minimum and maximum size. Envoy NACKs a minimum above the maximum, even if the minimum is its own default.
func ringSizes(r *api.RingHashConfig) *clusterv3.Cluster_RingHashLbConfig {
	ring := &clusterv3.Cluster_RingHashLbConfig{}
	least, greatest := r.MinimumRingSize, min(r.MaximumRingSize, maxRingSize)
	if greatest != 0 {
		ring.MaximumRingSize = wrapperspb.UInt64(greatest)
		if cmp.Or(least, minRingSize) > greatest {
			least = greatest
		}
	}
	if least != 0 {
		ring.MinimumRingSize = wrapperspb.UInt64(min(least, maxRingSize))
	}
	return ring
}
