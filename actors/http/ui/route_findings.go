package ui

import (
	"cmp"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/apigateway"
	"github.com/actor-consul/consul/actors/lib/rules/servicehealth"
	"github.com/actor-consul/consul/messages/wire"
)

// routeFindings reports the API gateway routes that are not in effect. It omits routes that the user may not read.
func (r *pageRequest) routeFindings() (all []finding) {
	var (
		httpRoutes []*api.HTTPRouteConfigEntry
		tcpRoutes  []*api.TCPRouteConfigEntry
	)
	_ = r.read(&httpRoutes, "/v1/config/", api.HTTPRoute) // the Gateways page says why they cannot be read
	_ = r.read(&tcpRoutes, "/v1/config/", api.TCPRoute)
	for _, route := range gatewayRoutes(httpRoutes, tcpRoutes) {
		reasons := apigateway.RouteFaults(route.parents, route.status)
		if len(reasons) == 0 {
			continue
		}
		f := finding{
			Status: wire.HealthWarning, Title: "The " + route.Kind + " " + route.Name + " is not fully in effect", Page: []string{"config", route.Kind, route.Name},
			Text: servicehealth.FirstLine(strings.Join(reasons, "; ")), Remedy: "Correct the route, or the gateway that it names.",
		}
		if gateways, some := route.unbound(); some {
			f.Status, f.Title = wire.HealthCritical, "The "+route.Kind+" "+route.Name+" is not bound to "+cmp.Or(gateways, "a gateway")
		}
		all = append(all, f)
	}
	if len(all) > maxFindings+1 {
		return append(all[:maxFindings], finding{Status: wire.HealthWarning, Title: count(len(all)-maxFindings, "more route") + " are not in effect", Page: []string{"mesh", "gateways"}})
	}
	return all
}

// unbound reports whether the route lacks a binding, and names the gateways that have rejected it.
func (r gatewayRoute) unbound() (gateways string, some bool) {
	var names []string
	for _, c := range r.status.Conditions {
		if c.Type == "Bound" && c.Status != api.ConditionStatusTrue {
			if some = true; c.Resource != nil {
				names = append(names, c.Resource.Name)
			}
		}
	}
	return strings.Join(names, ", "), some || len(r.parents) == 0
}
