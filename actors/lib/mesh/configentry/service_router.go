package configentry

import (
	"fmt"
	"slices"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/match"
	"github.com/actor-consul/consul/actors/lib/mesh/routecheck"
)

// retryConditions lists Envoy's retry conditions for HTTP and gRPC.
var retryConditions = []string{
	"5xx", "gateway-error", "reset", "connect-failure", "envoy-ratelimited", "retriable-4xx", "refused-stream",
	"cancelled", "deadline-exceeded", "internal", "resource-exhausted", "unavailable",
}

func normalizeServiceRouter(e *api.ServiceRouterConfigEntry) {
	for _, route := range e.Routes {
		if route.Match != nil && route.Match.HTTP != nil {
			route.Match.HTTP.Methods = upper(route.Match.HTTP.Methods)
		}
	}
}

func checkServiceRouter(e *api.ServiceRouterConfigEntry) error {
	for i, route := range e.Routes {
		at := fmt.Sprintf("Route[%d]", i)
		http := &api.ServiceRouteHTTPMatch{}
		if route.Match != nil && route.Match.HTTP != nil {
			http = route.Match.HTTP
		}
		if err := checkRouteMatch(httpMatch{at, " "}, http); err != nil {
			return err
		}
		if err := first(routecheck.Match(route.Match), checkRouteCharacters(http), routecheck.Written.Destination(route.Destination)); err != nil {
			return fmt.Errorf("%s: %w", at, err)
		}
		to := route.Destination
		if to == nil {
			continue
		}
		if to.PrefixRewrite != "" && http.PathExact == "" && http.PathPrefix == "" {
			return fmt.Errorf("%s cannot make use of PrefixRewrite without configuring either PathExact or PathPrefix", at)
		}
		for _, condition := range to.RetryOn {
			if !slices.Contains(retryConditions, condition) {
				return fmt.Errorf("%s contains an invalid retry condition: %q", at, condition)
			}
		}
	}
	return nil
}

// checkRouteCharacters is not part of routecheck.Match, because stored routes stay in effect.
func checkRouteCharacters(http *api.ServiceRouteHTTPMatch) error {
	err := match.CheckCharacters(http.PathRegex)
	for _, h := range http.Header {
		err = first(err, match.CheckCharacters(h.Regex))
	}
	for _, q := range http.QueryParam {
		err = first(err, match.CheckCharacters(q.Regex))
	}
	return err
}

func checkRouteMatch(m httpMatch, http *api.ServiceRouteHTTPMatch) error {
	if err := m.checkPath(http.PathExact, http.PathPrefix, http.PathRegex); err != nil {
		return err
	}
	for i, h := range http.Header {
		if err := m.checkValue("Header", i, h.Name, h.Regex, headerTests, h.Present, h.Exact != "", h.Regex != "", h.Prefix != "", h.Suffix != ""); err != nil {
			return err
		}
	}
	for i, q := range http.QueryParam {
		if err := m.checkValue("QueryParam", i, q.Name, q.Regex, "Present, Exact, or Regex", q.Present, q.Exact != "", q.Regex != ""); err != nil {
			return err
		}
	}
	return m.checkMethods(http.Methods)
}

func relatedToRouter(e *api.ServiceRouterConfigEntry, yield func(string) bool) {
	if !yield(e.Name) {
		return
	}
	for _, route := range e.Routes {
		if route.Destination != nil && !yield(route.Destination.Service) {
			return
		}
	}
}

func routerTargets(e *api.ServiceRouterConfigEntry) (names []string) {
	for _, r := range e.Routes {
		if r.Destination != nil {
			names = append(names, r.Destination.Service)
		}
	}
	return names
}
