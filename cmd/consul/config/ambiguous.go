package config

import (
	"slices"
	"strings"

	"github.com/actor-consul/consul/messages/wire"
)

// This file gives sloppy or ambiguous input the meaning that it has in Consul.

// soleItem returns the item of a list that has only one, or nil.
func soleItem(n *node) *node {
	if items, _ := n.value.([]*node); len(items) == 1 {
		return items[0]
	}
	return nil
}

// preferCurrent runs after an alias has set a key. If the same source set the key earlier under its current name, that value wins,
// unless the alias restricts access.
func (d *decoder) preferCurrent(earlier setting, key *Key, alias string, into settings) {
	later, ok := into[key.Path]
	if !ok || key.Kind.info().merge != nil {
		return
	}
	later.aliased = true
	into[key.Path] = later
	if earlier.key == nil || earlier.aliased || equal(earlier.value, later.value) {
		return
	}
	used := alias
	if !later.restrictsAccess() {
		used, into[key.Path] = key.Path, earlier
	}
	d.warn(later.origin.line, "%q and %q have different values; using %q", alias, key.Path, used)
}

func (s setting) restrictsAccess() bool {
	if on, ok := s.value.(bool); ok {
		return on && (strings.Contains(s.key.Path, ".verify_") || s.key.Path == "acl.enable_key_list_policy")
	}
	return s.value == "deny"
}

// warnCheckOrder warns if Consul would give a service's checks other default IDs. TTL updates use these IDs, so they must stay as in
// earlier releases.
func (d *decoder) warnCheckOrder(s *section, list []member, path string) {
	index := func(name string) int {
		return slices.IndexFunc(list, func(m member) bool { return s.fold(m.name) == name })
	}
	if i := index("check"); d.nested > 0 && i >= 0 && i < index("checks") {
		d.warn(list[i].line, "%s has check before checks, so its default ID is numbered first, but last in Consul; put all of them in checks", path)
	}
}

// completeDefinition adjusts the decoded keys of a service or a check.
func (d *decoder) completeDefinition(keys settings, path string) {
	passing, hasPassing := keys["weights.passing"]
	_, hasWarning := keys["weights.warning"]
	if hasWarning && (!hasPassing || passing.value == 0) { // an explicit warning weight of 0 must differ from no weights
		keys["weights.passing"] = setting{value: 1}
	}
	if hasPassing && !hasWarning {
		keys["weights.warning"] = setting{value: 1}
	}
	s := keys["status"]
	if status, _ := s.value.(string); status != "" && !wire.ValidStatus(status) { // in Consul, it is neither passing nor critical
		s.value = wire.HealthCritical
		if lower := strings.ToLower(status); wire.ValidStatus(lower) {
			s.value = lower
		}
		d.warn(s.origin.line, "%s: status %q is not passing, warning or critical; the check starts as %s", path, status, s.value)
		keys["status"] = s
	}
}
