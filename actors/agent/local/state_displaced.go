package local

import (
	"reflect"
	"slices"
	"strings"

	"github.com/actor-consul/consul/actors/lib/rules/definition"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// Check IDs are unique per agent. A check whose ID goes to a different service or to the node keeps running under a new ID, because its
// service would otherwise pass without it. Rejecting the registration would break programs with a fixed check ID and random service IDs.

// keepDisplaced returns the records that rename the checks whose IDs a registration takes, and that delete a renamed check when its
// service takes the ID back.
func (s *state) keepDisplaced(registration []record) (all []record) {
	taken := func(id string) bool {
		return s.foldedChecks[identity.Fold(id)] != "" || slices.ContainsFunc(registration, func(r record) bool { return identity.Equal(r.id, id) })
	}
	for _, r := range registration {
		if r.check == nil {
			continue
		}
		if c := s.checks[r.id]; c != nil && r.displaces(c.record()) {
			all = append(all, c.record().displaced(taken))
		}
		for id := definition.MovedCheckID(r.check, func(string) bool { return false }); s.checks[id] != nil; id += definition.MovedSuffix {
			if c := s.checks[id]; c.def.ServiceID == r.check.ServiceID && (!r.fromConfig || !c.fromConfig) && !registers(registration, id) {
				all = append(all, record{recordKey: recordKey{kindCheck, id}})
			}
		}
	}
	return all
}

func registers(records []record, checkID string) bool {
	return slices.ContainsFunc(records, func(r record) bool { return r.check != nil && r.id == checkID })
}

func (c *check) record() record {
	return record{
		recordKey: recordKey{kindCheck, c.def.CheckID}, check: c.def, run: c.run, token: c.token, fromConfig: c.fromConfig, embedded: c.embedded,
	}
}

// displaces reports whether a check's record takes the ID of a check that must keep running.
func (r record) displaces(old record) bool {
	switch {
	case old.check.ServiceID == r.check.ServiceID, old.check.MarksMaintenance():
		return false
	case old.fromConfig && r.fromConfig: // the new configuration lists every check that it wants
		return false
	default: // a node's check may be attached to a service afterwards
		return old.check.ServiceID != "" || r.embedded || !reflect.DeepEqual(old.run, r.run)
	}
}

// displaced returns a check's record under a free ID. A TTL check becomes critical, because its updates now reach the other check.
func (r record) displaced(taken func(id string) bool) record {
	def := *r.check
	def.CheckID = definition.MovedCheckID(r.check, taken)
	if r.run != nil && r.run.TTL > 0 {
		def.Status, def.Output = wire.HealthCritical, "A different check has taken the ID "+r.id+", and receives its TTL updates. Register this one with its own ID."
	}
	r.movedFrom, r.id, r.check = r.id, def.CheckID, &def
	return r
}

// displacedByFiles returns the renamed records of the persisted checks whose IDs configuration files take.
func displacedByFiles(persisted, config []record) (all []record) {
	defined, used := map[string]record{}, map[string]bool{}
	for _, r := range slices.Concat(persisted, config) {
		if r.check == nil {
			continue
		}
		if used[identity.Fold(r.id)] = true; r.fromConfig {
			defined[identity.Fold(r.id)] = r
		}
	}
	for _, old := range persisted {
		if r, ok := defined[identity.Fold(old.id)]; ok && old.check != nil && r.displaces(old) {
			all = append(all, old.displaced(func(id string) bool { return used[identity.Fold(id)] }))
		}
	}
	return all
}

// displacedFirst moves the writes of renamed checks before the removal of their old IDs, so that the catalog never has neither.
func displacedFirst(writes []*write) {
	rank := func(w *write) int {
		if w.service == nil && len(w.checks) == 1 && w.register != nil && strings.HasSuffix(w.checks[0].def.CheckID, definition.MovedSuffix) {
			return 0
		}
		return 1
	}
	slices.SortStableFunc(writes, func(a, b *write) int { return rank(a) - rank(b) })
}
