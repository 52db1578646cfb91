package backup

import (
	"fmt"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/util/wallclock"
)

// snapshotRetry is the pause after a failure, unless the interval is shorter.
const snapshotRetry = time.Minute

// snapshotSchedule decides when the next snapshot is due, and when the snapshot agent gives up leadership.
type snapshotSchedule struct {
	interval    time.Duration
	maxFailures int // failures in a row after which another snapshot agent may take over; 0 for no limit

	saved    time.Time // when the newest archive was saved; zero without one
	size     int64     // of that archive in bytes; 0 if another process has saved it
	failed   time.Time // when the last attempt has failed
	failures int       // in a row
	problem  error     // of the last attempt; nil if it has succeeded
}

// pause returns the time until the next snapshot. Without a failure it counts from the newest archive, also across restarts:
// the archives of a program that restarts every minute would otherwise soon cover an hour instead of a month.
func (s *snapshotSchedule) pause(now time.Time) time.Duration {
	last, pause := s.saved, s.interval
	if s.failures > 0 {
		last, pause = s.failed, s.retry()
	}
	if last.IsZero() || last.After(now) { // the clock was set back
		return 0
	}
	return max(0, pause-wallclock.Between(last, now))
}

// retry returns the pause after a failure.
func (s *snapshotSchedule) retry() time.Duration { return min(s.interval, snapshotRetry) }

func (s *snapshotSchedule) succeed(now time.Time, size int64) {
	s.saved, s.size, s.failures, s.problem = now, size, 0, nil
}

// fail records a failure, and reports whether another snapshot agent should take over.
func (s *snapshotSchedule) fail(now time.Time, problem error) (resign bool) {
	s.failed, s.problem = now, problem
	s.failures++
	return s.exhausted() && s.failures%s.maxFailures == 0
}

func (s *snapshotSchedule) exhausted() bool { return s.maxFailures > 0 && s.failures >= s.maxFailures }

// tried reports whether there is an archive, or an attempt has failed.
func (s *snapshotSchedule) tried() bool { return !s.saved.IsZero() || s.failures > 0 }

// health returns the status and the output for the check that says whether snapshots are saved.
func (s *snapshotSchedule) health() checkState {
	newest := "there is no archive yet"
	if !s.saved.IsZero() {
		newest = "the latest archive was saved at " + s.saved.UTC().Format(time.RFC3339)
	}
	switch {
	case s.exhausted():
		return checkState{api.HealthCritical, fmt.Sprintf("%d failures in a row, %s: %s", s.failures, newest, s.problem)}
	case s.failures > 0:
		return checkState{api.HealthWarning, fmt.Sprintf("the last attempt failed, %s: %s", newest, s.problem)}
	default:
		return checkState{api.HealthPassing, newest}
	}
}
