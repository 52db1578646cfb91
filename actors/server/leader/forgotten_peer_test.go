package leader

import (
	"errors"
	"net/netip"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/rules/peerset"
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
	reworded := peer(messages.MemberNone, "another text")
	reworded.Health.Silent = true
	for name, tt := range map[string]struct {
		peer *wire.AutopilotServerState
		want bool
		err  error
	}{
		"unknown and silent":       {reworded, true, nil},
		"under a leader of 0.9.0":  {peer(messages.MemberNone, peerset.Silent), true, nil},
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

// TestRemoveForgottenPeer has a cached state in which the peer is silent.
func TestRemoveForgottenPeer(t *testing.T) {
	const id = "6b1f0c52-8d3e-4a77-9e10-2c5d7f4a9b63"
	stateWith := func(reason string) *wire.AutopilotState {
		return &wire.AutopilotState{Servers: map[string]*wire.AutopilotServerState{id: {
			Server: wire.AutopilotServer{NodeStatus: string(messages.MemberNone)}, Health: wire.AutopilotServerHealth{Healthy: reason == "", Reason: reason},
		}}}
	}
	for name, tt := range map[string]struct {
		polled, inCatalog string
		want              bool
	}{
		"still silent":      {peerset.Silent, "b", true},
		"has just returned": {"", "b", false},
		"renamed":           {peerset.Silent, "c", false},
	} {
		store := state.NewStore()
		err := store.Update(1, time.Time{}, func(tx *state.Tx) error {
			return tx.EnsureRegistration(&wire.RegisterRequest{ID: id, Node: tt.inCatalog, Address: "192.0.2.1"})
		})
		if err != nil {
			t.Fatal(err)
		}
		sys := actortest.System(t)
		actors := actortest.NewProbeFunc(t, sys, "actors", func(ctx actor.Context) bool {
			switch msg := ctx.Message().(type) {
			case *messages.CheckServers:
				msg.Answer(stateWith(tt.polled))
			case *messages.GetRaftConfiguration:
				msg.Answer(messages.RaftConfiguration{Servers: []messages.RaftServer{{ID: "a", Voter: true}, {ID: id, Voter: true}}})
			case *messages.ConfirmLeader:
				msg.Answer(messages.ReadIndex{})
			case *messages.RemovePeer:
				msg.Answer(messages.Unit{})
			}
			return true
		}).Address[messages.Raft](sys)
		var status messages.Published[messages.RaftStatus]
		var cached messages.Published[wire.AutopilotState]
		status.Publish(&messages.RaftStatus{State: messages.Leader, LeaderID: "a"})
		cached.Publish(stateWith(peerset.Silent))
		invoker := dispatch.New(dispatch.Config{
			Datacenter: "dc1", View: store.View, Status: &status, Raft: actors, Autopilot: &cached, AutopilotActor: actors.Unchecked[messages.Autopilot](),
		})
		if removed, err := RemoveForgottenPeer(t.Context(), invoker.As(acl.Token("")), "dc1", "b", id); removed != tt.want || err != nil {
			t.Errorf("%s: got %t and %v, want %t", name, removed, err, tt.want)
		}
	}
}

func TestRenamed(t *testing.T) {
	server := func(name, id string, status messages.MemberStatus) messages.Member {
		return messages.Member{Name: name, Addr: netip.IPv6Loopback(), Status: status, Tags: map[string]string{"role": "consul", "port": "8300", "id": id}}
	}
	for name, tt := range map[string]struct {
		other messages.Member
		want  bool
	}{
		"failed under another name": {server("b", "id", messages.MemberFailed), true},
		"its other name has left":   {server("b", "id", messages.MemberLeft), false},
		"another server":            {server("b", "other", messages.MemberFailed), false},
	} {
		pool := &messages.PoolView{Members: []messages.Member{server("a", "id", messages.MemberFailed), tt.other}}
		if got := Renamed(pool, "a", "id"); got != tt.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
