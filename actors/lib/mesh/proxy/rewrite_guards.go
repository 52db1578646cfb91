package proxy

import (
	"slices"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/apigateway"
	"github.com/actor-consul/consul/actors/lib/mesh/match"
	"github.com/actor-consul/consul/messages/wire"
)

// withRewriteGuards precedes each route that rewrites a prefix with routes that deny the requests which would leave the new prefix.
func (h VirtualHost) withRewriteGuards() VirtualHost {
	if h.Chain == nil || h.Chain.Nodes[h.Chain.StartNode] == nil {
		return h
	}
	var routes []*wire.DiscoveryRoute
	var policies []apigateway.Policy
	original := h.Chain.Nodes[h.Chain.StartNode].Routes
	for _, r := range original {
		for _, guard := range rewriteGuards(r.Definition) {
			routes, policies = append(routes, guard), append(policies, apigateway.Policy{Deny: true, GuardsRewrite: true})
		}
		routes, policies = append(routes, r), append(policies, apigateway.Policy{})
	}
	if len(routes) > len(original) {
		h.Chain, h.Policies = withRouter(*h.Chain, routes), policies
	}
	return h
}

func rewriteGuards(r *api.ServiceRoute) (guards []*wire.DiscoveryRoute) {
	if r == nil || r.Destination == nil || r.Destination.PrefixRewrite == "" || r.Match == nil || r.Match.HTTP == nil || r.Match.HTTP.PathPrefix == "" {
		return nil
	}
	for _, target := range []api.ServiceRouteHTTPMatchHeader{
		{Name: ":path", Regex: match.LeavesRewrite(r.Match.HTTP.PathPrefix, r.Destination.PrefixRewrite)},
		{Name: ":path", Regex: ".*", Invert: true}, // in Envoy, no pattern matches a target with invalid UTF-8
	} {
		m := *r.Match.HTTP
		m.Header = append(slices.Clip(m.Header), target)
		guards = append(guards, &wire.DiscoveryRoute{Definition: &api.ServiceRoute{Match: &api.ServiceRouteMatch{HTTP: &m}}})
	}
	return guards
}
