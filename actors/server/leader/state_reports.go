package leader

import (
	"slices"

	"github.com/actor-consul/consul/actors/lib/rules/healthtag"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	unconfirmedOutput = "The agent has restarted after a failure, and has not yet confirmed the results of its checks."
	reportedOutput    = "The agent cannot update the catalog, and reports this status by gossip. Run `consul status` for the cause."
)

// reportedChecks returns the checks that an alive member's health tag calls for. have lists the node's current report checks.
func reportedChecks(m messages.Member, stored catalogNode, have wire.HealthChecks, instances func(node string) []string) (want wire.HealthChecks) {
	tag := m.Tags[healthtag.Name]
	switch {
	case tag == "":
	case tag != healthtag.Starting:
		for _, id := range append(instances(m.Name), "") {
			if status := healthtag.Status(tag, id); status != wire.HealthPassing {
				want = append(want, healthtag.Check(m.Name, id, status, reportedOutput))
			}
		}
	case stored.serf != nil && stored.serf.Status == wire.HealthCritical && len(instances(m.Name)) > 0:
		want = wire.HealthChecks{healthtag.Check(m.Name, "", wire.HealthCritical, unconfirmedOutput)}
	default: // an ordinary restart changes nothing
		want = have
	}
	return want
}

// reconcileReport returns the writes that give an alive member's node the wanted checks. joined is the write that marks the member
// alive, or nil. No instance may look healthy in between, so new checks become part of that write, and obsolete checks are removed
// only by the next reconciliation.
func (s reconciler) reconcileReport(m messages.Member, joined *change, have, want wire.HealthChecks) (all []*change) {
	obsolete := map[string]*wire.HealthCheck{}
	for _, c := range have {
		obsolete[c.CheckID] = c
	}
	missing := slices.DeleteFunc(slices.Clone(want), func(c *wire.HealthCheck) bool {
		old := obsolete[c.CheckID]
		delete(obsolete, c.CheckID)
		return old != nil && old.ServiceID == c.ServiceID && old.Status == c.Status && old.Output == c.Output
	})
	if joined == nil && len(missing) > 0 {
		joined = &change{register: s.registration(m, nil), logLine: "member '" + m.Name + "' reports failing checks by gossip"}
	}
	if joined != nil {
		joined.register.Checks, joined.partial = missing, len(obsolete) > 0
		return []*change{joined}
	}
	for _, c := range have {
		if obsolete[c.CheckID] != nil {
			all = append(all, &change{
				deregister: &wire.DeregisterRequest{Datacenter: s.datacenter, Node: m.Name, CheckID: c.CheckID},
				logLine:    "member '" + m.Name + "' has updated its health, removing check '" + c.CheckID + "'",
			})
		}
	}
	return all
}
