package local

import (
	"fmt"
	"slices"
	"time"

	"github.com/actor-consul/consul/actors/lib/rules/definition"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// resultRecord returns the record of a TTL check's result, or an error if the check or
// the status is invalid. An empty status keeps the current result.
func (s *state) resultRecord(r *messages.SetCheckStatus) ([]record, error) {
	c := s.checks[r.ID]
	if c == nil {
		return nil, unknownCheck(r.ID)
	}
	if err := r.Authorizer.WriteCheck(c.def); err != nil {
		return nil, err
	}
	last := reportedResult{r.Status, r.Output, r.Expires, c.heartbeats, &c.def.ServiceID}
	if r.Sender != "" {
		last.heartbeats = heartbeats{Sender: r.Sender}
	}
	if r.Status == "" {
		last.status, last.output = c.def.Status, c.def.Output
	}
	if !wire.ValidStatus(last.status) {
		return nil, invalidStatus(r.ID, last.status)
	}
	return []record{{recordKey: recordKey{kindResult, r.ID}, result: &last}}, nil
}

// setExpiry sets the deadline of a check's result. It reports whether the deadline has
// changed.
func (s *state) setExpiry(id string, expires time.Time) bool {
	c := s.checks[id]
	if c.expires.Equal(expires) {
		return false
	}
	next := *c
	next.expires = expires
	s.setCheck(&next)
	return true
}

// restoreTTLResults takes over the persisted results of TTL checks at the time at. An
// expired result makes its check critical. A deadline is at most one TTL from now: the
// persisted time may be wrong if the wall clock was set back.
func (s *state) restoreTTLResults(records []record, at time.Time) {
	for _, r := range records {
		c := s.checks[r.id]
		if r.result == nil || c == nil || c.run == nil || c.run.TTL <= 0 {
			continue
		}
		if owner := r.result.serviceID; owner != nil && *owner != c.def.ServiceID { // a different service has taken the check's ID
			continue
		}
		status := r.result.status
		if !at.Before(r.result.expires) {
			status = wire.HealthCritical
		}
		next := c.withResult(status, r.result.output)
		if next.heartbeats = r.result.heartbeats; next.heartbeats.DeniedUntil.Sub(at) > c.run.TTL {
			next.heartbeats.DeniedUntil = at.Add(c.run.TTL)
		}
		next.expires = at.Add(min(r.result.expires.Sub(at), c.run.TTL))
		s.setCheck(next)
	}
}

// After a start of the agent, its checks have this time for their first results. The
// actor health needs up to 3 seconds for that, and more with many checks.
const (
	holdTime = 5 * time.Second
	holdEach = 25 * time.Millisecond // for each check
)

// holdStatus keeps the catalog from getting the status of checks at the time at, when
// the agent has started: they have their initial status, and no result yet. A failure is held until startupEnds. A probe without a
// result is also held for its timeout, and so are its aliases.
func (s *state) holdStatus(at time.Time) {
	s.startupEnds = at.Add(holdTime + time.Duration(len(s.checks))*holdEach)
	for _, c := range s.checks {
		if c.run == nil || c.run.TTL > 0 {
			continue
		}
		var slowest time.Duration
		for _, probe := range append(s.aliasTargets(c), c) {
			if probe.run != nil && probe.run.Interval > 0 {
				slowest = max(slowest, definition.ProbeTimeout(probe.run))
			}
		}
		s.holdUntil(c, s.startupEnds.Add(slowest))
	}
}

func (s *state) holdUntil(c *check, until time.Time) {
	next := *c
	next.heldUntil = until
	s.setCheck(&next)
}

// releaseAliases stops holding the aliases of failed checks.
func (s *state) releaseAliases(at time.Time) {
	failed := func(c *check) bool { return c.def.Status == wire.HealthCritical && !c.held(at) }
	for _, c := range s.checks {
		if c.held(at) && slices.ContainsFunc(s.aliasTargets(c), failed) {
			s.holdUntil(c, s.startupEnds)
		}
	}
}

func invalidStatus(id, status string) error {
	return fmt.Errorf("invalid status for check %q: %q; use passing, warning or critical", id, status)
}

// inheritedResults returns the positions of the records that register a check again with its current result.
func (s *state) inheritedResults(records []record) (positions []int) {
	for i, r := range records {
		c := s.checks[r.id]
		if r.check != nil && c != nil && c.def.ServiceID == r.check.ServiceID && c.def.Status == r.check.Status && c.def.Output == r.check.Output {
			positions = append(positions, i)
		}
	}
	return positions
}

// refreshResults updates the records at these positions, so that they do not undo a result that arrived while they were being saved.
func (s *state) refreshResults(records []record, positions []int) {
	for _, i := range positions {
		if c := s.checks[records[i].id]; c != nil {
			def := *records[i].check
			def.Status, def.Output = c.def.Status, c.def.Output
			records[i].check = &def
		}
	}
}
