package definition

import (
	"crypto/sha256"
	"fmt"
	"reflect"
	"slices"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// DefaultCheckID returns the ID that a service's check gets if it has none. index is its position among the service's count checks.
func DefaultCheckID(serviceID string, index, count int) string {
	if count == 1 {
		return "service:" + serviceID
	}
	return fmt.Sprintf("service:%s:%d", serviceID, index+1)
}

// MovedSuffix ends the ID of a check that had to give up its own. Deleting the check would make its service look healthy.
const MovedSuffix = ":moved"

// MovedCheckID returns the ID under which a check keeps running after a different check has taken its own.
func MovedCheckID(c *wire.HealthCheck, taken func(id string) bool) string {
	id := c.CheckID
	if c.ServiceID != "" {
		id += ":" + c.ServiceID
	}
	if len(id) > wire.MaxName {
		id = fmt.Sprintf("%x", sha256.Sum256([]byte(id)))
	}
	for id += MovedSuffix; taken(id); {
		id += MovedSuffix
	}
	return id
}

// embeddedChecks returns the checks of a service and of its sidecar.
func embeddedChecks(r *messages.RegisterService) (all []*messages.CheckDefinition) {
	for ; r != nil; r = r.Sidecar {
		for i := range r.Checks {
			all = append(all, &r.Checks[i])
		}
	}
	return all
}

func sameCheck(a, b *messages.CheckDefinition) bool {
	return a.Check.ServiceID == b.Check.ServiceID && reflect.DeepEqual(a.Run, b.Run)
}

// uniqueCheckIDs rejects a registration in which a check would replace a different one.
func uniqueCheckIDs(r *messages.RegisterService) error {
	byID := map[string]*messages.CheckDefinition{}
	for _, c := range embeddedChecks(r) {
		if other := byID[c.Check.CheckID]; other != nil && !sameCheck(c, other) {
			return fmt.Errorf("two checks have the ID %q; change one of the IDs", c.Check.CheckID)
		}
		byID[c.Check.CheckID] = c
	}
	return nil
}

// SeparateChecks renames each check of a configuration whose ID a later one uses, so that both run. If a service is defined twice, the
// checks of its later definition still replace those of the earlier one.
func SeparateChecks(services []*messages.RegisterService, checks []*messages.RegisterCheck) {
	var all []*messages.CheckDefinition
	for _, r := range services {
		all = append(all, embeddedChecks(r)...)
	}
	embedded := len(all)
	for _, r := range checks {
		all = append(all, &r.CheckDefinition)
	}
	holder := map[string]int{} // by check ID
	taken := func(id string) bool { _, ok := holder[id]; return ok }
	for i, c := range slices.Backward(all) {
		if later, ok := holder[c.Check.CheckID]; ok {
			if sameCheck(c, all[later]) || later < embedded && c.Check.ServiceID == all[later].Check.ServiceID {
				continue
			}
			c.Check.CheckID = MovedCheckID(c.Check, taken)
		}
		holder[c.Check.CheckID] = i
	}
}
