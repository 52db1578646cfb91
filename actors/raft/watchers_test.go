package raft

import (
	"testing"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/messages"
)

// TestWatchers checks that Config.Watchers get the same messages as the leader actor.
func TestWatchers(t *testing.T) {
	sys := actortest.System(t)
	watcher := actortest.NewProbe(t, sys, "watcher")
	s := newServer(t, "a", func(cfg *Config) {
		cfg.Bootstrap = true
		cfg.Watchers = []ask.Address{{}, watcher.Address(sys)} // the first address is empty
	})
	s.start()
	if got := actortest.Next[*messages.NewLeader](t, watcher); got.ID != "a" {
		t.Errorf("the new leader is %+v, want a", got)
	}
	if got := actortest.Next[*messages.LeadershipChanged](t, watcher); !got.Leading {
		t.Errorf("LeadershipChanged = %+v, want a gain", got)
	}
}
