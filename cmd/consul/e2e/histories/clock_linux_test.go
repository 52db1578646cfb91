package histories

import (
	"sync/atomic"
	"time"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
)

const (
	pollInterval = 250 * time.Millisecond

	// A second counts as overloaded if a timer of the test was late by maxLateness in it. The test forwards all packets, so the agents
	// then see a slow network, which the story does not have.
	maxLateness = 100 * time.Millisecond

	// maxExtension limits how much longer a wait takes on an overloaded machine.
	maxExtension = 5
)

var overloadedSeconds atomic.Int64

// overloaded returns for how long the machine has been overloaded so far.
func overloaded() time.Duration { return time.Duration(overloadedSeconds.Load()) * time.Second }

// watchOverload runs until the process exits.
func watchOverload() {
	const interval = maxLateness / 2
	last, counted := time.Now(), time.Now()
	for range time.NewTicker(interval).C {
		now := time.Now()
		gap := now.Sub(last)
		if gap > interval+maxLateness && now.Sub(counted) >= time.Second {
			overloadedSeconds.Add(1 + int64(gap/time.Second))
			counted = now
		}
		last = now
	}
}

// eventually calls try until it succeeds, and returns its last error after the timeout. Overloaded seconds do not count.
func eventually(timeout time.Duration, try func() error) (err error) {
	began, before := time.Now(), overloaded()
	realtime.Poll(pollInterval, maxExtension*timeout, func() bool {
		err = try()
		return err == nil || time.Since(began)-(overloaded()-before) > timeout
	})
	return err
}
