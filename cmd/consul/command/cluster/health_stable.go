package cluster

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/actor-consul/consul/actors/lib/rules/servicehealth"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	// syncAllowance is the time allowed for a probe's scheduling, and for its result to reach the catalog.
	syncAllowance = 2 * time.Second
	// maxReadCredit limits how much of the time between two reads counts. A stalled agent may not have run its checks either.
	maxReadCredit = 2 * healthPollInterval

	unknownTiming = "WARNING: the agent reports no timing for this service's checks, so -stable must also cover any TTL and " +
		"failures_before_critical. Only the instance's own agent reports it, unless it runs Consul or you pass -datacenter."
)

// stability implements -stable. The catalog does not record when a check last ran, so a passing result proves nothing until the check
// has had time to fail.
type stability struct {
	period   time.Duration
	required int // 0: as many as in largest

	// A failed instance or sidecar may be deregistered during the wait, which must not count as a recovery.
	largest  []*wire.CheckServiceNode // the latest read with the most instances, without those that were replaced
	first    []*wire.CheckServiceNode // the first read with any instances
	hadProxy map[servicehealth.Key]bool

	lastRead  time.Time
	streaks   map[servicehealth.Key]streak
	estimated bool // all detection times come from the catalog, which lacks TTLs and thresholds
}

// streak is the time for which an instance has passed without interruption.
type streak struct {
	length     time.Duration
	checks     wire.HealthChecks // of the instance, its node and its proxies, at the last read
	lastChange time.Time         // of any check's status, by the servers' clock
}

// observe records a read. It returns why too few instances are stable, or "".
func (s *stability) observe(h healthReport, now time.Time) (reason string) {
	s.updateLargest(h.instances)
	previous, credit := s.streaks, min(now.Sub(s.lastRead), maxReadCredit)
	s.streaks, s.lastRead = map[servicehealth.Key]streak{}, now
	if s.hadProxy == nil {
		s.hadProxy = map[servicehealth.Key]bool{}
	}
	proxyChecks := map[servicehealth.Key]wire.HealthChecks{}
	for _, p := range h.proxies {
		key := servicehealth.DestinationOf(p)
		proxyChecks[key], s.hadProxy[key] = append(proxyChecks[key], p.Checks...), true
	}
	stable, timed, slowest := 0, false, time.Duration(0)
	for _, n := range h.instances {
		key, name := servicehealth.KeyOf(n), n.Service.ID+" on "+n.Node.Node
		checks := slices.Concat(n.Checks, proxyChecks[key])
		local := h.localChecks(n, checks)
		timed = timed || slices.ContainsFunc(local, func(c *servicehealth.TimedCheck) bool { return c.ServiceID != "" && c.DetectionTime > 0 })
		if servicehealth.StateOf(n.Checks) != wire.HealthPassing {
			continue
		}
		if _, hasProxy := proxyChecks[key]; s.hadProxy[key] && !hasProxy {
			reason = "the sidecar proxy of " + name + " was deregistered during the wait"
			continue
		}
		if problem := unverified(n, local); problem != "" {
			reason = name + problem
			continue
		}
		current := streak{checks: checks, lastChange: h.lastChange(checks)}
		if before, known := previous[key]; known && current.continues(before) {
			current.length = before.length + credit
		}
		s.streaks[key] = current
		if detection := detectionTime(checks, local) + syncAllowance; current.length-detection < s.period {
			slowest = max(slowest, detection)
			continue
		}
		stable++
	}
	s.estimated = len(s.streaks) > 0 && !timed
	switch {
	case stable >= cmp.Or(s.required, len(s.largest)):
		return ""
	case s.required == 0 && len(h.instances) < len(s.largest):
		return s.missing(h.instances) + " has disappeared during the wait; if that is intended, set -passing to the number of instances"
	case reason == "" && slowest > 0:
		return fmt.Sprintf("its instances must keep passing for %s, plus %s for their checks to detect a failure", s.period, slowest)
	default:
		return cmp.Or(reason, "too few instances pass")
	}
}

// updateLargest forgets an instance that a deployment has replaced: it was in the first read, it passed until it was deregistered, and
// the service is no smaller than at first.
func (s *stability) updateLargest(current []*wire.CheckServiceNode) {
	if len(s.first) == 0 {
		s.first = current
	}
	if len(current) >= len(s.largest) {
		s.largest = current
	}
	if len(current) < len(s.first) {
		return
	}
	original, present := keysOf(s.first), keysOf(current)
	s.largest = slices.DeleteFunc(slices.Clone(s.largest), func(n *wire.CheckServiceNode) bool {
		key := servicehealth.KeyOf(n)
		_, passed := s.streaks[key]
		return original[key] && passed && !present[key]
	})
}

// missing names an instance of the largest read that is not among the current ones.
func (s *stability) missing(current []*wire.CheckServiceNode) string {
	present := keysOf(current)
	for _, n := range s.largest {
		if !present[servicehealth.KeyOf(n)] {
			return n.Service.ID + " on " + n.Node.Node
		}
	}
	return "an instance"
}

func keysOf(instances []*wire.CheckServiceNode) map[servicehealth.Key]bool {
	keys := map[servicehealth.Key]bool{}
	for _, n := range instances {
		keys[servicehealth.KeyOf(n)] = true
	}
	return keys
}

// continues reports whether the instance kept passing between two reads. A check that was written again without a new output has either
// failed and recovered, or belongs to a new registration.
func (s streak) continues(before streak) bool {
	return !s.lastChange.After(before.lastChange) && slices.EqualFunc(s.checks, before.checks, func(a, b *wire.HealthCheck) bool {
		return a.CreateIndex == b.CreateIndex && (a.ModifyIndex == b.ModifyIndex || a.Output != b.Output)
	})
}

// unverified returns why an instance's passing status in the catalog cannot be trusted, or "".
func unverified(n *wire.CheckServiceNode, local []*servicehealth.TimedCheck) string {
	for _, c := range local {
		if c.Status != wire.HealthPassing {
			return " fails on its agent, although the catalog does not show that yet: " + servicehealth.Gist(&c.HealthCheck)
		}
	}
	if n.Service.Service != wire.ConsulServiceName && !slices.ContainsFunc(n.Checks, func(c *wire.HealthCheck) bool { return c.ServiceID != "" }) {
		return " has no check that could detect a failure; register one"
	}
	return ""
}

// detectionTime returns how long the slowest check of an instance or its proxies needs to detect a failure. Node checks do not test a
// deployment, so their intervals are ignored.
func detectionTime(checks wire.HealthChecks, local []*servicehealth.TimedCheck) (longest time.Duration) {
	for _, c := range checks {
		interval, _ := time.ParseDuration(c.Interval) // empty for a TTL check, and after a direct catalog write
		timeout, _ := time.ParseDuration(c.Timeout)
		run := &wire.CheckType{Interval: cmp.Or(interval, c.Definition.Interval), Timeout: cmp.Or(timeout, c.Definition.Timeout), TTL: c.Definition.TTL}
		if c.Type == "script" || c.Type == "docker" || c.Type == "os_service" {
			run.ScriptArgs = []string{""} // selects their longer default timeout
		}
		if c.ServiceID != "" {
			longest = max(longest, servicehealth.DetectionTime(run))
		}
	}
	for _, c := range local {
		if c.ServiceID != "" {
			longest = max(longest, c.DetectionTime)
		}
	}
	return longest
}

// localChecks returns the agent's checks of an instance, its node and its proxies, if the instance runs on that agent's node.
func (h healthReport) localChecks(n *wire.CheckServiceNode, catalog wire.HealthChecks) (all []*servicehealth.TimedCheck) {
	for _, c := range h.local {
		sameService := func(other *wire.HealthCheck) bool { return identity.Equal(other.ServiceID, c.ServiceID) }
		if identity.Equal(c.Node, n.Node.Node) && (c.ServiceID == "" || slices.ContainsFunc(catalog, sameService)) {
			all = append(all, c)
		}
	}
	slices.SortFunc(all, func(a, b *servicehealth.TimedCheck) int { return cmp.Compare(a.CheckID, b.CheckID) })
	return all
}

// lastChange returns when one of the checks last changed its status, as far as the servers remember.
func (h healthReport) lastChange(checks wire.HealthChecks) time.Time {
	for _, change := range h.changes { // the latest first
		if slices.ContainsFunc(checks, func(c *wire.HealthCheck) bool { return c.Node == change.Node && c.CheckID == change.CheckID }) {
			return change.Time
		}
	}
	return time.Time{}
}
