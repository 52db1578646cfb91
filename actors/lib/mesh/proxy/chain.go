package proxy

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/routecheck"
	"github.com/actor-consul/consul/messages/wire"
)

// NewChain returns a discovery chain in which the routes that Envoy would reject are disabled, so that the others keep working. Such
// routes are rejected on write, but earlier releases and Consul have stored them. A route with an invalid match is omitted. One with
// invalid changes loses its destination, so its requests get status 503 rather than being forwarded unchanged.
func NewChain(compiled *wire.DiscoveryChain) *Chain {
	c := &Chain{DiscoveryChain: compiled}
	if compiled == nil || compiled.Nodes[compiled.StartNode] == nil {
		return c
	}
	routes := compiled.Nodes[compiled.StartNode].Routes
	if routes == nil {
		routes = []*wire.DiscoveryRoute{{Definition: &api.ServiceRoute{}, NextNode: compiled.StartNode}}
	}
	var usable []*wire.DiscoveryRoute
	for i, r := range routes {
		definition := cmp.Or(r.Definition, &api.ServiceRoute{})
		what := fmt.Sprintf("route %d of the service %q", i, compiled.ServiceName)
		if err := routecheck.Match(definition.Match); err != nil {
			c.Problems = append(c.Problems, fmt.Sprintf("%s matches no request: %v", what, err))
			continue
		}
		if err := cmp.Or(routecheck.Stored.Destination(definition.Destination), checkSplits(compiled.Nodes[r.NextNode])); err != nil {
			c.Refusals = append(c.Refusals, len(c.Problems))
			c.Problems = append(c.Problems, Refusal(what, err).Error())
			r = &wire.DiscoveryRoute{Definition: &api.ServiceRoute{Match: definition.Match}}
		}
		usable = append(usable, r)
	}
	if c.Problems != nil {
		c.DiscoveryChain = withRouter(*compiled, usable)
	}
	c.omitPrivateHeaders()
	return c
}

func checkSplits(node *wire.DiscoveryNode) error {
	if node == nil {
		return nil
	}
	for i, s := range node.Splits {
		split := *cmp.Or(s.Definition, &api.ServiceSplit{})
		split.Weight = s.Weight
		if err := routecheck.Stored.Split(&split); err != nil {
			return fmt.Errorf("split %d: %w", i, err)
		}
	}
	return nil
}

// withRouter returns a chain that starts with these routes.
func withRouter(chain wire.DiscoveryChain, routes []*wire.DiscoveryRoute) *wire.DiscoveryChain {
	chain.Nodes, chain.StartNode = maps.Clone(chain.Nodes), "usable routes"
	chain.Nodes[chain.StartNode] = &wire.DiscoveryNode{Type: "router", Routes: routes}
	return &chain
}

// WithoutRoutes returns a copy of the snapshot in which all requests to some upstreams get status 503.
func (snap *Snapshot) WithoutRoutes(upstreams map[string]bool) *Snapshot {
	next := *snap
	next.Upstreams = slices.Clone(snap.Upstreams)
	for i, u := range snap.Upstreams {
		if upstreams[u.ID] && u.Chain != nil {
			closed := *u
			closed.Chain = &Chain{DiscoveryChain: withoutRoutes(u.Chain.DiscoveryChain), closed: true}
			next.Upstreams[i] = &closed
		}
	}
	return &next
}

func withoutRoutes(chain *wire.DiscoveryChain) *wire.DiscoveryChain {
	return withRouter(*chain, []*wire.DiscoveryRoute{{Definition: &api.ServiceRoute{}}})
}

// ingressHost returns the virtual host of a service at an ingress gateway. If its header changes are invalid, it responds with 503.
func ingressHost(s Served, domains []string) VirtualHost {
	h := VirtualHost{Name: s.To.ID, Domains: domains, Chain: s.To.Chain.DiscoveryChain}
	if s.To.Chain.closed || routecheck.Stored.Headers(s.RequestHeaders, s.ResponseHeaders) != nil { // RouteProblems reports it
		h.Chain = withoutRoutes(h.Chain)
	} else {
		h.RequestHeaders, h.ResponseHeaders = s.RequestHeaders, s.ResponseHeaders
	}
	return h
}

// RouteProblems explains each disabled route of the proxy's upstreams.
func (snap *Snapshot) RouteProblems() (problems []error) {
	for _, u := range snap.Upstreams {
		if u.Chain != nil {
			for i, text := range u.Chain.Problems {
				problem := errors.New(text)
				if slices.Contains(u.Chain.Refusals, i) {
					problem = refusal{problem}
				}
				problems = append(problems, problem)
			}
		}
	}
	if snap.Ingress != nil {
		for _, s := range snap.Ingress.Services {
			if err := routecheck.Stored.Headers(s.RequestHeaders, s.ResponseHeaders); err != nil {
				problems = append(problems, Refusal(fmt.Sprintf("the virtual host of the service %q", s.Name), err))
			}
		}
	}
	return problems
}
