package servicehealth

import (
	"cmp"
	"time"

	"github.com/actor-consul/consul/actors/lib/rules/definition"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// TimedCheck is a check in /v1/agent/checks?timing.
type TimedCheck struct {
	wire.HealthCheck
	DetectionTime time.Duration `json:",omitempty"`
	PassedAgo     time.Duration `json:",omitempty"` // the age of the latest result; 0 unless it passed
}

// Timing returns a local check's DetectionTime and PassedAgo. lastPasses is the reply to messages.GetLastPasses. An alias of a local
// service takes the longest times of that service's checks.
func Timing(view *messages.LocalView, id string, lastPasses map[string]time.Time, now time.Time) (detection, passedAgo time.Duration) {
	passed, seen := true, map[string]bool{}
	for due := []string{id}; len(due) > 0; due = due[1:] {
		switch run := view.Runs.Get(due[0]); {
		case run == nil:
		case run.Type() != "alias":
			at, ok := lastPasses[due[0]]
			detection, passedAgo, passed = max(detection, DetectionTime(run)), max(passedAgo, now.Sub(at), 1), passed && ok
		case run.AliasService != "" && !seen[run.AliasService] && (run.AliasNode == "" || identity.Equal(run.AliasNode, view.Checks.Get(id).Node)):
			seen[run.AliasService] = true
			due = append(due, view.ChecksOf.Get(run.AliasService)...)
		}
	}
	if !passed {
		return detection, 0
	}
	return detection, passedAgo
}

// DetectionTime returns the longest time for which a check can keep passing after its target has failed.
func DetectionTime(run *wire.CheckType) time.Duration {
	const longest = 365 * 24 * time.Hour // prevents an overflow
	if run.Interval <= 0 {
		return min(run.TTL, longest)
	}
	probe := min(max(run.Interval, time.Second), longest) + min(definition.ProbeTimeout(run), longest)
	failures := time.Duration(cmp.Or(run.FailuresBeforeWarning, run.FailuresBeforeCritical))
	return probe * max(1, min(failures, longest/probe))
}
