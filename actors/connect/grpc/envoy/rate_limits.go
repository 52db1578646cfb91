package envoy

import (
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	httpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	"github.com/hashicorp/consul/api"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/actor-consul/consul/actors/lib/mesh/match"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
)

const (
	rateLimitFilter = "envoy.filters.http.local_ratelimit"
	rateLimitType   = "filters.http.local_ratelimit.v3.LocalRateLimit"
)

// limitRate applies the service's rate limits to an inbound connection manager, whose only route it copies for each token bucket.
// The filter comes last, so that denied requests take no tokens.
func (c *draft) limitRate(m *httpv3.HttpConnectionManager) {
	limits := c.RateLimits()
	if len(limits.Rules) == 0 {
		return
	}
	config, err := typedConfig(rateLimitType, fields{"stat_prefix": publicListenerID})
	c.problem("RateLimits", err)
	insert(m, &httpv3.HttpFilter{Name: rateLimitFilter, ConfigType: &httpv3.HttpFilter_TypedConfig{TypedConfig: config}})

	host := m.GetRouteConfig().GetVirtualHosts()[0]
	unlimited := host.GetRoutes()[0]
	var routes []*routev3.Route
	if limits.Ambiguous != nil {
		routes = append(routes, &routev3.Route{Match: pathMatch(limits.Ambiguous.Path), Action: &routev3.Route_DirectResponse{DirectResponse: &routev3.DirectResponseAction{
			Status: 400, Body: &corev3.DataSource{Specifier: &corev3.DataSource_InlineString{InlineString: proxy.AmbiguousPathText}},
		}}})
	}
	for _, rule := range limits.Rules {
		route := proto.CloneOf(unlimited)
		route.Match, route.TypedPerFilterConfig = pathMatch(rule.Path), map[string]*anypb.Any{rateLimitFilter: c.tokenBucket(rule)}
		routes = append(routes, route)
	}
	host.Routes = append(routes, unlimited)
}

func (c *draft) tokenBucket(rule proxy.RateLimit) *anypb.Any {
	always := fields{"default_value": fields{"numerator": 100}}
	config, err := typedConfig(rateLimitType, fields{
		"stat_prefix": publicListenerID, "filter_enabled": always, "filter_enforced": always,
		"token_bucket": fields{"max_tokens": rule.Burst, "tokens_per_fill": rule.PerSecond, "fill_interval": "1s"},
	})
	c.problem("RateLimits", err)
	return config
}

func pathMatch(path match.Text) *routev3.RouteMatch {
	return matchOf(&api.ServiceRouteMatch{HTTP: &api.ServiceRouteHTTPMatch{PathExact: path.Exact, PathPrefix: path.Prefix, PathRegex: path.Regex}})
}

// beforeRateLimit moves an insert position ahead of the rate limit filter, because an extension may deny requests.
func beforeRateLimit(filters []*httpv3.HttpFilter, at int) int {
	if at > 0 && filters[at-1].GetName() == rateLimitFilter {
		return at - 1
	}
	return at
}
