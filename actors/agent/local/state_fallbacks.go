package local

import (
	"errors"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/quota"
	"github.com/actor-consul/consul/messages/wire"
)

// overQuota reports whether the servers have rejected a write because of a quota or a size limit.
func overQuota(err error) bool { return quota.Rejection(err) != "" }

// needsMeshWrite reports whether the servers have denied a write only because of a setting that affects other services.
func needsMeshWrite(err error) bool { return errors.Is(err, endpoint.ErrLacksMeshWrite) }

// planFallbacks adds the writes that keep an instance's health current if the servers reject its new definition for those reasons.
func (s *state) planFallbacks(w *write, inCatalog map[string]*wire.HealthCheck, at time.Time) {
	for _, c := range w.checks {
		theirs := inCatalog[c.def.CheckID]
		if theirs == nil || theirs.ServiceID != c.def.ServiceID {
			if w.service != nil { // such as a maintenance check
				w.fallbacks = append(w.fallbacks, s.checkWrite(c))
			}
			continue
		}
		if theirs.Status != c.def.Status && !c.held(at) {
			status, def := s.checkWrite(c), *theirs
			def.Notes, _ = endpoint.OwnerReport(theirs)
			def.Status, def.Output = c.def.Status, c.def.Output
			status.subject, status.register.Checks = "the status of "+status.subject, wire.HealthChecks{&def}
			w.fallbacks = append(w.fallbacks, status)
		}
	}
	for _, next := range w.followUps {
		s.planFallbacks(next, inCatalog, at)
		def := next.checks[0].def
		if theirs := inCatalog[def.CheckID]; theirs == nil || theirs.Status != def.Status {
			w.fallbacks = append(w.fallbacks, next)
		}
	}
}

// planReports returns the last resort for the checks of some writes: their statuses alone, sent with the agent token. delivered
// holds the statuses that the catalog has.
func (s *state) planReports(writes []*write, delivered map[string]string, at time.Time) (all []*write) {
	for _, w := range writes {
		for _, c := range w.checks {
			status := s.observedStatus(c, at)
			if c.held(at) || status == delivered[c.def.CheckID] && !c.def.MarksMaintenance() { // an order needs an acknowledgement
				continue
			}
			report := s.checkWrite(c.withResult(status, c.def.Output))
			report.subject, report.byAgent = "the status of "+report.subject, true
			r := report.register
			r.Token, r.Check, r.Checks = "", r.Checks[0], nil
			all = append(all, report)
		}
		all = append(all, s.planReports(w.followUps, delivered, at)...)
	}
	return all
}

// planUnread returns the writes for the known changes when the agent token is rejected. The registrations' tokens may still work.
func (s *state) planUnread(d *delivery, at time.Time) syncPlan {
	due := s.unconfirmedRemovals()
	for id, svc := range s.services {
		if svc.unwritten && !s.isStarting(id, at) {
			due[recordKey{kindService, id}] = true
		}
	}
	for id, c := range s.checks {
		if (c.def.Status != d.statuses[id] || d.reported[id]) && c.def.Status == s.observedStatus(c, at) {
			due[recordKey{kindCheck, id}] = true
		}
	}
	return s.planChanges(due, at)
}
