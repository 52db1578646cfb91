package proxy

import (
	"cmp"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/apigateway"
	"github.com/actor-consul/consul/messages/wire"
)

// A service's owner controls its discovery chain, which applies after the gateway has checked a request. The chain must not lead to
// another service for which a rule requires a JWT that the request's rule does not, whatever the path. Paths are compared only between
// the rules of one service, to catch a mistake in its own router.
//
// The targets of a protected service's chain, such as its canary, are also protected. If two chains lead to one target, either owner may
// have added the other's service, so only facts that neither controls can decide: the target's name and its intentions. If they do not,
// the target may be a shared backend or fallback. The gateway then keeps the rule, reports the risk, and only keeps routes from
// sending other requests there.

// protection indexes a gateway's rules that restrict access.
type protection struct {
	named   map[string][]apiRule           // by the services that they name
	reached map[string][]string            // for each service, the other named services whose chains lead to it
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
			if len(p.named[u.ID]) > 0 && to.Service != u.ID && !slices.Contains(p.reached[to.Service], u.ID) {
				p.reached[to.Service] = append(p.reached[to.Service], u.ID)
			}
		}
	}
	return p
}

// SharedTargets returns the services that a protected service's chain leads to, and also another service's chain. API.Callers must
// describe them.
func (snap *Snapshot) SharedTargets() map[string]bool {
	reached, shared := newProtection(snap).reached, map[string]bool{}
	for _, u := range snap.Upstreams {
		for _, to := range u.Chain.Targets {
			if to.Service != u.ID && slices.ContainsFunc(reached[to.Service], func(owner string) bool { return owner != u.ID }) {
				shared[to.Service] = true
			}
		}
	}
	return shared
}

// ProtectedServices returns the services that an API gateway may have to keep some rules from reaching.
func (snap *Snapshot) ProtectedServices() map[string]bool {
	p, all := newProtection(snap), map[string]bool{}
	for service := range p.named {
		all[service] = true
	}
	for service := range p.reached {
		all[service] = true
	}
	return all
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

// chainBypass returns an error if a service's splitter or resolver leads all of a rule's requests to protected services.
func (b *apiBuilder) chainBypass(r apiRule, service string) error {
	u := b.UpstreamTo(service)
	if u == nil {
		return nil
	}
	closed := b.closedInChain(r, u)
	if b.narrow(u, u.Chain.usualNode(), closed) == "" {
		return closed.why
	}
	return nil
}

// closedInChain returns the protected services that a service's splitter or resolver leads a rule's requests to.
func (b *apiBuilder) closedInChain(r apiRule, u *Upstream) (closed closedServices) {
	for _, target := range u.Chain.usualServices() {
		shared, err := b.protected.bypass(r, u.ID, target, false)
		if err == nil {
			continue
		}
		err = fmt.Errorf("the discovery chain of %s leads to %s, which %w, or remove that split, redirect or failover", u.ID, target, err)
		if shared {
			b.report(fmt.Errorf("%s still serves, but %w", r.name, err))
		} else {
			closed.add(target, err)
		}
	}
	return closed
}

// bypass returns an error if the chain of a rule's service could bypass a JWT requirement through a target, and whether the target may
// belong to both sides. Unless the path is rewritten, the rule already reaches the services that it names.
func (p *protection) bypass(r apiRule, service, target string, rewritten bool) (shared bool, err error) {
	own := func(name string) bool { return name == service || !rewritten && r.names(name) }
	if own(target) {
		return false, nil
	}
	if rule := p.stricter(r, target); rule != "" {
		return false, errBypass(rule)
	}
	for _, owner := range p.reached[target] {
		if own(owner) || namedAfter(target, service) > namedAfter(target, owner) || slices.Contains(p.builder.API.Callers[target], service) {
			continue
		}
		if rule := p.stricter(r, owner); rule != "" {
			err = fmt.Errorf("%w, allow %s to call %s with an intention", errBypass(rule+", whose service "+owner+" also leads there"), service, target)
			if namedAfter(target, owner) > 0 {
				return false, err
			}
		}
	}
	return err != nil, err
}

func errBypass(rule string) error {
	return fmt.Errorf("could bypass the JWT requirement of %s; require the same JWT", rule)
}

// namedAfter returns the length of a service's name if a target is named after it, as shop-v2 is after shop, and otherwise 0.
func namedAfter(target, service string) int {
	if strings.HasPrefix(target, service+"-") {
		return len(service)
	}
	return 0
}

// usableRoutes is routesTo without the routes, splits and failover targets that could bypass a JWT requirement.
func (b *apiBuilder) usableRoutes(r apiRule, s api.HTTPService) (usable []apiRoute) {
	u := b.UpstreamTo(s.Name)
	budget, all := b.budgetOf(u), b.routesTo(r, s)
	for _, route := range all[:len(all)-1] {
		if budget.exceeded() {
			break
		}
		err := b.guardRoute(route, budget)
		if err != nil {
			b.skip(route, refusal{fmt.Errorf("it %w, or route these requests in the http-route", err)})
		} else {
			usable = append(usable, route)
		}
	}
	if budget.exceeded() {
		b.reportBudget(r, u)
		usable = nil
	}
	rest := all[len(all)-1]
	_ = b.guardRoute(rest, &routerBudget{}) // chainBypass has found a destination, and this is not the router's cost
	return append(usable, rest)
}

// guardRoute removes the destinations through which a route could bypass a JWT requirement. It returns an error if none remains.
func (b *apiBuilder) guardRoute(r apiRoute, budget *routerBudget) error {
	if rule := b.protected.bypassedPath(r, budget); rule != "" {
		return errBypass(rule)
	}
	closed := b.protected.closedTo(r, budget)
	if closed.why == nil {
		return nil
	}
	budget.steps += len(r.to.Chain.Nodes[r.NextNode].Splits)
	r.NextNode = b.narrow(r.to, r.NextNode, closed)
	if r.NextNode == "" {
		return closed.why
	}
	what := r.rule.name
	if r.inner != nil {
		what = "a router's route in " + what
	}
	err := fmt.Errorf("%s omits the split or failover from %s to %s, which %w", what, r.to.ID, closed.names[0], closed.why)
	if b.narrowed[r.NextNode].failing {
		err = refusal{err}
	}
	b.report(err)
	return nil
}

// closedTo returns the services through which a route could bypass a JWT requirement.
func (p *protection) closedTo(r apiRoute, budget *routerBudget) (closed closedServices) {
	for _, target := range r.services() {
		if target == r.to.ID {
			continue
		}
		budget.steps += 1 + len(p.named[target])
		for _, owner := range p.reached[target] {
			budget.steps += 1 + len(p.named[owner])
		}
		shared, err := p.bypass(r.rule, r.to.ID, target, r.rewrites())
		_, usual := slices.BinarySearch(r.to.Chain.usualServices(), target)
		if addsNothing := shared && usual && !r.rewrites(); err != nil && !addsNothing {
			closed.add(target, err)
		}
	}
	return closed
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
func (c *Chain) usualServices() []string { return c.servicesFrom(c.usualNode()) }

func (c *Chain) usualNode() string {
	if start := c.Nodes[c.StartNode]; start != nil && len(start.Routes) > 0 {
		return start.Routes[len(start.Routes)-1].NextNode
	}
	return c.StartNode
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
