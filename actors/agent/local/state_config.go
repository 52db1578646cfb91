package local

import (
	"fmt"
	"maps"
	"slices"

	"github.com/actor-consul/consul/messages"
)

// replaceDefinitions returns the records that replace the definitions from
// configuration files, or an error if a new one cannot be registered. A check that is
// defined before and after keeps its result.
func (s *state) replaceDefinitions(r *messages.ReplaceDefinitions) ([]record, error) {
	draft := s.clone()
	var all []record
	add := func(records []record) {
		all = append(all, records...)
		draft.apply(records)
	}
	add(s.removedDefinitions(r))
	for _, svc := range r.Services {
		records, err := draft.registerService(svc)
		if err != nil {
			return nil, fmt.Errorf("service %q: %w", svc.Service.ID, err)
		}
		add(records)
	}
	for _, c := range r.Checks {
		records, err := draft.registerCheck(c)
		if err != nil {
			return nil, fmt.Errorf("check %q: %w", checkIDOf(c.Check), err)
		}
		add(records)
	}
	if len(r.SkippedFiles) == 0 {
		add(draft.abandonParked())
	}
	return all, nil
}

// removedDefinitions returns the records that delete what was defined in configuration
// files and is no longer.
func (s *state) removedDefinitions(r *messages.ReplaceDefinitions) (all []record) {
	defined := map[recordKey]bool{}
	for _, d := range configRecords(r.Services, r.Checks) {
		defined[d.recordKey] = true
		if d.defaultChecks { // its default checks are not in the definition, but stay with it
			for _, c := range s.checksOf(d.id) {
				defined[recordKey{kindCheck, c.def.CheckID}] = true
			}
		}
	}
	for _, id := range slices.Sorted(maps.Keys(s.services)) {
		if s.services[id].fromConfig && !defined[recordKey{kindService, id}] {
			all = append(all, s.serviceDeletion(id)...)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(s.checks)) {
		if t := (recordKey{kindCheck, id}); s.checks[id].fromConfig && !defined[t] {
			all = append(all, record{recordKey: t})
		}
	}
	return all
}

// clone returns a copy of the state for trying out changes.
func (s *state) clone() *state {
	d := *s
	d.registry, d.deregistered = s.registry.clone(), maps.Clone(s.deregistered)
	d.updates, d.parked, d.claims = maps.Clone(s.updates), maps.Clone(s.parked), s.claims.clone()
	return &d
}
