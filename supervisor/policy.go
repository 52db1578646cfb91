package supervisor

import (
	"time"

	"github.com/actor-consul/consul/actors/lib/util/backoff"
)

// restartPolicy decides whether an actor that failed is restarted, and after which wait.
// If it is not restarted, the agent ends. The policy is pure: time and random numbers are
// arguments.
//
// Only failures in a row count. A failure is in a row with the one before if the actor
// has run for less than resetAfter in between. The restart after the first failure is
// immediate, so that a bug that a single message triggers costs only a moment. Each
// further failure doubles the wait, up to maxWait. An actor that fails now and then is
// therefore always restarted. An actor that fails right after each start is given up.
type restartPolicy struct {
	maxFailures int           // failures in a row after which the actor is still restarted
	minWait     time.Duration // the wait after the second failure in a row
	maxWait     time.Duration
	resetAfter  time.Duration // after running for this long, the count starts again
}

var (
	// oneForOne restarts only the actor that failed.
	oneForOne = restartPolicy{maxFailures: 12, minWait: 50 * time.Millisecond, maxWait: 5 * time.Second, resetAfter: 500 * time.Millisecond}

	// noRestart is for an actor whose state is wrong after a failure. The agent ends, and
	// its next start rebuilds the state.
	noRestart = restartPolicy{}
)

// failureCount counts the failures of one actor.
type failureCount struct {
	inARow int
}

// afterFailure counts a failure of an actor that has run for lived. It returns the wait
// before the restart, or false if the actor is given up. random is in [0, 1). It varies
// the waits, so that actors that failed together do not restart together.
func (p restartPolicy) afterFailure(failures *failureCount, lived time.Duration, random float64) (wait time.Duration, restart bool) {
	if lived >= p.resetAfter {
		failures.inARow = 0
	}
	failures.inARow++
	if failures.inARow > p.maxFailures {
		return 0, false
	}
	if failures.inARow == 1 {
		return 0, true
	}
	return backoff.Jitter(backoff.Delay(failures.inARow-1, p.minWait, p.maxWait), random), true
}
