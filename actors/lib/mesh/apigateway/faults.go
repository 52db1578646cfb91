package apigateway

import (
	"cmp"
	"slices"

	"github.com/hashicorp/consul/api"
)

// Unmet returns the messages of a gateway's or route's failed conditions, each with a prefix.
func Unmet(prefix string, status api.ConfigEntryStatus) (all []string) {
	for _, c := range status.Conditions {
		if (c.Type == "Conflicted") == (c.Status == api.ConditionStatusTrue) {
			all = append(all, prefix+cmp.Or(c.Message, c.Reason))
		}
	}
	return slices.Compact(all)
}

// RouteFaults returns the reasons why a route is not fully in effect.
func RouteFaults(parents []api.ResourceReference, status api.ConfigEntryStatus) []string {
	reasons := Unmet("", status)
	if len(parents) == 0 {
		reasons = append(reasons, "it names no gateway in Parents")
	}
	return reasons
}
