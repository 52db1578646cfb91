package proxy

import (
	"fmt"
	"maps"
	"slices"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/headervalue"
)

// envoyOnlyHeaders reports the headers that the built-in proxy omits because it does not support a variable in their values.
func (snap *Snapshot) envoyOnlyHeaders() (problems []error) {
	found := map[string]bool{}
	snap.eachHeaderChange(func(owner string, changes ...*api.HTTPHeaderModifiers) {
		for _, c := range changes {
			if c == nil {
				continue
			}
			for _, headers := range []map[string]string{c.Add, c.Set} {
				for name, value := range headers {
					if variable := headervalue.Lenient(value).EnvoyOnly(); variable != "" {
						found[fmt.Sprintf("the header %s of %s is omitted, because it uses %s", name, owner, variable)] = true
					}
				}
			}
		}
	})
	for _, text := range slices.Sorted(maps.Keys(found)) {
		problems = append(problems, fmt.Errorf("%s: %w", text, errNeedsEnvoy))
	}
	return problems
}

// headerVisitor receives the header changes of a route, a split or a gateway's service. They may be nil.
type headerVisitor func(owner string, changes ...*api.HTTPHeaderModifiers)

func (snap *Snapshot) eachHeaderChange(visit headerVisitor) {
	for _, u := range snap.Upstreams {
		if u.Chain != nil {
			u.Chain.eachHeaderChange("upstream "+u.ID, visit)
		}
	}
	if snap.Ingress != nil {
		for _, s := range snap.Ingress.Services {
			visit("service "+s.Name, s.RequestHeaders, s.ResponseHeaders)
		}
	}
	if snap.API == nil {
		return
	}
	for _, l := range snap.API.Listeners {
		for _, route := range l.HTTPRoutes {
			for _, rule := range route.Rules {
				visit("route "+route.Name, changesOf(rule.Filters.Headers), changesOf(rule.ResponseFilters.Headers))
				for _, s := range rule.Services {
					visit("route "+route.Name, changesOf(s.Filters.Headers), changesOf(s.ResponseFilters.Headers))
				}
			}
		}
	}
}

func (c *Chain) eachHeaderChange(owner string, visit headerVisitor) {
	for _, node := range c.Nodes {
		for _, route := range node.Routes {
			if d := route.Definition; d != nil && d.Destination != nil {
				visit(owner, d.Destination.RequestHeaders, d.Destination.ResponseHeaders)
			}
		}
		for _, split := range node.Splits {
			if d := split.Definition; d != nil {
				visit(owner, d.RequestHeaders, d.ResponseHeaders)
			}
		}
	}
}
