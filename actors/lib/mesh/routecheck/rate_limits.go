package routecheck

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"
)

// Rate checks the numbers of a rate limit. Two zeros mean no limit.
func Rate(perSecond, burst int) error {
	switch {
	case min(perSecond, burst) < 0 || max(perSecond, burst) > math.MaxInt32:
		return fmt.Errorf("RequestsPerSecond and RequestsMaxBurst must be between 0 and %d", math.MaxInt32)
	case perSecond == 0 && burst > 0:
		return errors.New("RequestsPerSecond must be greater than 0 if RequestsMaxBurst is set")
	}
	return nil
}

// RouteRate checks the rate limit of a route.
func RouteRate(r api.InstanceLevelRouteRateLimits) error {
	paths := slices.DeleteFunc([]string{r.PathExact, r.PathPrefix, r.PathRegex}, func(path string) bool { return path == "" })
	switch {
	case len(paths) != 1:
		return errors.New("exactly one of PathExact, PathPrefix and PathRegex must be set")
	case r.PathRegex == "" && (!strings.HasPrefix(paths[0], "/") || strings.ContainsAny(paths[0], "?#")):
		return fmt.Errorf("the path %q must start with a slash, and have no query or fragment", paths[0])
	case r.RequestsPerSecond <= 0:
		return errors.New("RequestsPerSecond must be greater than 0")
	}
	if err := Regex(r.PathRegex); err != nil {
		return err
	}
	return Rate(r.RequestsPerSecond, r.RequestsMaxBurst)
}
