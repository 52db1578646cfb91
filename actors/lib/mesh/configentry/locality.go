package configentry

import (
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/wire"
)

func checkPrioritizeByLocality(p *api.ServiceResolverPrioritizeByLocality) error {
	if mode := orZero(p).Mode; !slices.Contains([]string{"", "none", wire.LocalityFailover}, mode) {
		return fmt.Errorf(`PrioritizeByLocality.Mode %q is invalid: use "none" or %q`, mode, wire.LocalityFailover)
	}
	return nil
}

// checkFailoverPolicy validates a policy, which may be nil. The caller prepends the field name to the error.
func checkFailoverPolicy(p *api.ServiceResolverFailoverPolicy) error {
	switch p = orZero(p); {
	case !slices.Contains([]string{"", "default", "sequential", wire.OrderByLocality}, p.Mode):
		return fmt.Errorf(`Mode %q is invalid: use "sequential" or %q`, p.Mode, wire.OrderByLocality)
	case len(p.Regions) > 0 && p.Mode != wire.OrderByLocality:
		return fmt.Errorf("Regions requires the Mode %q", wire.OrderByLocality)
	case slices.Contains(p.Regions, ""):
		return errors.New("Regions contains an empty name")
	}
	return nil
}
