package leader

import (
	"errors"
	"testing"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/actor-consul/consul/actors/lib/acl"
	"github.com/actor-consul/consul/actors/lib/actortest"
	"github.com/actor-consul/consul/actors/lib/dispatch"
	"github.com/actor-consul/consul/actors/lib/peerset"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

func TestForgotten(t *testing.T) {
	peer := func(inGossip messages.MemberStatus, reason string) *wire.AutopilotServerState {
		return &wire.AutopilotServerState{
			Server: wire.AutopilotServer{NodeStatus: string(inGossip)}, Health: wire.AutopilotServerHealth{Healthy: reason == "", Reason: reason},
		}
	}
	for name, tt := range map[string]struct {
		peer *wire.AutopilotServerState
		want bool
		err  error
	}{
		"unknown and silent":       {peer(messages.MemberNone, peerset.Silent), true, nil},
		"not a peer":               {nil, false, nil},
		"autopilot sees the leave": {peer(messages.MemberLeft, peerset.Silent), false, nil},
		"alive in gossip":          {peer(messages.MemberAlive, peerset.Silent), false, nil},
		"its gossip is blocked":    {peer(messages.MemberNone, ""), false, nil},
		"under a new leader":       {peer(messages.MemberNone, "it has not been polled yet"), false, errUndecided},
	} {
		if got, err := forgotten(tt.peer); got != tt.want || !errors.Is(err, tt.err) {
			t.Errorf("%s: got %t and %v, want %t and %v", name, got, err, tt.want, tt.err)
		}
	}
}

// TestRemoveForgottenPeerPollsFirst has a cached state in which the peer is silent.
func TestRemoveForgottenPeerPollsFirst(t *testing.T) {
	stateWith := func(reason string) *wire.AutopilotState {
		return &wire.AutopilotState{Servers: map[string]*wire.AutopilotServerState{"b": {
			Server: wire.AutopilotServer{NodeStatus: string(messages.MemberNone)}, Health: wire.AutopilotServerHealth{Healthy: reason == "", Reason: reason},
		}}}
	}
	for polled, want := range map[string]bool{peerset.Silent: true, "": false} {
		sys := actortest.System(t)
		actors := actortest.NewProbeFunc(t, sys, "actors", func(ctx actor.Context) bool {
			switch msg := ctx.Message().(type) {
			case *messages.CheckServers:
				msg.Answer(stateWith(polled))
			case *messages.GetRaftConfiguration:
				msg.Answer(messages.RaftConfiguration{Servers: []messages.RaftServer{{ID: "a", Voter: true}, {ID: "b", Voter: true}}})
			case *messages.RemovePeer:
				msg.Answer(messages.Unit{})
			}
			return true
		}).Address(sys)
		var status messages.Published[messages.RaftStatus]
		var cached messages.Published[wire.AutopilotState]
		status.Publish(&messages.RaftStatus{State: messages.Leader, LeaderID: "a"})
		cached.Publish(stateWith(peerset.Silent))
		invoker := dispatch.New(dispatch.Config{
			Datacenter: "dc1", View: state.NewStore().View, Status: &status, Raft: actors, Autopilot: &cached, AutopilotActor: actors,
		})
		if removed, err := RemoveForgottenPeer(t.Context(), invoker.As(acl.Token("")), "dc1", "b"); removed != want || err != nil {
			t.Errorf("after a poll with the reason %q: got %t and %v, want %t", polled, removed, err, want)
		}
	}
}
