package local

import (
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/quota"
	"github.com/actor-consul/consul/messages/wire"
)

// overQuota reports whether the servers have rejected a write because of a quota or a size limit.
func overQuota(err error) bool { return quota.Rejection(err.Error()) != "" }

// needsMeshWrite reports whether the servers have denied a write only because of a setting that affects other services.
func needsMeshWrite(err error) bool {
	return permissionDenied(err) && strings.Contains(err.Error(), "'mesh:write'")
}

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
