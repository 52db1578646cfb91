// Package statuswatch implements the watch type status for the agent and for `consul watch`. It polls the status, which has no blocking
// query, and reports when each problem begins and ends.
package statuswatch

import (
	"context"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/util/wallclock"
	"github.com/actor-consul/consul/messages/statusrpc"
)

const (
	pollInterval = 2 * time.Second
	// readTimeout makes a hung agent a problem. It exceeds the agent's own timeout for another datacenter.
	readTimeout = 20 * time.Second
)

// Read returns the status from an agent.
func Read(ctx context.Context, agent *api.Client) (status statusrpc.Status, err error) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	_, err = agent.Raw().Query("/v1/operator/status", &status, new(api.QueryOptions).WithContext(ctx))
	return status, err
}

// Current returns the problems of a status, however long they have lasted.
func Current(status statusrpc.Status) []Event { return list(status, nil, status.Datacenter) }

// Run polls until ctx is canceled, and returns the last state. deliver reports whether the handler has accepted the events. If not, it
// gets them again after the next poll, followed by any new ones.
func (s State) Run(ctx context.Context, hold time.Duration, read func() (statusrpc.Status, error), deliver func([]Event) bool) State {
	for {
		status, err := read()
		if ctx.Err() != nil {
			return s
		}
		if s = s.observe(status, err, time.Now(), hold); len(s.undelivered) > 0 && deliver(s.undelivered) {
			s.undelivered = nil
		}
		if !wallclock.Pause(ctx, pollInterval) {
			return s
		}
	}
}
