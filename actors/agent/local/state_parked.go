package local

import (
	"maps"
	"slices"

	"github.com/actor-consul/consul/messages"
)

// A service whose definition cannot be read has not been removed. Its saved checks, maintenance mode and updated tags are parked: they
// stay on disk, and take effect when the service is registered again.

// parking is the reason why a record is parked.
type parking int

const (
	notParked      parking = iota
	fileSkipped            // a skipped file in service_dirs may define the service
	serviceDamaged         // the service's file in the data directory is damaged
)

// serviceID returns the service that a check or an update belongs to, or "".
func (r record) serviceID() string {
	switch {
	case r.check != nil:
		return r.check.ServiceID
	case r.update != nil:
		return r.id
	default:
		return ""
	}
}

// splitParked separates the persisted records that wait for a missing service.
func splitParked(persisted, config []record, reason func(serviceID string) parking) (rest, parked []record) {
	have, defined := map[recordKey]bool{}, map[recordKey]bool{}
	for _, r := range slices.Concat(persisted, config) {
		have[r.recordKey], defined[r.recordKey] = true, r.fromConfig
	}
	for _, r := range persisted {
		if id := r.serviceID(); id != "" && !have[recordKey{kindService, id}] && !defined[r.recordKey] {
			r.parked = reason(id)
		}
		if r.parked == notParked {
			rest = append(rest, r)
		} else {
			parked = append(parked, r)
		}
	}
	return rest, parked
}

func (s *state) sortedParked() []record {
	return slices.SortedFunc(maps.Values(s.parked), compareRecords)
}

// unpark returns the records that give a service its parked checks back. registration starts with the service's record.
// The checks that request replaces are deleted.
func (s *state) unpark(registration []record, request *messages.RegisterService) (all []record) {
	for _, r := range s.sortedParked() {
		redefined := func(other record) bool { return other.recordKey == r.recordKey }
		if r.check == nil || r.check.ServiceID != registration[0].id || slices.ContainsFunc(registration, redefined) {
			continue
		}
		scratch := newState(s.node, s.server, s.rules)
		scratch.applyService(registration[0])
		usable, _ := scratch.restoreRecord(r) // a check that may no longer run stays critical, and says why
		_, taken := conflictingID(s.foldedChecks, r.id)
		renamed := r.check.ServiceName != "" && r.check.ServiceName != registration[0].service.Service
		if taken || renamed || len(usable) == 0 || replaces(request, r) {
			usable = []record{{recordKey: r.recordKey}}
		}
		all = append(all, usable...)
	}
	return all
}

// abandonParked returns the records that delete what has waited for a skipped file, once no file is skipped.
func (s *state) abandonParked() (all []record) {
	for _, r := range s.sortedParked() {
		if r.parked == fileSkipped && s.services[r.serviceID()] == nil {
			all = append(all, record{recordKey: r.recordKey})
		}
	}
	return all
}

// parkedPermissions keeps a client from discarding another service's parked records by reusing an ID.
func (s *state) parkedPermissions(r record) (needed []messages.LocalPermission) {
	for key, p := range s.parked {
		switch {
		case key != r.recordKey && (r.kind != kindService || p.serviceID() != r.id):
		case p.update != nil:
			needed = append(needed, writeService(p.update.Service))
		case p.check.ServiceName != "":
			needed = append(needed, writeService(p.check.ServiceName))
		}
	}
	return needed
}
