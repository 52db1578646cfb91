// Package traffic makes the built-in proxy's routing and authorization decisions. It is pure: randomness and time are arguments.
//
//	proxy.Snapshot ──New──▶ Plan: Inbound ──MayConnect, MaySend──▶ allow or deny
//	                              Upstream ──Route──▶ Target ──Pool.Pick──▶ an instance
package traffic

import (
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/match"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// Request holds the parts of a request that rules match on.
type Request = match.Request

// Route is the result of running a request through a discovery chain.
type Route struct {
	Target   string   // the target's ID
	Failover []string // targets to use if it has no healthy instance

	Definition *api.ServiceRoute // nil if no router applies
	Unserved   bool              // the matching route has no destination
	Denied     bool              // the matching route exists to deny requests
	// Header changes, in the order in which they apply.
	RequestHeaders, ResponseHeaders []*api.HTTPHeaderModifiers
	RewriteHost                     bool              // set Host to the instance's host name, if it has one
	Timeout                         time.Duration     // 0: the default; see ResponseTimeout
	IdleTimeout                     time.Duration     // 0: none
	Balancer                        *api.LoadBalancer // nil: the default
}

// DefaultRequestTimeout applies if no route or resolver sets a timeout. It is Envoy's default.
const DefaultRequestTimeout = 15 * time.Second

// ResponseTimeout returns how long an instance may take to start its response, including retries.
func (rt *Route) ResponseTimeout() time.Duration {
	if rt.Timeout <= 0 {
		return DefaultRequestTimeout
	}
	return rt.Timeout
}

// Path returns a request's path after the route's prefix rewrite.
func (rt *Route) Path(path string) string { return match.Rewrite(rt.Definition, path) }

// chain is a discovery chain with compiled route matchers.
type chain struct {
	*wire.DiscoveryChain
	matchers map[*wire.DiscoveryRoute]*match.Matcher
	denying  map[*wire.DiscoveryRoute]bool
	shares   map[*wire.DiscoveryRoute]int // see proxy.VirtualHost
}

func newChain(c *wire.DiscoveryChain) *chain {
	prepared := &chain{DiscoveryChain: c, matchers: map[*wire.DiscoveryRoute]*match.Matcher{}}
	for _, n := range c.Nodes {
		for _, r := range n.Routes {
			m := &match.Matcher{}
			if r.Definition != nil {
				m = match.ForRoute(r.Definition.Match)
			}
			prepared.matchers[r] = m
		}
	}
	return prepared
}

// resolve runs a request through the chain. random returns a number from 0 to n-1. ok is false if no target is reached.
func (c *chain) resolve(r *Request, random func(n int) int) (route Route, ok bool) {
	node, drawn := c.Nodes[c.StartNode], 0
	if len(c.shares) > 0 {
		drawn = random(proxy.WholeShare)
	}
	for range len(c.Nodes) { // a valid chain has no cycle; this bounds an invalid one
		if node == nil {
			return route, false
		}
		if route.Balancer == nil {
			route.Balancer = nodeBalancer(node)
		}
		switch {
		case node.Resolver != nil:
			route.setResolver(node.Resolver)
			if route.Definition != nil { // after the splits' changes, as in Envoy
				route.addChanges(route.Definition.Destination.RequestHeaders, route.Definition.Destination.ResponseHeaders)
			}
			return route, true
		case len(node.Splits) > 0:
			split := pick(node.Splits, random)
			if d := split.Definition; d != nil {
				route.addChanges(d.RequestHeaders, d.ResponseHeaders)
			}
			node = c.Nodes[split.NextNode]
		default:
			entry := c.matchRoute(node, r, drawn)
			if entry == nil {
				return route, false
			}
			if d := entry.Definition; d != nil && d.Destination != nil {
				route.Definition, route.Timeout, route.IdleTimeout = d, d.Destination.RequestTimeout, d.Destination.IdleTimeout
			}
			node, route.Unserved, route.Denied = c.Nodes[entry.NextNode], entry.NextNode == "", c.denying[entry]
		}
	}
	return route, false
}

func (rt *Route) addChanges(requests, responses *api.HTTPHeaderModifiers) {
	if requests != nil {
		rt.RequestHeaders = append(rt.RequestHeaders, requests)
	}
	if responses != nil {
		rt.ResponseHeaders = append(rt.ResponseHeaders, responses)
	}
}

func (rt *Route) setResolver(r *wire.DiscoveryResolver) {
	rt.Target = r.Target
	if r.Failover != nil {
		rt.Failover = r.Failover.Targets
	}
	if rt.Timeout <= 0 {
		rt.Timeout = r.RequestTimeout
	}
}

// matchRoute returns the first matching route, or nil. drawn selects among the routes that have shares.
func (c *chain) matchRoute(node *wire.DiscoveryNode, r *Request, drawn int) *wire.DiscoveryRoute {
	for _, entry := range node.Routes {
		if share, shared := c.shares[entry]; (!shared || drawn < share) && c.matchers[entry].Matches(r) {
			return entry
		}
	}
	return nil
}

// pick chooses a split by its weight, which is a percentage with two decimals.
func pick(splits []*wire.DiscoverySplit, random func(n int) int) *wire.DiscoverySplit {
	total := 0
	for _, s := range splits {
		total += hundredths(s)
	}
	left := random(max(total, 1))
	for _, s := range splits {
		if left -= hundredths(s); left < 0 {
			return s
		}
	}
	return splits[len(splits)-1]
}

func hundredths(s *wire.DiscoverySplit) int { return int(s.Weight*100 + 0.5) }
