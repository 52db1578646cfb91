package local

import (
	"maps"
	"slices"
	"time"
)

// changes returns what records will change, before they are applied. known is false if only a comparison with the catalog can
// say what has to be written: others may have set the tags, or the records change nothing, and their sender may miss them there.
func (s *state) changes(records []record) (changed []recordKey, known bool) {
	withService := map[string]bool{} // a removed service takes its checks with it
	for _, r := range records {
		withService[r.id] = withService[r.id] || r.kind == kindService && r.deleted()
	}
	for _, r := range records {
		switch r.kind {
		case kindService:
			before := s.services[r.id]
			if r.service != nil && (r.service.EnableTagOverride || before != nil && before.def.EnableTagOverride) {
				return nil, false
			}
			if r.deleted() || before == nil || before.token != r.token || !serviceInSync(r.service, before.def) {
				changed = append(changed, r.recordKey)
			}
		case kindCheck:
			before := s.checks[r.id]
			if r.deleted() && before != nil && withService[before.def.ServiceID] {
				continue
			}
			if !r.deleted() && before != nil && before.def.ServiceID != r.check.ServiceID {
				return nil, false // the catalog's check is removed first
			}
			if r.deleted() || before == nil || before.token != r.token || !checkInSync(r.check, before.def, false) {
				changed = append(changed, r.recordKey)
			}
		}
	}
	return changed, len(changed) > 0
}

// planChanges returns the writes for some services and checks at the time at, in the order of planSync. The catalog has all others.
func (s *state) planChanges(due map[recordKey]bool, at time.Time) (p syncPlan) {
	keys := sortedKeys(due)
	for _, k := range keys {
		if k.kind == kindService && s.services[k.id] == nil || k.kind == kindCheck && s.checks[k.id] == nil {
			p.others = append(p.others, s.deregistration(k))
		}
	}
	for _, k := range keys {
		if svc := s.services[k.id]; k.kind == kindService && svc != nil {
			p.others = append(p.others, s.serviceWrite(svc, s.checksOf(k.id)))
		}
		if c := s.checks[k.id]; k.kind == kindCheck && c != nil && !c.held(at) && !due[recordKey{kindService, c.def.ServiceID}] {
			p.others = append(p.others, s.checkWrite(c))
		}
	}
	return p
}

func sortedKeys(set map[recordKey]bool) []recordKey {
	return slices.SortedFunc(maps.Keys(set), func(a, b recordKey) int { return compareRecords(record{recordKey: a}, record{recordKey: b}) })
}
