package catalog

import (
	"fmt"
	"slices"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/messages/statusrpc"
	"github.com/actor-consul/consul/messages/wire"
)

// unusedTypes are the entries that a Consul leader writes for features that this program does not have.
var unusedTypes = []wire.MessageType{wire.DeprecatedACLRequestType, wire.AreaRequestType, wire.ResourceOperationType}

// reportMissing reports the latest entry that the state lacks, until a complete snapshot replaces the state.
func (a *catalogActor) reportMissing(event fsmEvent) {
	const topic = "entries"
	_, replaced := event.(*restored)
	detail := missing(event)
	switch {
	case detail != "":
		a.cfg.Conditions.Set(topic, statusrpc.Condition{Cause: condition.EntryNotApplied, Detail: detail})
	case replaced:
		a.cfg.Conditions.Set(topic)
	}
}

// missing describes the data that an event has omitted from the state, or returns "". It omits decoding errors, which can quote the data.
func missing(event fsmEvent) string {
	switch e := event.(type) {
	case *entrySkipped:
		if !slices.Contains(unusedTypes, e.Type) {
			return fmt.Sprintf("log entry %d has the unknown type %d", e.Index, e.Type)
		}
	case *entryUnreadable:
		return fmt.Sprintf("log entry %d (%s) cannot be decoded", e.Index, e.Type)
	case *restored:
		if e.Missing != "" {
			return e.Missing
		}
		// Other skipped records, such as legacy tokens, are obsolete on every server.
		if n := e.Skipped[wire.ConfigEntryRequestType]; n > 0 {
			return fmt.Sprintf("%d of the config entries in snapshot %d cannot be decoded", n, e.Index)
		}
	}
	return ""
}
