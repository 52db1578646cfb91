package raft

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// newMonitoredCluster returns three servers that probe each other, and whose disks can hang.
func newMonitoredCluster(t *testing.T) (leader *testServer, followers []*testServer) {
	leader, followers = leaderOf(t, newCluster(t, func(c *Config) {
		c.DataDir, c.files = t.TempDir(), newFaulty()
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

// TestLeaderWithHungActorIsReplaced blocks the leader's actor in a log call. Its library keeps sending heartbeats.
func TestLeaderWithHungActorIsReplaced(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		var hung atomic.Value
		resume := make(chan struct{})
		defer close(resume)
		leader, followers := leaderOf(t, newCluster(t, func(c *Config) {
			overPipes(c)
			c.Logger = c.Logger.WithOptions(zap.Hooks(func(zapcore.Entry) error {
				if hung.CompareAndSwap(c.NodeID, "") {
					<-resume
				}
				return nil
			}))
		})...)
		await(t, "the leader has logged its cluster ID", func() bool { return leader.logs.FilterMessageSnippet("belongs to the cluster").Len() > 0 })
		hung.Store(leader.cfg.NodeID)
		leader.addr.Unchecked[any]().Tell(&clusterLearned{})
		await(t, "a follower leads", func() bool { return followers[0].status.Load().Leads() || followers[1].status.Load().Leads() })
		if problem := leader.status.Load().CurrentProgress().Problem; !strings.Contains(problem, "hung") {
			t.Errorf("the hung server reports %q", problem)
		}
	})
}

// TestGossipSplit makes both followers see the leader as failed. Only the side that reaches fewer members must give way.
func TestGossipSplit(t *testing.T) {
	for name, tt := range map[string]struct {
		leaderReaches wire.AliveMembers
		replaced      bool
	}{
		"leader_is_cut_off":     {wire.AliveMembers{Pinged: true}, true},
		"followers_are_cut_off": {wire.AliveMembers{Pinged: true, Reached: []string{"x", "y", "z"}}, false},
		"earlier_release":       {wire.AliveMembers{}, false},
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				var comparisons atomic.Int32
				all := newCluster(t, func(c *Config) {
					overPipes(c)
					c.AliveMembers = func(context.Context, string, []string) (*wire.AliveMembers, error) {
						comparisons.Add(1)
						return &tt.leaderReaches, nil
					}
				})
				leader, _ := leaderOf(t, all...)
				pool := poolOf(all...)
				pool.Members[slices.Index(all, leader)].Status = messages.MemberFailed
				pool.Ping = func(m messages.Member) bool { return m.Status == messages.MemberAlive }
				leader.cfg.Pool.Publish(pool)
				replaced := false
				for range 100 {
					time.Sleep(100 * time.Millisecond)
					synctest.Wait()
					replaced = replaced || !leader.status.Load().Leads()
				}
				if replaced != tt.replaced || comparisons.Load() == 0 {
					t.Errorf("replaced = %t after %d comparisons", replaced, comparisons.Load())
				}
			})
		})
	}
}

// unresponsiveLeader starts three servers with slow disks, and then makes all probes of the leader fail. If only one follower fences, the
// fault ends before the other one has seen a quorum.
func unresponsiveLeader(t *testing.T, syncTime time.Duration, bothFence bool) (m *machines, leader, fencing *testServer) {
	var unresponsive, blind atomic.Value // an address, and the two addresses of a probe that fails
	m = newMachines(t, 3, syncTime, func(c *Config) {
		self, probe := c.Advertise, c.Probe
		c.Probe = func(ctx context.Context, address string) (*wire.RaftStats, error) {
			if unresponsive.Load() == address || blind.Load() == self+address {
				return nil, errSilent
			}
			return probe(ctx, address)
		}
	})
	m.leader(nil, 3*time.Minute).leads()
	leader, followers := leaderOf(t, m.servers...)
	if !bothFence {
		blind.Store(followers[1].cfg.Advertise + followers[0].cfg.Advertise)
		defer unresponsive.Store("")
	}
	unresponsive.Store(leader.cfg.Advertise)
	await(t, "a follower fences the leader off", func() bool { return followers[0].fences() > 0 })
	return m, leader, followers[0]
}

func (s *testServer) fences() int {
	return s.logs.FilterMessageSnippet("electing another leader").Len()
}

func TestLoneFenceEnds(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		_, leader, fencing := unresponsiveLeader(t, 300*time.Millisecond, false)
		time.Sleep(fenceElections*defaultSilence + 3*time.Second)
		progress := fencing.status.Load().CurrentProgress()
		if progress.Opposes != 0 || progress.Problem != "" || !leader.status.Load().Leads() {
			t.Errorf("the follower has not returned to its leader: %+v", progress)
		}
	})
}

func TestFenceOutlastsASlowElection(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		m, leader, fencing := unresponsiveLeader(t, 1500*time.Millisecond, true)
		time.Sleep(fenceElections*defaultSilence + time.Second)
		if fencing.status.Load().CurrentProgress().Opposes == 0 {
			t.Error("the fence has ended during the election")
		}
		m.leader(leader, time.Minute)
		if n := fencing.fences(); n != 1 {
			t.Errorf("the election needed %d fences", n)
		}
	})
}
