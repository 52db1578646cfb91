package proxy

import (
	"cmp"
	"fmt"
	"strconv"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/apigateway"
	"github.com/actor-consul/consul/messages/wire"
)

// A proxy applies one route to a request, so an API gateway's rule becomes one route for each route of its services' routers. These
// routes together match exactly the rule's requests, and all have its policy.

// apiHost returns a virtual host whose router holds the rules and leads into their services' chains.
func (b *apiBuilder) apiHost(rules []apiRule) VirtualHost {
	router := &wire.DiscoveryNode{Type: "router"}
	h := VirtualHost{Chain: &wire.DiscoveryChain{StartNode: "router", Nodes: map[string]*wire.DiscoveryNode{"router": router}}, Shares: map[*wire.DiscoveryRoute]int{}}
	h.Narrowed = map[*wire.DiscoveryResolver]int{}
	add := func(policy apigateway.Policy, routes ...*wire.DiscoveryRoute) {
		for _, route := range routes {
			router.Routes, h.Policies = append(router.Routes, route), append(h.Policies, policy)
		}
	}
	guard := apigateway.Policy{Deny: true, GuardsRewrite: true}
	for _, r := range rules {
		if r.policy.Err != nil || r.policy.Deny {
			add(r.policy, &wire.DiscoveryRoute{Definition: &api.ServiceRoute{Match: r.match()}})
			continue
		}
		add(guard, rewriteGuards(r.routeTo(r.Services[0]))...) // all services have the same rewrite
		var routes []*wire.DiscoveryRoute
		for i, share := range sharesOf(r.usable) {
			for _, route := range b.usableRoutes(r, r.usable[i]) {
				route.NextNode = b.addNode(&h, route.to, route.NextNode)
				if route.rewrites() {
					add(guard, rewriteGuards(route.Definition)...)
				}
				if routes = append(routes, route.DiscoveryRoute); len(r.usable) > 1 {
					h.Shares[route.DiscoveryRoute] = share
				}
			}
		}
		add(r.policy, routes...)
	}
	return h
}

// ScopedID returns the ID that one of the upstream's nodes or targets has in an API gateway's virtual hosts. An ID can mean different
// things in two chains: they are updated separately, and the service v1.db has the same ID as db's subset v1.
func (u *Upstream) ScopedID(id string) string { return strconv.Quote(u.ID) + id }

// addNode copies an upstream's splitter or resolver, which may be narrowed, into a virtual host. It returns the copy's name, or "" if
// there is no such node. A route therefore leads to exactly the nodes that guardRoute has checked.
func (b *apiBuilder) addNode(h *VirtualHost, u *Upstream, name string) string {
	narrowed, scoped := b.narrowed[name], u.ScopedID(name)
	original := cmp.Or(narrowed.node, u.Chain.Nodes[name])
	if original == nil {
		return ""
	}
	if h.Chain.Nodes[scoped] != nil {
		return scoped
	}
	node := *original
	h.Chain.Nodes[scoped], node.Splits = &node, nil
	for _, s := range original.Splits {
		split := *s
		split.NextNode = b.addNode(h, u, s.NextNode)
		node.Splits = append(node.Splits, &split)
	}
	if node.Resolver != nil {
		node.Resolver = u.scopedResolver(*node.Resolver)
		if narrowed.node != nil {
			h.Narrowed[node.Resolver] = narrowed.position
		}
	}
	return scoped
}

func (u *Upstream) scopedResolver(r wire.DiscoveryResolver) *wire.DiscoveryResolver {
	r.Target = u.ScopedID(r.Target)
	if r.Failover != nil {
		failover := *r.Failover
		failover.Targets = nil
		for _, id := range r.Failover.Targets {
			failover.Targets = append(failover.Targets, u.ScopedID(id))
		}
		r.Failover = &failover
	}
	return &r
}

// sharesOf returns the cumulative weights of a rule's services. The last one is WholeShare.
func sharesOf(services []api.HTTPService) (shares []int) {
	var total, sum float64
	for _, s := range services {
		total += float64(max(s.Weight, 1))
	}
	for _, s := range services {
		sum += float64(max(s.Weight, 1))
		shares = append(shares, int(sum/total*WholeShare))
	}
	return shares
}

func (r apiRule) match() *api.ServiceRouteMatch {
	valid, _ := apigateway.ValidPart(r.HTTPMatch) // the policy has the error
	return &api.ServiceRouteMatch{HTTP: apiMatch(valid)}
}

// routeTo returns the rule's route to one of its services, without that service's router.
func (r apiRule) routeTo(s api.HTTPService) *api.ServiceRoute {
	changes := func(rule, service []api.HTTPHeaderFilter) *api.HTTPHeaderModifiers {
		if len(r.Services) > 1 { // like the changes of a split and its route
			return followedBy(changesOf(service), changesOf(rule))
		}
		return changesOf(rule, service)
	}
	to := &api.ServiceRouteDestination{
		PrefixRewrite:  apigateway.RewriteOf(r.HTTPRouteRule, s),
		RequestHeaders: changes(r.Filters.Headers, s.Filters.Headers), ResponseHeaders: changes(r.ResponseFilters.Headers, s.ResponseFilters.Headers),
	}
	if f := r.Filters.TimeoutFilter; f != nil {
		to.RequestTimeout, to.IdleTimeout = f.RequestTimeout, f.IdleTimeout
	}
	if f := r.Filters.RetryFilter; f != nil {
		to.NumRetries, to.RetryOn, to.RetryOnStatusCodes, to.RetryOnConnectFailure = f.NumRetries, f.RetryOn, f.RetryOnStatusCodes, f.RetryOnConnectFailure
	}
	return &api.ServiceRoute{Match: r.match(), Destination: to}
}

// apiRoute is a gateway's rule combined with one route of a service's router.
type apiRoute struct {
	*wire.DiscoveryRoute
	rule  apiRule
	to    *Upstream
	outer *api.ServiceRoute // the rule alone
	inner *api.ServiceRoute // the router's route; nil for the requests that match none
	index int               // of that route
}

// rewrites reports whether the router changes the path.
func (r apiRoute) rewrites() bool {
	return r.inner != nil && r.inner.Destination != nil && r.inner.Destination.PrefixRewrite != ""
}

func (b *apiBuilder) skip(r apiRoute, why error) {
	const maxReports = 20 // for one router
	budget := b.budgetOf(r.to)
	if budget.skipped++; budget.skipped <= maxReports {
		b.report(fmt.Errorf("route %d of service-router/%s does not apply to %s: %w", r.index, r.to.ID, r.rule.name, why))
	} else if budget.skipped == maxReports+1 {
		b.report(fmt.Errorf("more routes of service-router/%s do not apply: correct the reported ones to see them", r.to.ID))
	}
}

// routesTo returns a rule's routes to a service whose chain is known. The last one matches all of the rule's requests. It is the
// only one if the router exceeds its budget.
func (b *apiBuilder) routesTo(r apiRule, s api.HTTPService) (all []apiRoute) {
	u, outer := b.UpstreamTo(s.Name), r.routeTo(s)
	rest := apiRoute{DiscoveryRoute: &wire.DiscoveryRoute{Definition: outer, NextNode: u.Chain.StartNode}, rule: r, to: u, outer: outer}
	start := u.Chain.Nodes[u.Chain.StartNode]
	if start == nil || len(start.Routes) == 0 {
		return []apiRoute{rest}
	}
	last := len(start.Routes) - 1 // the compiler's catch-all route
	rest.NextNode = start.Routes[last].NextNode
	budget := b.budgetOf(u)
	for i := 0; i < last && !budget.exceeded(); i++ {
		inner := start.Routes[i]
		budget.steps += u.Chain.routeSteps(inner.Definition)
		route := apiRoute{rule: r, to: u, outer: outer, inner: cmp.Or(inner.Definition, &api.ServiceRoute{}), index: i}
		joined, err := u.Chain.joinRoutes(outer, route.inner, r.Filters.RetryFilter != nil, budget)
		if err != nil {
			b.skip(route, err)
		}
		if joined != nil {
			budget.kb += 1 + routeBytes(joined)>>10
			route.DiscoveryRoute = &wire.DiscoveryRoute{Definition: joined, NextNode: inner.NextNode}
			all = append(all, route)
		}
	}
	if budget.exceeded() {
		all = nil
	}
	return append(all, rest)
}
