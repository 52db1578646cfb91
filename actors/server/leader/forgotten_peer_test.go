package leader

import (
	"errors"
	"testing"

	"github.com/actor-consul/consul/actors/lib/peerset"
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
