package raft

import (
	"testing"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

func TestMonitorConditions(t *testing.T) {
	for _, tc := range []struct {
		want     string
		latency  time.Duration
		leader   *wire.RaftStats
		writeErr error
	}{
		{"", 0, &wire.RaftStats{}, nil},
		{"disk-slow", slowDisk, &wire.RaftStats{}, nil},
		{"disk-hung disk-slow", time.Minute, &wire.RaftStats{}, nil},
		{"server-cut-off", 0, nil, nil},
		{"server-lagging", 0, &wire.RaftStats{LastIndex: 11}, nil},
		{"raft-log-unwritable", 0, &wire.RaftStats{}, messages.ErrLogUnwritable},
	} {
		m := scenario(func(_ time.Duration, s *sample) *wire.RaftStats {
			s.diskLatency, s.receiving = tc.latency, true
			return tc.leader
		}).play(5 * time.Second)
		if got := actortest.Causes(m.conditions(tc.writeErr)); got != tc.want {
			t.Errorf("got %q, want %q", got, tc.want)
		}
	}
}
