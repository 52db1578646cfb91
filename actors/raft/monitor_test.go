package raft

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// newMonitoredCluster returns three servers that probe each other, and whose disks can hang.
func newMonitoredCluster(t *testing.T) (leader *testServer, followers []*testServer) {
	var statuses sync.Map
	leader, followers = leaderOf(t, newCluster(t, func(c *Config) {
		c.DataDir, c.files = t.TempDir(), newFaulty()
		statuses.Store(c.Advertise, c.Status)
		c.Probe = func(_ context.Context, address string) (*wire.RaftStats, error) {
			status, _ := statuses.Load(address)
			p := status.(*messages.Published[messages.RaftStatus]).Load().CurrentProgress()
			return &wire.RaftStats{DiskLatency: p.DiskLatency, Opposes: p.Opposes}, nil
		}
	})...)
	leader.leads().mustPut("before")
	return leader, followers
}

func (s *testServer) hangDisk() (repair func()) {
	syncs := &s.cfg.files.(*faultyFS).holdSync
	syncs.Lock()
	repair = sync.OnceFunc(syncs.Unlock)
	s.t.Cleanup(repair)
	return repair
}

func TestLeaderWithHungDiskIsReplaced(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	hung, others := newMonitoredCluster(t)
	repair := hung.hangDisk()
	if err := hung.put("during"); !errors.Is(err, messages.ErrLeadershipLost) {
		t.Fatalf("a write on the hung leader: %v, want %v", err, messages.ErrLeadershipLost)
	}
	next, _ := leaderOf(t, append(others, hung)...)
	next.leads().mustPut("after")
	if hung.logs.FilterMessageSnippet("its disk hangs").Len() == 0 || next.logs.FilterMessageSnippet("the leader's disk hangs").Len() == 0 {
		t.Error("the old and the new leader must both log the cause")
	}
	repair()
	await(t, "the repaired server catches up and recovers", func() bool {
		return slices.Equal(hung.words.get(), next.words.get()) && hung.status.Load().CurrentProgress().Problem == ""
	})
}

// TestLeaderStaysWithoutABetterQuorum hangs two disks of three. The third server must not disturb the leader.
func TestLeaderStaysWithoutABetterQuorum(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	leader, followers := newMonitoredCluster(t)
	repairs := []func(){followers[0].hangDisk(), leader.hangDisk()}
	written := make(chan error, 1)
	go func() { written <- leader.put("during") }()
	await(t, "the healthy follower has opposed the leader for a while", func() bool {
		return followers[1].status.Load().CurrentProgress().Opposes != 0 && leader.status.Load().CurrentProgress().DiskLatency > 3*faultTimeout
	})
	for _, repair := range repairs {
		repair()
	}
	if err := <-written; err != nil {
		t.Errorf("the write: %v", err)
	}
}

// TestHandOverAvoidsStoppedFollower stops the follower that the library chooses when all logs are equal.
func TestHandOverAvoidsStoppedFollower(t *testing.T) {
	t.Parallel()
	leader, followers := newMonitoredCluster(t)
	await(t, "the follower has the log", func() bool { return len(followers[0].words.get()) == 1 })
	followers[0].stop()
	leader.addr.Tell(&messages.HandOver{})
	followers[1].awaitLeader()
}
