package proxy

import (
	"cmp"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/mesh/apigateway"
	"github.com/actor-consul/consul/messages/wire"
)

// A service's owner controls its discovery chain, which applies after the gateway has checked a request. The chain must not lead to
// another service for which a rule requires a JWT that the request's rule does not, whatever the path. Paths are compared only between
// the rules of one service, to catch a mistake in its own router.

// protection indexes a gateway's rules that restrict access.
type protection struct {
	named   map[string][]apiRule           // by the services that they name
	reached map[string][]string            // for each service, the named services whose chains lead to it
	routes  map[*Upstream][]protectedRoute // filled on demand
	builder *apiBuilder                    // has separate budgets and problems
}

type protectedRoute struct {
	apiRoute
	forwarded paths
}

func newProtection(snap *Snapshot) *protection {
	p := &protection{map[string][]apiRule{}, map[string][]string{}, map[*Upstream][]protectedRoute{}, newAPIBuilder(snap)}
	for _, l := range snap.API.Listeners {
		open := func(r apiRule) bool { // a rule that refuses traffic has lost its requirements
			return !r.restricted() || l.Default == nil && l.Override == nil && !apigateway.Restricts(*r.HTTPRouteRule)
		}
		for _, route := range slices.Concat(l.HTTPRoutes, l.Unbound) {
			for _, r := range slices.DeleteFunc(p.builder.rules(l, route, true), open) {
				for _, s := range r.Services {
					p.named[s.Name] = append(p.named[s.Name], r)
				}
			}
		}
	}
	for _, u := range snap.Upstreams {
		for _, to := range u.Chain.Targets {
			if len(p.named[u.ID]) > 0 && !slices.Contains(p.reached[to.Service], u.ID) {
				p.reached[to.Service] = append(p.reached[to.Service], u.ID)
			}
		}
	}
	return p
}

// lacks reports whether a protected rule has a requirement that this rule does not.
func (r apiRule) lacks(p apiRule) bool {
	return p.policy.Err != nil || slices.ContainsFunc(p.policy.JWT, func(required *api.IntentionJWTRequirement) bool {
		return !slices.ContainsFunc(r.policy.JWT, func(have *api.IntentionJWTRequirement) bool { return reflect.DeepEqual(have, required) })
	})
}

func (r apiRule) names(service string) bool {
	return slices.ContainsFunc(r.Services, func(s api.HTTPService) bool { return s.Name == service })
}

// stricter returns the name of a rule that names a service and has a requirement that r lacks, or "".
func (p *protection) stricter(r apiRule, service string) string {
	if i := slices.IndexFunc(p.named[service], r.lacks); i >= 0 {
		return p.named[service][i].name
	}
	return ""
}

// selectServices sets a rule's usable services. The rule refuses its requests if there are none.
func (b *apiBuilder) selectServices(r *apiRule) {
	if r.policy.Err != nil {
		return
	}
	var unusable []error
	for _, s := range r.Services {
		switch u, bypass := b.UpstreamTo(s.Name), b.chainBypass(*r, s.Name); {
		case u == nil:
		case !IsHTTP(u.Chain.Protocol):
			unusable = append(unusable, Refusal(fmt.Sprintf("the service %q", s.Name), fmt.Errorf("its protocol is %s: set it to http, http2 or grpc", u.Chain.Protocol)))
		case bypass != nil:
			unusable = append(unusable, bypass)
		default:
			r.usable = append(r.usable, s)
		}
	}
	for _, err := range unusable {
		if len(r.usable) > 0 {
			b.report(fmt.Errorf("%s uses only its other services: %w", r.name, err))
		} else {
			r.policy = apigateway.Policy{Err: Refusal(r.name, err)}
			b.report(r.policy.Err)
		}
	}
}

// chainBypass returns an error if a service's splitter or resolver leads a rule's requests to a protected service. Only the services
// that rules name count as protected. Otherwise their owners could disable any rule by adding its targets to their own chains.
func (b *apiBuilder) chainBypass(r apiRule, service string) error {
	u := b.UpstreamTo(service)
	if u == nil {
		return nil
	}
	for _, target := range u.Chain.usualServices() {
		if target == service || r.names(target) {
			continue
		}
		if rule := b.protected.stricter(r, target); rule != "" {
			return fmt.Errorf("the discovery chain of %s leads to %s, which could bypass the JWT requirement of %s; require the same JWT, or remove that split, redirect or failover", service, target, rule)
		}
	}
	return nil
}

// usableRoutes is routesTo without the router's routes that could bypass a JWT requirement.
func (b *apiBuilder) usableRoutes(r apiRule, s api.HTTPService) []apiRoute {
	u := b.UpstreamTo(s.Name)
	budget := b.budgetOf(u)
	all := slices.DeleteFunc(b.routesTo(r, s), func(route apiRoute) bool {
		if route.inner == nil || budget.exceeded() {
			return false
		}
		rule := cmp.Or(b.protected.bypassedNeighbor(route, budget), b.protected.bypassedPath(route, budget))
		if rule != "" {
			b.skip(route, fmt.Errorf("it could bypass the JWT requirement of %s; require the same JWT, or route these requests in the http-route", rule))
		}
		return rule != ""
	})
	if budget.exceeded() {
		b.reportBudget(r, u)
		return all[len(all)-1:]
	}
	return all
}

// bypassedNeighbor returns the name of another service's rule that a router's route could bypass, or "". Skipping a route disables no
// rule, so the targets of a protected service's chain also count, unless the route's service already leads there without its router.
func (p *protection) bypassedNeighbor(r apiRoute, budget *routerBudget) string {
	for _, target := range r.services() {
		if target == r.to.ID || !r.rewrites() && r.rule.names(target) {
			continue
		}
		owners := []string{target}
		if _, usual := slices.BinarySearch(r.to.Chain.usualServices(), target); !usual {
			owners = append(owners, p.reached[target]...)
		}
		for _, owner := range owners {
			if owner == r.to.ID {
				continue
			}
			budget.steps += 1 + len(p.named[owner])
			if rule := p.stricter(r.rule, owner); rule != "" {
				return rule
			}
		}
	}
	return ""
}

// bypassedPath returns the name of a rule of the same service whose paths a router's rewrite could lead to, or "".
func (p *protection) bypassedPath(r apiRoute, budget *routerBudget) string {
	if !r.rewrites() {
		return ""
	}
	budget.steps += len(p.named[r.to.ID])
	if p.stricter(r.rule, r.to.ID) == "" {
		return ""
	}
	ours := forwardedPaths(r.Definition).inAnySpelling()
	for _, other := range p.routesTo(r.to) {
		if budget.steps++; budget.exceeded() {
			break
		}
		admitted := r.inner == other.inner || forwardedPaths(r.outer) == forwardedPaths(other.outer) // by the route's own rule
		if admitted || !ours.includes(other.forwarded) && !other.forwarded.includes(ours) {
			continue
		}
		services, theirs := r.services(), other.services()
		budget.steps += len(services) * len(theirs)
		if slices.ContainsFunc(services, func(s string) bool { return slices.Contains(theirs, s) }) && r.rule.lacks(other.rule) {
			return other.rule.name
		}
	}
	if p.builder.budgetOf(r.to).exceeded() { // some protected paths are unknown
		return p.stricter(r.rule, r.to.ID)
	}
	return ""
}

// routesTo returns the routes of the protected rules that name a service.
func (p *protection) routesTo(u *Upstream) []protectedRoute {
	if p.routes[u] == nil {
		for _, r := range p.named[u.ID] {
			own := slices.IndexFunc(r.Services, func(s api.HTTPService) bool { return s.Name == u.ID })
			for _, route := range p.builder.routesTo(r, r.Services[own]) {
				p.routes[u] = append(p.routes[u], protectedRoute{route, forwardedPaths(route.Definition).inAnySpelling()})
			}
		}
	}
	return p.routes[u]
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

// ambiguousPath matches a path that a service may read as a different one.
var ambiguousPath = regexp.MustCompile(`[%;\\?#]|[^!-~]|//|(?:^|/)\.\.?(?:/|$)`)

// inAnySpelling widens paths with an ambiguous start to all paths.
func (p paths) inAnySpelling() paths {
	if ambiguousPath.MatchString(p.start) {
		return paths{}
	}
	return p
}

// usualServices returns the services that can receive the requests which match no route of the router, sorted.
func (c *Chain) usualServices() []string {
	if start := c.Nodes[c.StartNode]; start != nil && len(start.Routes) > 0 {
		return c.servicesFrom(start.Routes[len(start.Routes)-1].NextNode)
	}
	return c.servicesFrom(c.StartNode)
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
