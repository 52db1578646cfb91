package dispatch_test

import (
	"errors"
	"testing"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// TestHealthOfOnlyServer changes one fact after the last poll. A new poll reports a failure tolerance of 7.
func TestHealthOfOnlyServer(t *testing.T) {
	progress := func(p messages.RaftProgress) func(*messages.RaftStatus, *wire.AutopilotState) {
		return func(s *messages.RaftStatus, _ *wire.AutopilotState) {
			s.Progress = func() messages.RaftProgress { return p }
		}
	}
	for name, change := range map[string]func(*messages.RaftStatus, *wire.AutopilotState){
		"nothing": nil,
		"a write": func(s *messages.RaftStatus, _ *wire.AutopilotState) { s.AppliedIndex = func() uint64 { return 101 } },
		"a new peer": func(s *messages.RaftStatus, _ *wire.AutopilotState) {
			s.Peers = func() []messages.RaftServer { return make([]messages.RaftServer, 2) }
		},
		"a removed peer": func(_ *messages.RaftStatus, last *wire.AutopilotState) { last.Servers["b"] = last.Servers["a"] },
		"a recovery":     func(_ *messages.RaftStatus, last *wire.AutopilotState) { last.Healthy = false },
		"a full disk": func(s *messages.RaftStatus, _ *wire.AutopilotState) {
			s.Unwritable = func() error { return errors.New("no space") }
		},
		"a hung disk": progress(messages.RaftProgress{Problem: "its disk hangs"}),
		"a leave":     progress(messages.RaftProgress{Leaving: true}),
		"a stop":      progress(messages.RaftProgress{Stopping: true}),
	} {
		c, sys := newScriptedServer(t), actortest.System(t)
		c.cfg.AutopilotActor = actortest.NewProbeFunc(t, sys, "autopilot", func(ctx actor.Context) bool {
			if msg, ok := ctx.Message().(*messages.CheckServers); ok {
				msg.Answer(&wire.AutopilotState{FailureTolerance: 7})
			}
			return true
		}).Address[messages.Autopilot](sys)
		status := &messages.RaftStatus{
			State: messages.Leader, LeaderID: "a", AppliedIndex: func() uint64 { return 100 },
			Peers: func() []messages.RaftServer { return make([]messages.RaftServer, 1) },
		}
		last := &wire.AutopilotState{
			Healthy: true, Leader: "a", Servers: map[string]*wire.AutopilotServerState{"a": {Stats: wire.AutopilotServerStats{LastIndex: 100}}},
		}
		if change != nil {
			change(status, last)
		}
		c.status.Publish(status)
		c.autopilot.Publish(last)
		var got wire.AutopilotHealthReply
		err := dispatch.Do(t.Context(), dispatch.New(c.cfg).As(anonymous), dispatch.ServerHealth, &wire.DCSpecificRequest{}, &got)
		if polled := got.FailureTolerance == 7; err != nil || polled != (change != nil) || got.Healthy == polled {
			t.Errorf("after %s: %+v, %v", name, got, err)
		}
	}
}
