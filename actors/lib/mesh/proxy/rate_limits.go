package proxy

import (
	"cmp"
	"fmt"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/match"
	"github.com/actor-consul/consul/actors/lib/mesh/routecheck"
)

// The bodies of the responses to requests that rate limits reject.
const (
	RateLimitedText   = "local_rate_limited" // as in Envoy
	AmbiguousPathText = "the path contains an escaped dot segment"
)

// RateLimits holds the limits that a sidecar applies to authorized requests. A request counts against the first rule that it matches.
type RateLimits struct {
	Rules []RateLimit
	// Ambiguous matches the paths that could lead to any route. They get status 400. It is nil if no rule depends on the path.
	Ambiguous *match.Condition
	Problems  []error // the limits that have no effect
}

// RateLimit is a token bucket for the requests to some paths.
type RateLimit struct {
	Path             match.Text // the zero value matches all
	PerSecond, Burst int
}

// RateLimits returns the rules for the proxy's inbound requests.
func (snap *Snapshot) RateLimits() (limits RateLimits) {
	for _, in := range snap.Inbound {
		given := in.instanceLimits()
		if given.RequestsPerSecond == 0 && given.RequestsMaxBurst == 0 && len(given.Routes) == 0 {
			continue
		}
		if why := snap.cannotLimit(in); why != "" {
			limits.Problems = append(limits.Problems, fmt.Errorf("RateLimits of the service %q has no effect: %s", in.Service, why))
			continue
		}
		limits.add(given, match.NormalizationOf(snap.Mesh))
	}
	return limits
}

func (in *Inbound) instanceLimits() api.InstanceLevelRateLimits {
	if in.RateLimits == nil {
		return api.InstanceLevelRateLimits{}
	}
	return in.RateLimits.InstanceLevel
}

// cannotLimit returns the reason why the proxy cannot limit a service's requests, or "".
func (snap *Snapshot) cannotLimit(in *Inbound) string {
	switch own, _ := SidecarOf(snap.Service.Proxy.Config); {
	case in.Behind != nil:
		return "only sidecars apply it, and the service is behind a terminating gateway"
	case !IsHTTP(own.Protocol):
		return "it limits requests, and the service's protocol is tcp; set Protocol to http, http2 or grpc"
	case own.PublicListener != "":
		return "envoy_public_listener_json replaces the listener; add a local_ratelimit filter to it"
	}
	return ""
}

// add compiles the limits. Invalid ones, which earlier releases have stored, are omitted.
func (l *RateLimits) add(given api.InstanceLevelRateLimits, n match.Normalization) {
	for i, r := range given.Routes {
		if err := routecheck.RouteRate(r); err != nil {
			l.Problems = append(l.Problems, fmt.Errorf("RateLimits.InstanceLevel.Routes[%d] has no effect: %w", i, err))
			continue
		}
		paths := &api.IntentionHTTPPermission{PathExact: r.PathExact, PathPrefix: r.PathPrefix, PathRegex: r.PathRegex}
		spellings := match.Restricting(&api.IntentionPermission{HTTP: paths}, n).Path
		l.Rules = append(l.Rules, RateLimit{spellings, r.RequestsPerSecond, cmp.Or(r.RequestsMaxBurst, r.RequestsPerSecond)})
	}
	if len(l.Rules) > 0 && !n.InsecureDisablePathNormalization {
		l.Ambiguous = match.HiddenDotSegment()
	}
	if err := routecheck.Rate(given.RequestsPerSecond, given.RequestsMaxBurst); err != nil {
		l.Problems = append(l.Problems, fmt.Errorf("RateLimits.InstanceLevel has no effect: %w", err))
	} else if given.RequestsPerSecond > 0 {
		l.Rules = append(l.Rules, RateLimit{PerSecond: given.RequestsPerSecond, Burst: cmp.Or(given.RequestsMaxBurst, given.RequestsPerSecond)})
	}
}
