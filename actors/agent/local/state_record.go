package local

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/portclaim"
	"github.com/actor-consul/consul/messages/wire"
)

// kind is the kind of a record. Its plural is the name of the folder on disk.
type kind string

const (
	kindService kind = "service"
	kindCheck   kind = "check"
	kindResult  kind = "result" // of a TTL check
	kindUpdate  kind = "update" // of a service from a configuration file
	kindClaim   kind = "claim"  // the order of the claims to one port
)

// order is the order in which records are applied: a service before its checks, a check
// before its result.
func (k kind) order() int {
	return slices.Index([]kind{kindService, kindCheck, kindResult, kindUpdate, kindClaim}, k)
}

// recordKey identifies a record.
type recordKey struct {
	kind kind
	id   string
}

// String returns the text for log lines.
func (k recordKey) String() string { return fmt.Sprintf("%s '%s'", k.kind, k.id) }

// A record is a registered service, a registered check, the result of a TTL check, an update or a port's claims. A
// record without any of them means that it was deleted. Records are immutable.
type record struct {
	recordKey
	service       *wire.NodeService
	check         *wire.HealthCheck
	result        *reportedResult
	update        *configUpdate
	claims        []portclaim.Claim
	written       time.Time // of a service that was read from a file
	run           *wire.CheckType
	token         string
	fromConfig    bool
	embedded      bool // a check that is part of its service's definition
	parked        parking
	movedFrom     string // the previous ID of a renamed check; only for the log
	defaultChecks bool   // a sidecar proxy from a configuration file without checks: it gets the default ones
	setsTags      bool   // the tags replace any that were overridden in the catalog
}

// reportedResult is the last report of a service, with its deadline.
type reportedResult struct {
	status, output string
	expires        time.Time
	heartbeats     heartbeats
	serviceID      *string // of the check that it was reported for; nil if unknown
}

func (r record) deleted() bool {
	return r.service == nil && r.check == nil && r.result == nil && r.update == nil && r.claims == nil
}

// compareRecords orders services before checks before results.
func compareRecords(a, b record) int {
	return cmp.Or(cmp.Compare(a.kind.order(), b.kind.order()), cmp.Compare(a.id, b.id))
}

// configRecords returns the definitions from configuration files as records.
func configRecords(services []*messages.RegisterService, checks []*messages.RegisterCheck) (all []record) {
	add := func(c messages.CheckDefinition, token string, embedded bool) {
		all = append(all, record{
			recordKey: recordKey{kindCheck, checkIDOf(c.Check)}, check: c.Check, run: c.Run, token: token, fromConfig: true, embedded: embedded,
		})
	}
	service := func(r *messages.RegisterService, defaultChecks bool) {
		id := cmp.Or(r.Service.ID, r.Service.Service)
		all = append(all, record{
			recordKey: recordKey{kindService, id}, service: r.Service, token: r.Token, fromConfig: true, defaultChecks: defaultChecks,
		})
		for _, c := range r.Checks {
			check := *c.Check
			check.ServiceID = id
			c.Check = &check
			add(c, r.Token, true)
		}
	}
	for _, r := range services {
		service(r, false)
		if r.Sidecar != nil {
			service(r.Sidecar, len(r.Sidecar.Checks) == 0)
		}
	}
	for _, r := range checks {
		add(r.CheckDefinition, r.Token, false)
	}
	return all
}

func checkIDOf(c *wire.HealthCheck) string { return cmp.Or(c.CheckID, c.Name) }

// mergedRecords are the persisted records and those from configuration files.
type mergedRecords struct {
	all        []record // to be applied, services first
	overridden []record // persisted, but now defined in a configuration file
	dangling   []record // persisted checks without their service, and persisted results without their check
	rebased    []record // updates whose definition has changed or is gone
}

// mergeRecords merges persisted records with those from configuration files. A
// configuration file overrides a persisted record, also if their IDs differ in case: the
// catalog takes both for the same. If it defines an ID twice, the last definition counts.
func mergeRecords(persisted, config []record) (merged mergedRecords) {
	have, defined := map[recordKey]record{}, map[recordKey]bool{}
	for _, r := range config {
		have[r.recordKey] = r
		defined[recordKey{r.kind, identity.Fold(r.id)}] = true
	}
	for _, r := range persisted {
		if defined[recordKey{r.kind, identity.Fold(r.id)}] {
			merged.overridden = append(merged.overridden, r)
			continue
		}
		have[r.recordKey] = r
	}
	merged.rebased = mergeUpdates(have)
	for _, r := range have {
		if r.isDangling(have) {
			merged.dangling = append(merged.dangling, r)
			continue
		}
		merged.all = append(merged.all, r)
	}
	for _, list := range [][]record{merged.all, merged.overridden, merged.dangling} {
		slices.SortFunc(list, compareRecords)
	}
	return merged
}

// isDangling reports whether a persisted record lacks the service or the check that it
// belongs to.
func (r record) isDangling(have map[recordKey]record) bool {
	owner := recordKey{kindCheck, r.id}
	switch {
	case r.check != nil && r.check.ServiceID != "" && !r.fromConfig:
		owner = recordKey{kindService, r.check.ServiceID}
	case r.result == nil:
		return false
	}
	_, found := have[owner]
	return !found
}
