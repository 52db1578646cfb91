package raft

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

// stallingCluster is three servers in virtual time, whose actors can be stalled in a log call.
type stallingCluster struct {
	leader    *testServer
	followers []*testServer
	stalls    map[string]*atomic.Int64 // by node ID: the duration of that call
}

func newStallingCluster(t *testing.T) *stallingCluster {
	c := &stallingCluster{stalls: map[string]*atomic.Int64{}}
	all := newCluster(t, func(cfg *Config) {
		stall := new(atomic.Int64)
		c.stalls[cfg.NodeID] = stall
		overPipes(cfg)
		cfg.Logger = cfg.Logger.WithOptions(zap.Hooks(func(e zapcore.Entry) error {
			if strings.Contains(e.Message, "belongs to the cluster") {
				time.Sleep(time.Duration(stall.Load()))
			}
			return nil
		}))
	})
	time.Sleep(10 * time.Second) // until all servers have logged the cluster ID
	c.leader, c.followers = leaderOf(t, all...)
	return c
}

func (c *stallingCluster) stall(s *testServer, d time.Duration) {
	c.stalls[s.cfg.NodeID].Store(int64(d))
	s.addr.Unchecked[any]().Tell(&clusterLearned{})
}

// watch lets time pass, and reports whether the leader has called its actor hung meanwhile. No follower may oppose the leader.
func (c *stallingCluster) watch(t *testing.T, d time.Duration) (hung bool) {
	t.Helper()
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		synctest.Wait()
		hung = hung || c.leader.status.Load().CurrentProgress().Hung
		for _, s := range c.followers {
			if status := s.status.Load(); status.CurrentProgress().Opposes != 0 || status.LeaderID != c.leader.cfg.NodeID {
				t.Fatalf("%s opposes the leader, or has lost it", s.cfg.NodeID)
			}
		}
	}
	return hung
}

// TestBusyActorIsNotHung keeps the leader's actor working without a break, on messages that take a second each.
func TestBusyActorIsNotHung(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		c := newStallingCluster(t)
		for range 20 {
			c.stall(c.leader, time.Second)
			if c.watch(t, time.Second) {
				t.Fatal("the busy actor counts as hung")
			}
		}
		c.leader.leads().mustPut("after")
	})
}

// TestShortStallsDoNotAddUp stalls the leader's actor repeatedly. Each stall is noticed, but is too short for an election.
func TestShortStallsDoNotAddUp(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		c := newStallingCluster(t)
		for range 10 {
			c.stall(c.leader, 2500*time.Millisecond)
			if !c.watch(t, 4*time.Second) {
				t.Fatal("the stall was not noticed, so this test shows nothing")
			}
		}
		c.leader.leads().mustPut("after")
	})
}

// TestPausedActorIsNotHung stalls all actors, as when their machine is suspended. The followers resume first, and find that the
// leader's assessment has expired long ago.
func TestPausedActorIsNotHung(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		const pause = 20 * time.Second
		c := newStallingCluster(t)
		c.stall(c.leader, pause+time.Second)
		for _, s := range c.followers {
			c.stall(s, pause)
		}
		if !c.watch(t, pause+5*time.Second) {
			t.Fatal("the assessment has not expired, so this test shows nothing")
		}
		for _, s := range append(c.followers, c.leader) {
			if p := s.status.Load().CurrentProgress(); p.Hung || p.Problem != "" {
				t.Errorf("after the pause, %s reports %+v", s.cfg.NodeID, p)
			}
		}
		c.leader.leads().mustPut("after")
	})
}
