package local

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/healthtag"
	"github.com/actor-consul/consul/messages/wire"
)

// gossipAfter is how long a write has to deliver a worse status before the agent reports it by gossip.
const gossipAfter = 2 * time.Second

// delivery tracks what the catalog is known to have, and derives the health tag from the rest. It survives a restart of the actor.
type delivery struct {
	statuses map[string]string    // by check ID; absent if unknown
	reported map[string]bool      // checks last sent with the agent token; the catalog may have kept a worse status
	removed  map[string]bool      // IDs of services that are not registered here, but may be in the catalog
	behind   map[string]time.Time // by service ID, or "" for the node: since when the catalog may be too healthy

	unread    bool      // the catalog may have instances from before the agent's restart, and could not be read yet
	readyFrom time.Time // when the agent stops waiting for that read
	tag       string
	omits     bool // the tag has too little space
}

func newDelivery(restarted bool, at time.Time) *delivery {
	d := &delivery{
		statuses: map[string]string{}, reported: map[string]bool{}, removed: map[string]bool{}, unread: restarted, readyFrom: at.Add(holdTime),
	}
	if restarted {
		d.tag = healthtag.Starting
	}
	return d
}

// changed records registrations and deregistrations, before they are applied to s.
func (d *delivery) changed(s *state, records []record) {
	for _, r := range records {
		switch before := s.checks[r.id]; {
		case r.kind == kindService && r.deleted():
			d.removed[r.id] = true
		case r.kind == kindService:
			delete(d.removed, r.id)
		case r.kind == kindCheck && (r.deleted() || before == nil || before.def.ServiceID != r.check.ServiceID):
			delete(d.statuses, r.id)
			delete(d.reported, r.id)
		}
	}
}

// read records the catalog's contents. A missing node proves nothing, because ACLs may hide it.
func (d *delivery) read(s *state, has remoteState) {
	if has.node == nil {
		return
	}
	d.unread = false
	clear(d.removed)
	for id := range has.services {
		if s.services[id] == nil && id != wire.ConsulServiceID {
			d.removed[id] = true
		}
	}
	maps.DeleteFunc(d.statuses, func(id, _ string) bool {
		c := s.checks[id]
		return c == nil || c.def.ServiceID == "" || has.services[c.def.ServiceID] != nil
	})
	for _, theirs := range has.checks {
		if c := s.checks[theirs.CheckID]; c != nil && c.def.ServiceID == theirs.ServiceID {
			_, byOwner := endpoint.OwnerReport(theirs)
			d.statuses[theirs.CheckID], d.reported[theirs.CheckID] = theirs.Status, byOwner != theirs.Status
		}
	}
}

// written records the outcome of a write.
func (d *delivery) written(o outcome) {
	switch w := o.write; {
	case o.err != nil && (wire.IsDenied(o.err) || overQuota(o.err)):
	case o.err != nil: // it may have been applied
		for _, c := range w.checks {
			if healthtag.Worse(d.statuses[c.def.CheckID], c.def.Status) {
				delete(d.statuses, c.def.CheckID)
			}
		}
	case w.deregister != nil:
		delete(d.removed, w.deregister.ServiceID)
	case w.service == nil && len(w.checks) == 0: // the token may write the node, so the read has not hidden it
		d.unread = false
	default:
		for _, c := range w.checks {
			d.statuses[c.def.CheckID], d.reported[c.def.CheckID] = c.def.Status, w.byAgent
		}
	}
}

// undelivered returns the statuses of the instances, and of the node, that may look healthier in the catalog than they are.
func (d *delivery) undelivered(s *state, at time.Time) map[string]string {
	worse := map[string]string{}
	for id := range d.removed {
		worse[id] = wire.HealthCritical
	}
	for id, c := range s.checks {
		status := s.observedStatus(c, at)
		if !c.held(at) && healthtag.Worse(status, d.statuses[id]) && healthtag.Worse(status, worse[c.def.ServiceID]) {
			worse[c.def.ServiceID] = status
		}
	}
	return worse
}

// updateTag sets the health tag for the time at.
func (d *delivery) updateTag(s *state, at time.Time) {
	if d.tag == healthtag.Starting && (d.unread && at.Before(d.readyFrom) || s.inStartup(at)) {
		return
	}
	health, behind, due := d.undelivered(s, at), map[string]time.Time{}, d.unread
	for id := range health {
		behind[id] = cmp.Or(d.behind[id], at)
		due = due || d.tag != "" || at.Sub(behind[id]) >= gossipAfter
	}
	d.behind, d.tag, d.omits = behind, "", false
	if !due {
		return
	}
	for _, id := range append(slices.Collect(maps.Keys(s.services)), "") {
		health[id] = cmp.Or(health[id], wire.HealthPassing)
	}
	limit := healthtag.MaxClient
	if s.server {
		limit = healthtag.MaxServer
	}
	d.tag = healthtag.Encode(health, d.unread, limit)
	d.omits = healthtag.Omits(d.tag, health, d.unread)
}
