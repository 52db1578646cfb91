package condition

import (
	"time"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/statusrpc"
)

// JobFailing is the cause for every background job without a more specific one. Its detail is an error, which may name any service.
var JobFailing = define(Definition{
	Cause: "job-failing", Severity: statusrpc.Warning, Summary: "A background job keeps failing", Needs: acl.ServiceReadAll,
	Remedy: []statusrpc.Step{{Text: "Remove the cause of the error, which the log of {node} has in full. The entry clears when the job succeeds."}},
})

const (
	// A job is reported once minFailures consecutive failures span minFailing, which outlasts an election or a restart.
	minFailures = 3
	minFailing  = 30 * time.Second
	// attemptTime is a little more than the jobs' longest timeout.
	attemptTime = 35 * time.Second
	// firstRetryWithin is how long a single failure is remembered.
	firstRetryWithin = 10 * time.Minute
)

// streak describes a job's consecutive failures.
type streak struct {
	failures    int
	first, last time.Time
	longestGap  time.Duration
}

func (s streak) afterFailure(now time.Time) streak {
	gap := now.Sub(s.last)
	if s.failures == 0 || gap > s.ttl() {
		return streak{failures: 1, first: now, last: now}
	}
	return streak{failures: s.failures + 1, first: s.first, last: now, longestGap: max(s.longestGap, gap)}
}

func (s streak) persistent() bool {
	return s.failures >= minFailures && s.last.Sub(s.first) >= minFailing
}

// ttl is how long the streak lasts without another attempt. A job whose work has become unnecessary never reports a success.
func (s streak) ttl() time.Duration {
	if s.failures == 1 {
		return firstRetryWithin
	}
	return attemptTime + 2*s.longestGap
}
