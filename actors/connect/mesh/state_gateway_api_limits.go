package mesh

import (
	"cmp"
	"encoding/json"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// routedServices maps the services of an API gateway's routes to their limits. The routes share the connections to a service, so the
// strictest limit wins.
type routedServices map[string]*gatewayLimits

// add adds the services of a listener's bound routes.
func (all routedServices) add(l *proxy.APIListener, defaults *api.UpstreamLimits) {
	use := func(name string, own *api.UpstreamLimits) {
		limits := apiLimitsOf(cmp.Or(defaults, &api.UpstreamLimits{}), cmp.Or(own, &api.UpstreamLimits{}))
		if have := all[name]; have != nil {
			limits = have.stricter(limits)
		}
		all[name] = limits
	}
	for _, route := range l.HTTPRoutes {
		for _, rule := range route.Rules {
			for _, s := range rule.Services {
				use(s.Name, s.Limits)
			}
		}
	}
	for _, route := range l.TCPRoutes {
		for _, s := range route.Services {
			use(s.Name, s.Limits)
		}
	}
}

// apiLimitsOf returns a service's limits, falling back to the gateway's for each field. A limit of 0 means unset.
func apiLimitsOf(defaults, own *api.UpstreamLimits) *gatewayLimits {
	health, other := cmp.Or(own.PassiveHealthCheck, &api.PassiveHealthCheck{}), cmp.Or(defaults.PassiveHealthCheck, &api.PassiveHealthCheck{})
	return &gatewayLimits{
		limits: api.UpstreamLimits{
			MaxConnections:        positive(own.MaxConnections, defaults.MaxConnections),
			MaxPendingRequests:    positive(own.MaxPendingRequests, defaults.MaxPendingRequests),
			MaxConcurrentRequests: positive(own.MaxConcurrentRequests, defaults.MaxConcurrentRequests),
		},
		health: api.PassiveHealthCheck{
			Interval: cmp.Or(health.Interval, other.Interval), MaxFailures: cmp.Or(maxFailures(health), maxFailures(other)),
			EnforcingConsecutive5xx: cmp.Or(health.EnforcingConsecutive5xx, other.EnforcingConsecutive5xx),
			MaxEjectionPercent:      cmp.Or(health.MaxEjectionPercent, other.MaxEjectionPercent),
			BaseEjectionTime:        cmp.Or(health.BaseEjectionTime, other.BaseEjectionTime),

			ConsecutiveGatewayFailure:          cmp.Or(health.ConsecutiveGatewayFailure, other.ConsecutiveGatewayFailure),
			EnforcingConsecutiveGatewayFailure: cmp.Or(health.EnforcingConsecutiveGatewayFailure, other.EnforcingConsecutiveGatewayFailure),
		},
	}
}

// apiUpstream returns the upstream settings of a routed service. Their pointer changes only if the limits do.
func (res *watchResults) apiUpstream(service string, l *gatewayLimits) *wire.Upstream {
	type inputs struct{ service, limits string }
	u := &wire.Upstream{DestinationName: service}
	if *l != (gatewayLimits{}) {
		u.Config = l.config()
	}
	text, _ := json.Marshal(u.Config) // it contains only numbers
	return cached(res, inputs{service, string(text)}, func() *wire.Upstream { return u })
}
