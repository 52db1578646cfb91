package proxy

import (
	"cmp"
	"reflect"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/mesh/apigateway"
	"github.com/actor-consul/consul/messages/wire"
)

// A router can change a request's service and path after the gateway has checked it. It must not lead from an open rule to a
// destination for which another rule requires a JWT.

// bypassedRule returns the name of a rule whose JWT requirement a router's route could bypass, or "". usual lists the services that
// the route's rule reaches without the router.
func (b *apiBuilder) bypassedRule(r apiRoute, usual []string) string {
	for _, service := range r.services() {
		if !r.rewrites() && slices.Contains(usual, service) {
			continue
		}
		if b.protected == nil {
			b.protected = newAPIBuilder(b.Snapshot).protectedRoutes()
		}
		if i := slices.IndexFunc(b.protected[service], r.bypasses); i >= 0 {
			return b.protected[service][i].rule.name
		}
	}
	return ""
}

// bypasses reports whether a route reaches paths of a protected route to the same service, without its requirements.
func (r apiRoute) bypasses(p apiRoute) bool {
	if r.to == p.to && (!r.rewrites() || r.inner == p.inner || forwardedPaths(r.outer) == forwardedPaths(p.outer)) {
		return false // the route's own rule already admits these requests to the router
	}
	if ours, theirs := forwardedPaths(r.Definition), forwardedPaths(p.Definition); !ours.includes(theirs) && !theirs.includes(ours) {
		return false
	}
	return p.rule.policy.Err != nil || slices.ContainsFunc(p.rule.policy.JWT, func(required *api.IntentionJWTRequirement) bool {
		return !slices.ContainsFunc(r.rule.policy.JWT, func(have *api.IntentionJWTRequirement) bool { return reflect.DeepEqual(have, required) })
	})
}

// paths describes the paths that a route forwards. With a regex, they can start with anything.
type paths struct {
	start, regex string
	exact        bool
}

func forwardedPaths(r *api.ServiceRoute) paths {
	m := r.Match.HTTP
	return paths{cmp.Or(r.Destination.PrefixRewrite, m.PathExact, m.PathPrefix), m.PathRegex, m.PathExact != ""}
}

// includes ignores case and leading slashes, as a service may.
func (p paths) includes(other paths) bool {
	rest, ok := cutPrefix(strings.TrimLeft(other.start, "/"), strings.TrimLeft(p.start, "/"), true)
	return ok && (!p.exact || strings.Trim(rest, "/") == "")
}

// protectedRoutes returns the routes of the gateway's rules that restrict access, by the services that they reach.
func (b *apiBuilder) protectedRoutes() map[string][]apiRoute {
	var rules []apiRule
	for _, l := range b.API.Listeners {
		open := func(r apiRule) bool { // a rule that refuses traffic has lost its requirements
			return !r.restricted() || l.Default == nil && l.Override == nil && !apigateway.Restricts(*r.HTTPRouteRule)
		}
		for _, route := range slices.Concat(l.HTTPRoutes, l.Unbound) {
			rules = append(rules, slices.DeleteFunc(b.rules(l, route, true), open)...)
		}
	}
	all := map[string][]apiRoute{}
	for _, r := range rules {
		for _, s := range r.Services {
			if b.UpstreamTo(s.Name) == nil {
				all[s.Name] = append(all[s.Name], apiRoute{DiscoveryRoute: &wire.DiscoveryRoute{Definition: r.routeTo(s)}, rule: r})
				continue
			}
			for _, route := range b.routesTo(r, s) {
				for _, service := range route.services() {
					all[service] = append(all[service], route)
				}
			}
		}
	}
	return all
}

// services returns the services that can receive a route's requests.
func (r apiRoute) services() []string { return r.to.Chain.servicesFrom(r.NextNode) }

func (c *Chain) servicesFrom(name string) []string {
	type key struct{ node string }
	return Derive(&c.Derived, key{name}, func() (services []string) {
		node := cmp.Or(c.Nodes[name], &wire.DiscoveryNode{})
		for _, split := range node.Splits {
			services = append(services, c.servicesFrom(split.NextNode)...)
		}
		if r := node.Resolver; r != nil {
			for _, id := range append([]string{r.Target}, cmp.Or(r.Failover, &wire.DiscoveryFailover{}).Targets...) {
				if to := c.Targets[id]; to != nil {
					services = append(services, to.Service)
				}
			}
		}
		slices.Sort(services)
		return slices.Compact(services)
	})
}
