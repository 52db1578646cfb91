package servicehealth

import (
	"cmp"
	"time"

	"github.com/actor-consul/consul/messages/definition"
	"github.com/actor-consul/consul/messages/wire"
)

// TimedCheck is a check in /v1/agent/checks?timing.
type TimedCheck struct {
	wire.HealthCheck
	DetectionTime time.Duration `json:",omitempty"`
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
