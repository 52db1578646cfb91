package health

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/util/backoff"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// result is the status and the output of a check.
type result struct{ status, output string }

// minInterval is the shortest time between two probes of a check. Starting a program
// again and again without a pause would overload the machine.
const minInterval = time.Second

// A schedule says when a check probes its target. The first probe is soon, however long
// the interval is: a new service is critical until then. While the check stays critical,
// the service may still be starting, so the pauses double until they reach the interval.
// Then a random pause spreads the checks that have started together over their interval.
type schedule struct {
	interval time.Duration // between two probes
	early    time.Duration // the longest pause before the next early probe; 0: there are no more
}

const (
	firstProbeWithin = 3 * time.Second
	firstProbeEach   = 20 * time.Millisecond // for each of the checks that start together, so they overload no machine
)

// newSchedule returns the schedule of a check, one of several that start at the same time.
func newSchedule(run *wire.CheckType, together int) schedule {
	interval := max(run.Interval, minInterval)
	return schedule{interval, min(interval, max(firstProbeWithin, time.Duration(together)*firstProbeEach))}
}

// first returns the time until the first probe. chance is in [0, 1).
func (s *schedule) first(chance float64) time.Duration { return part(chance, s.early) }

// next returns the time from the end of a probe to the next one. status is what the check
// has after that probe.
func (s *schedule) next(status string, chance float64) time.Duration {
	switch {
	case s.early == 0:
		return s.interval
	case status == wire.HealthCritical && 2*s.early < s.interval:
		s.early *= 2
		return s.early
	default:
		s.early = 0
		return max(minInterval, part(chance, s.interval))
	}
}

func part(chance float64, of time.Duration) time.Duration { return time.Duration(chance * float64(of)) }

// A debouncer changes the status of a check only after as many results in a row as the
// check is configured for. The first result counts at once.
type debouncer struct {
	passes, failures int // results in a row

	passAfter, warnAfter, failAfter int // how many it takes
}

// resumed returns the debouncer for a check whose earlier results were lost in a restart of the actor. Its status stays until a
// threshold is reached.
func (d debouncer) resumed() debouncer {
	d.passes, d.failures = 0, 0
	return d
}

func newDebouncer(run *wire.CheckType) debouncer {
	d := debouncer{
		passAfter: run.SuccessBeforePassing, warnAfter: run.FailuresBeforeWarning, failAfter: run.FailuresBeforeCritical,
	}
	if d.warnAfter == 0 {
		d.warnAfter = d.failAfter
	}
	d.passes, d.failures = d.passAfter, d.failAfter
	return d
}

// add counts a result. It returns the new status of the check; counts is false while
// the check keeps its status.
func (d *debouncer) add(status string) (now string, counts bool) {
	if status != wire.HealthCritical {
		d.passes++
		d.failures = 0
		return status, d.passes >= d.passAfter
	}
	d.failures++
	d.passes = 0
	if d.failures >= d.failAfter {
		return status, true
	}
	return wire.HealthWarning, d.failures >= d.warnAfter
}

// runnerChanges lists the checks whose runners have to be stopped and started, and
// those that were registered again without a change.
type runnerChanges struct{ stop, start, reregistered []string }

// compareRunners compares the checks that have a runner with those that are registered.
// A check whose definition has changed is in both stop and start.
func compareRunners(have, want map[string]*wire.CheckType) (c runnerChanges) {
	stopped := map[string]bool{}
	for _, id := range slices.Sorted(maps.Keys(have)) {
		switch run := want[id]; {
		case run == nil || run != have[id] && !reflect.DeepEqual(run, have[id]):
			c.stop, stopped[id] = append(c.stop, id), true
		case run != have[id]:
			c.reregistered = append(c.reregistered, id)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(want)) {
		if have[id] == nil || stopped[id] {
			c.start = append(c.start, id)
		}
	}
	return c
}

// The times of deregistering critical services, as in Consul.
const (
	deregisterInterval = 30 * time.Second
	minDeregisterAfter = time.Minute // the least that a check can be configured for
)

// criticalTimes has the time since when each check is critical, by ID of the check.
type criticalTimes map[string]time.Time

// update notes whether a check is critical at the time at.
func (c criticalTimes) update(view *messages.LocalView, id string, at time.Time) {
	check := view.Checks.Get(id)
	if check == nil || check.Status != wire.HealthCritical {
		delete(c, id)
	} else if _, known := c[id]; !known {
		c[id] = at
	}
}

// An overdueService has been critical for too long, because of one of its checks.
type overdueService struct {
	service, check string
	after          time.Duration
}

// overdueServices returns the services that have been critical for longer than the
// DeregisterCriticalServiceAfter of one of their checks.
func overdueServices(view *messages.LocalView, since criticalTimes, now time.Time) (all []overdueService) {
	listed := map[string]bool{}
	for _, id := range slices.Sorted(maps.Keys(since)) {
		run, check := view.Runs.Get(id), view.Checks.Get(id)
		if run == nil || check == nil || check.ServiceID == "" || run.DeregisterCriticalServiceAfter <= 0 || listed[check.ServiceID] {
			continue
		}
		after := max(run.DeregisterCriticalServiceAfter, minDeregisterAfter)
		if now.Sub(since[id]) > after {
			listed[check.ServiceID] = true
			all = append(all, overdueService{check.ServiceID, id, after})
		}
	}
	return all
}

// restartBackoff delays the restart of a runner that fails. The delay doubles with each
// failure in a row.
type restartBackoff struct {
	failures  int
	startedAt time.Time
}

// The delays of restartBackoff.
const (
	minRestartDelay = time.Second
	maxRestartDelay = time.Minute
	stableAfter     = time.Minute // after this time without a failure the backoff starts again
)

func (b *restartBackoff) started(at time.Time) { b.startedAt = at }

// failed counts a failure and returns the delay until the restart. chance is in [0, 1).
func (b *restartBackoff) failed(at time.Time, chance float64) time.Duration {
	if at.Sub(b.startedAt) >= stableAfter {
		b.failures = 0
	}
	b.failures++
	return backoff.Jitter(backoff.Delay(b.failures, minRestartDelay, maxRestartDelay), chance)
}

// timeoutOutput returns the output of a probe that took too long.
func timeoutOutput(after time.Duration, output string) string {
	text := fmt.Sprintf("Timed out (%s) running check", after)
	if output != "" {
		text += "\n\n" + output
	}
	return text
}

// truncate limits the length of a reported output.
func truncate(output string, limit int) string {
	if len(output) <= limit {
		return output
	}
	return fmt.Sprintf("%s ... (captured %d of %d bytes)", output[:limit], limit, len(output))
}

// firstLine returns the first line of an output for the log, at most 200 bytes of it.
func firstLine(output string) string {
	line, _, _ := strings.Cut(output, "\n")
	return line[:min(len(line), 200)]
}
