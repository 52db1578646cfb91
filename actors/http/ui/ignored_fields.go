package ui

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/ignored"
	"github.com/actor-consul/consul/messages/wire"
)

// ignoredInEntry returns the fields without effect in a config entry's JSON.
func ignoredInEntry(kind string, body []byte) []ignored.Warning {
	var entry map[string]any
	if json.Unmarshal(body, &entry) != nil {
		return nil
	}
	return ignored.Find(kind, entry)
}

// invalidFilters returns the subset filters in a config entry's JSON that the servers cannot evaluate. A write checks only their syntax.
func (r *pageRequest) invalidFilters(kind, name string, body []byte) (all []ignored.Warning) {
	var entry struct {
		Subsets map[string]struct{ Filter string }
	}
	if kind != api.ServiceResolver || json.Unmarshal(body, &entry) != nil {
		return nil
	}
	for _, subset := range slices.Sorted(maps.Keys(entry.Subsets))[:min(len(entry.Subsets), maxCounted)] {
		if reason := filterError(r.read(new([]byte), "/v1/health/connect/", name, "filter", entry.Subsets[subset].Filter)); reason != "" {
			all = append(all, ignored.Warning{Path: "Subsets." + subset + ".Filter", Text: "is invalid, so requests to this subset fail: " + reason})
		}
	}
	return all
}

var errFilter = wire.NewErrorAfter(`(?s).*`, "Failed to create boolean expression evaluator: ")

// filterError returns why the API has rejected a read's filter, or "" for any other outcome.
func filterError(err error) string {
	return strings.TrimSpace(strings.TrimPrefix(wire.TextFrom(err, errFilter), errFilter.Error()))
}

// ignoredInService returns the fields without effect in an instance's registration.
func ignoredInService(s *wire.NodeService) []ignored.Warning { return ignored.Find(ignored.Service, s) }
