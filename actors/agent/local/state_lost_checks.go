package local

import (
	"fmt"
	"reflect"

	"github.com/actor-consul/consul/messages/lib/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// A lostCheck has been replaced by a different check with the same ID. That is allowed, because a program may move a check on purpose.
type lostCheck struct{ lost, by *wire.HealthCheck }

// String returns the warning for the log.
func (l lostCheck) String() string {
	if l.lost.ServiceID == l.by.ServiceID {
		return fmt.Sprintf("check '%s' is defined twice for %s, which may appear healthy because only the last definition runs; change one of the IDs",
			l.lost.CheckID, ownerOf(l.by))
	}
	return fmt.Sprintf("check '%s' has moved to %s from %s, which may appear healthy without it; unless that is intended, change one of the IDs",
		l.lost.CheckID, ownerOf(l.by), ownerOf(l.lost))
}

func ownerOf(c *wire.HealthCheck) string {
	if c.ServiceID == "" {
		return "the node"
	}
	return recordKey{kindService, c.ServiceID}.String()
}

// lostChecks returns the checks that records will take from a different service or the node, or that they define in two ways. Call it
// before the records are applied.
func (s *state) lostChecks(records []record) (all []lostCheck) {
	earlier := map[string]record{} // by ID; without a check if the ID has been freed
	for _, r := range records {
		if r.kind != kindCheck {
			continue
		}
		before, repeated := earlier[r.id]
		if c := s.checks[r.id]; c != nil && !repeated {
			before.check = c.def
		}
		if before.check != nil && r.check != nil && (before.check.ServiceID != r.check.ServiceID || repeated && !reflect.DeepEqual(before.run, r.run)) {
			all = append(all, lostCheck{before.check, r.check})
		}
		earlier[r.id] = r
		if r.movedFrom != "" {
			earlier[r.movedFrom] = record{}
		}
	}
	return all
}

// lostToFiles returns the persisted checks that a configuration file defines for a different service or the node.
func (m mergedRecords) lostToFiles() (all []lostCheck) {
	persisted := map[string]*wire.HealthCheck{}
	for _, r := range m.overridden {
		if r.check != nil {
			persisted[identity.Fold(r.id)] = r.check
		}
	}
	for _, r := range m.all {
		if lost := persisted[identity.Fold(r.id)]; lost != nil && r.check != nil && lost.ServiceID != r.check.ServiceID {
			all = append(all, lostCheck{lost, r.check})
		}
	}
	return all
}
