package apigateway

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/hashicorp/consul/api"
)

// addEnforced adds the condition Enforced=False to each gateway and route with a listener or rule that refuses traffic. Consul has no
// such condition, so it is absent while everything can be enforced.
func (r *Result) addEnforced(e Entries, gateways map[string]*gateway) {
	refuse := func(entry Reference, where api.ResourceReference, what string, err error) {
		if err != nil {
			r.Conditions[entry] = append(r.Conditions[entry], notEnforced(what, err, where))
		}
	}
	for _, entry := range e.Gateways {
		for i := range entry.Listeners {
			l, where := &entry.Listeners[i], listenerOf(entry.Name, entry.Listeners[i].Name)
			refuse(Reference{Kind: api.APIGateway, Name: entry.Name}, where, fmt.Sprintf("listener %q", l.Name), listenerError(entry, l, e.Provider))
			bound := gateways[entry.Name].bound.Listeners[i].Routes
			for _, route := range e.HTTPRoutes {
				if ref := (Reference{Kind: api.HTTPRoute, Name: route.Name}); slices.Contains(bound, ref) {
					rule, err := firstRefusingRule(entry, l, route, e.Provider)
					refuse(ref, where, fmt.Sprintf("rule %d", rule), err)
				}
			}
			for _, route := range e.TCPRoutes {
				if ref := (Reference{Kind: api.TCPRoute, Name: route.Name}); slices.Contains(bound, ref) {
					_, err := ServiceSDS(entry, l, route.Services[0].TLS) // a bound route has a service
					refuse(ref, where, "the route", err)
				}
			}
		}
	}
}

func notEnforced(what string, cause error, where api.ResourceReference) api.Condition {
	return condition("Enforced", api.ConditionStatusFalse, "TrafficRefused", fmt.Sprintf("%s refuses traffic: %v", what, cause), where)
}

// listenerError returns why a listener refuses connections, or the requests that its JWT policies cover.
func listenerError(g *api.APIGatewayConfigEntry, l *api.APIGatewayListener, known Providers) error {
	err := CheckListener(g, l)
	for _, required := range listenerRequirements(l) {
		_, invalid := requirementOf(required.Providers, known)
		err = cmp.Or(err, invalid)
	}
	if g.ExtAuthz != nil && g.ExtAuthz.Enabled && l.Protocol != "tcp" {
		return cmp.Or(err, errExtAuthz)
	}
	return err
}

func firstRefusingRule(g *api.APIGatewayConfigEntry, l *api.APIGatewayListener, route *api.HTTPRouteConfigEntry, known Providers) (int, error) {
	for i := range route.Rules {
		if err := PolicyOf(g, l, &route.Rules[i], known).Err; err != nil {
			return i, err
		}
	}
	return 0, nil
}
