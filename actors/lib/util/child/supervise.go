package child

import (
	"errors"
	"math"
	"time"
)

// Instant is a reading of a monotonic clock that this process shares with its guards. A deadline that is delivered late is therefore
// not prolonged.
type Instant time.Duration

// Add returns the instant d later.
func (i Instant) Add(d time.Duration) Instant { return i + Instant(d) }

const (
	longAgo = Instant(math.MinInt64 / 4)
	never   = Instant(math.MaxInt64 / 4)

	// leftoverGrace lets descendants finish by themselves after the command has exited, as the tee of `exec > >(tee log)` does.
	leftoverGrace = 2 * time.Second
	// orphanGrace limits the grace period when the parent has died.
	orphanGrace = 250 * time.Millisecond
	// clockInterval limits a wait for a deadline, because timers do not count the time during which the machine is suspended.
	clockInterval = 250 * time.Millisecond
	// killInterval is the first delay before SIGKILL is repeated, for processes that were forked meanwhile.
	killInterval = 5 * time.Millisecond
)

var errExpired = errors.New("the deadline passed before the command could start")

// limits is the part of a Command that supervise enforces.
type limits struct {
	Grace    time.Duration
	Deadline Instant
	Daemons  bool
}

func limitsOf(c Command) limits {
	if c.Deadline == 0 {
		c.Deadline = never
	}
	return limits{c.Grace, c.Deadline, c.Daemons}
}

// supervise enforces the deadlines until no process of the tree is left. A closed channel of deadlines means that the parent has died.
// It calls report once: when the command exits if its daemons may keep running, and otherwise at the end.
func supervise(t *tree, l limits, deadlines <-chan Instant, report func(Exit)) {
	var exit Exit
	var stopping, reported bool
	exited, again, latest := t.exited, killInterval, never
	var gone <-chan struct{} // set after the exit
	for {
		var wake <-chan time.Time
		switch now, killAt := Now(), l.Deadline.Add(l.Grace); {
		case now >= killAt:
			stopping = true
			t.kill()
			wake, again = time.After(again), min(2*again, time.Second)
		case now >= l.Deadline:
			if !stopping {
				t.terminate()
			}
			stopping, wake = true, time.After(min(time.Duration(killAt-now), clockInterval))
		case l.Deadline != never:
			wake = time.After(min(time.Duration(l.Deadline-now), clockInterval))
		}
		select {
		case <-wake:
		case next, ok := <-deadlines:
			if !ok {
				deadlines, next = nil, Now()
				l.Grace = min(l.Grace, orphanGrace)
			}
			if !stopping || next < l.Deadline {
				l.Deadline = min(next, latest)
			}
		case exit = <-exited:
			exit.Stopped, exited, gone = stopping, nil, t.gone
			if reported = l.Daemons && !stopping; reported {
				report(exit)
			} else {
				latest = Now().Add(leftoverGrace)
				l.Deadline = min(l.Deadline, latest)
			}
		case <-gone:
			if !reported {
				exit.Leftovers = stopping && !exit.Stopped
				report(exit)
			}
			return
		}
	}
}
