package envoy

import (
	"slices"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	"github.com/hashicorp/consul/api"
	"google.golang.org/protobuf/proto"

	"github.com/actor-consul/consul/actors/lib/mesh/apigateway"
	"github.com/actor-consul/consul/actors/lib/mesh/envoyversion"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
)

// deniedText is the response of Envoy's RBAC filter, so a gateway denies a request as a sidecar does.
const deniedText = "RBAC: access denied"

// enforceable returns a virtual host's policies. The rules that the proxy's version cannot enforce refuse traffic.
func (g *gateway) enforceable(h proxy.VirtualHost) []apigateway.Policy {
	unsupported := g.version.Require(envoyversion.RoutingByJWT, "JWT requirements at an API gateway")
	if unsupported == nil {
		return h.Policies
	}
	var why error
	policies := slices.Clone(h.Policies)
	for i, policy := range policies {
		if len(policy.JWT) > 0 && policy.Err == nil && !policy.Deny {
			why = proxy.Refusal("each rule of "+h.Name+" that requires a JWT", unsupported)
			policies[i].Err = why
		}
	}
	if why != nil {
		g.problems = append(g.problems, why)
	}
	return policies
}

// withPolicies applies the policy of each route of an API gateway. A rule that requires a JWT becomes routes that also match on the
// verified claims, followed by a route that denies the rule's remaining requests. The requirement is part of the routes rather than
// of a filter because Envoy updates routes and listeners separately: on a connection that still uses a listener without the JWT filter,
// there are no claims, and the request is denied.
func withPolicies(routes []*routev3.Route, policies []apigateway.Policy) (all []*routev3.Route) {
	if policies == nil {
		return routes
	}
	for i, route := range routes {
		switch policy := policies[i]; {
		case policy.Err != nil:
			all = append(all, refusingRoute(route.GetMatch(), policy.Err))
		case policy.Deny:
			all = append(all, directResponse(route.GetMatch(), statusForbidden, deniedText))
		case policy.Open():
			all = append(all, route)
		default:
			for _, claims := range alternatives(policy.JWT) {
				allowed := proto.CloneOf(route)
				allowed.Match.DynamicMetadata = claims
				all = append(all, allowed)
			}
			all = append(all, directResponse(route.GetMatch(), statusForbidden, deniedText))
		}
	}
	return all
}

// alternatives returns each combination of claims that meets all requirements, with one provider from each.
func alternatives(requirements []*api.IntentionJWTRequirement) [][]*matcherv3.MetadataMatcher {
	all := [][]*matcherv3.MetadataMatcher{nil}
	for _, required := range requirements {
		var next [][]*matcherv3.MetadataMatcher
		for _, earlier := range all {
			for _, provider := range required.Providers {
				next = append(next, slices.Concat(earlier, claimsOf(provider)))
			}
		}
		all = next
	}
	return all
}

// claimsOf matches a verified JWT of a provider. A claim is either the expected string or a list that contains it.
func claimsOf(p *api.IntentionJWTProvider) []*matcherv3.MetadataMatcher {
	at := func(path []string, value *matcherv3.ValueMatcher) *matcherv3.MetadataMatcher {
		m := &matcherv3.MetadataMatcher{Filter: jwtFilter, Value: value}
		for _, key := range append([]string{payloadKey(p.Name)}, path...) {
			m.Path = append(m.Path, &matcherv3.MetadataMatcher_PathSegment{Segment: &matcherv3.MetadataMatcher_PathSegment_Key{Key: key}})
		}
		return m
	}
	// Envoy's present_match does not match an object, so the payload is recognized by one of its claims.
	all := []*matcherv3.MetadataMatcher{at([]string{"iss"}, &matcherv3.ValueMatcher{MatchPattern: &matcherv3.ValueMatcher_PresentMatch{PresentMatch: true}})}
	for _, c := range p.VerifyClaims {
		text := &matcherv3.ValueMatcher{MatchPattern: &matcherv3.ValueMatcher_StringMatch{StringMatch: exactly(c.Value)}}
		list := &matcherv3.ValueMatcher{MatchPattern: &matcherv3.ValueMatcher_ListMatch{ListMatch: &matcherv3.ListMatcher{MatchPattern: &matcherv3.ListMatcher_OneOf{OneOf: text}}}}
		all = append(all, at(c.Path, &matcherv3.ValueMatcher{MatchPattern: &matcherv3.ValueMatcher_OrMatch{OrMatch: &matcherv3.OrMatcher{ValueMatchers: []*matcherv3.ValueMatcher{text, list}}}}))
	}
	return all
}
