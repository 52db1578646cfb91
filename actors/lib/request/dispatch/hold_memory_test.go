package dispatch_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// TestServerWithoutMemory checks which agents repeat a write that the leader has rejected, and that they stop.
func TestServerWithoutMemory(t *testing.T) {
	noMemory := wire.RemoteError(dispatch.ErrNoMemory.Error() + ": the limit")
	rateLimit := wire.RemoteError(wire.ErrRetryElsewhere.Error())
	for name, tt := range map[string]struct {
		client, forwarded bool
		rejections        int
		rejection, want   error
		maxCalls          int
	}{
		"client agent":             {true, false, 2, noMemory, nil, 3},
		"follower":                 {false, false, 2, noMemory, nil, 3},
		"lasting shortage":         {false, false, 1000, noMemory, noMemory, 15},
		"follower for other agent": {false, true, 2, noMemory, noMemory, 1},
		"rate limit":               {true, false, 2, rateLimit, rateLimit, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := newCallingAgent(tt.client)
			c.status.Publish(&messages.RaftStatus{State: messages.Follower, LeaderAddr: "10.0.0.1:8300", LeaderID: "leader"})
			c.routes.Publish(&messages.Routes{Servers: map[string][]messages.Server{"dc1": {serverAt("dc1", "10.0.0.1:8300")}}})
			c.answer = func(context.Context, string, any) error {
				if len(c.called) <= tt.rejections {
					return tt.rejection
				}
				return nil
			}
			var err error
			if tt.forwarded {
				args := &wire.KVSRequest{Datacenter: "dc1", Op: wire.KVSet, DirEnt: wire.DirEntry{Key: "k"}}
				err = c.inv.As(anonymous).InvokeForAgent(t.Context(), &endpoint.KVApply, args, new(bool))
			} else {
				err = c.put(t.Context(), "dc1")
			}
			if !errors.Is(err, tt.want) || len(c.called) > tt.maxCalls {
				t.Errorf("%s: %v after %d calls", name, err, len(c.called))
			}
		})
	}
}
