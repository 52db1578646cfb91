package raft

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/messages"
)

// removeThroughLeader sets RemoveSelf as the agent does, and uses overPipes.
func removeThroughLeader(c *Config) {
	overPipes(c)
	c.RemoveSelf = removeSelfOf(c)
}

func removeSelfOf(c *Config) func(context.Context) error {
	return func(ctx context.Context) error {
		leader, err := serverAt(c.Status.Load().LeaderAddr)
		if err == nil {
			_, err = ask.Do(ctx, leader.address(), &messages.RemovePeer{ID: c.NodeID, Force: true})
		}
		return err
	}
}

// runStep sends a step of the leave plan, and waits for its result.
func (s *testServer) runStep(step messages.Step) *messages.StepDone {
	s.t.Helper()
	coordinator := actortest.NewProbe(s.t, s.sys, "leave")
	defer func() { _ = s.sys.Root.StopFuture(coordinator.PID()).Wait() }()
	s.sys.Root.RequestWithCustomSender(s.addr.PID(), step, coordinator.PID())
	return actortest.Next[*messages.StepDone](s.t, coordinator)
}

// TestLeavingTogether makes the leader and some followers leave at the same time. The servers that still run must accept writes.
func TestLeavingTogether(t *testing.T) {
	for name, tt := range map[string]struct {
		servers                string
		down, leaving, mustEnd int
	}{
		"two_of_three":                {"a b c", 0, 2, 2},
		"four_of_five":                {"a b c d e", 0, 4, 4},
		"two_of_five_with_one_down":   {"a b c d e", 1, 2, 2},
		"three_of_five_with_one_down": {"a b c d e", 1, 3, 0},
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				leader, followers := leaderOf(t, newClusterOf(t, strings.Fields(tt.servers), removeThroughLeader)...)
				all := append([]*testServer{leader.leads()}, followers...)
				await(t, "all servers have the log", func() bool { return leader.status.Load().ClusterID() != "" })
				for _, s := range all[len(all)-tt.down:] {
					s.stop()
				}
				var leaves sync.WaitGroup
				for _, s := range all[:tt.leaving] {
					leaves.Go(func() {
						if _, err := do(s, &messages.PrepareLeave{}); err == nil {
							s.runStep(&messages.HandOver{Budget: 20 * time.Second})
							s.runStep(&messages.LeavePeers{Budget: 20 * time.Second})
							time.Sleep(100 * time.Millisecond) // the agent leaves the gossip pools, and still responds to requests in flight
							s.stop()
						}
					})
				}
				leaves.Wait()
				synctest.Wait()
				var running []*testServer
				for _, s := range all {
					if s.up.Load() {
						running = append(running, s)
					}
				}
				if ended := len(all) - len(running) - tt.down; ended < tt.mustEnd {
					t.Errorf("%d servers have left, want %d", ended, tt.mustEnd)
				}
				next, _ := leaderOf(t, running...)
				next.leads().mustPut("after")
			})
		})
	}
}

func TestLeaveThatWouldCostTheQuorum(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		leader, followers := leaderOf(t, newCluster(t, removeThroughLeader)...)
		await(t, "all servers have the log", func() bool { return leader.status.Load().ClusterID() != "" })
		followers[1].stop()
		_, err := do(followers[0], &messages.PrepareLeave{})
		if want := `these are not: "node-` + followers[1].cfg.NodeID; err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("PrepareLeave = %v, want %q in it", err, want)
		}
		if followers[0].status.Load().CurrentProgress().Leaving {
			t.Error("the server still announces its leave")
		}
		if done := followers[0].runStep(&messages.LeavePeers{}); !strings.Contains(done.Note, "the peer set is unchanged") {
			t.Errorf("on a signal: %+v", done)
		}
		if done := followers[0].runStep(&messages.LeavePeers{Force: true, Budget: time.Second}); strings.Contains(done.Note, "unchanged") {
			t.Errorf("with -force: %+v", done)
		}
	})
}

// TestLeaveBesideStoppingServer has a second server that still responds. If that one is also about to leave, the quorum will shrink.
func TestLeaveBesideStoppingServer(t *testing.T) {
	for _, stay := range []bool{true, false} {
		inVirtualTime(t, func(t *testing.T) {
			leader, followers := leaderOf(t, newCluster(t, func(c *Config) {
				removeThroughLeader(c)
				c.Stopping = new(messages.Published[messages.LeaveStarted])
			})...)
			await(t, "all servers have the log", func() bool { return leader.status.Load().ClusterID() != "" })
			time.Sleep(5 * time.Second) // until the followers have caught up
			followers[1].cfg.Stopping.Publish(&messages.LeaveStarted{Begin: messages.BeginLeave{Stay: stay}})
			_, err := do(followers[0], &messages.PrepareLeave{})
			if rejected := err != nil; rejected != stay {
				t.Errorf("the other server keeps its vote: %t; PrepareLeave = %v", stay, err)
			}
		})
	}
}

func TestLeaveWithoutRemoval(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		refusals := map[string]error{"a": errors.New("no route"), "b": messages.ErrRemovedLater}
		all := newCluster(t, func(c *Config) {
			overPipes(c)
			c.RemoveSelf = func(context.Context) error { return refusals[c.NodeID] }
		})
		leader, _ := leaderOf(t, all...)
		await(t, "all servers have the log", func() bool { return leader.status.Load().ClusterID() != "" })
		if leader != all[2] {
			if _, err := do(leader, &messages.TransferLeadership{ID: "c", Address: all[2].cfg.Advertise}); err != nil {
				t.Fatal(err)
			}
		}
		if done := all[0].runStep(&messages.LeavePeers{Budget: 300 * time.Millisecond}); !errors.Is(done.Err, refusals["a"]) {
			t.Errorf("a follower that cannot reach the leader: %+v", done)
		}
		if done := all[1].runStep(&messages.LeavePeers{}); done.Err != nil || done.Note != messages.ErrRemovedLater.Error() {
			t.Errorf("a follower that the leader removes later: %+v", done)
		}
	})
}

// TestHandOverAfterReelection makes a leader lose its quorum during a handover. It has the longest log, so it is elected again.
func TestHandOverAfterReelection(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		leader, followers := newDurableCluster(t)
		followers[0].stop()
		leader.leads().mustPut("x")
		followers[1].stop()
		var restart sync.WaitGroup
		defer restart.Wait()
		restart.Go(func() {
			await(t, "the leader has stepped down, and stands for election", func() bool { return leader.status.Load().State == messages.Candidate })
			followers[0].start()
		})
		if done := leader.runStep(&messages.HandOver{Budget: 8 * time.Second}); done.Err != nil {
			t.Errorf("hand over: %v", done.Err)
		}
	})
}

// TestLeavingServerKeepsOnlyASharedClusterID treats servers without the tag as those of an earlier release.
func TestLeavingServerKeepsOnlyASharedClusterID(t *testing.T) {
	for name, shared := range map[string]bool{"shared": true, "unshared": false} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				all := newCluster(t, func(c *Config) {
					removeThroughLeader(c)
					c.DataDir = t.TempDir()
				})
				_, followers := leaderOf(t, all...)
				leaving := followers[0]
				await(t, "the cluster ID is stored", func() bool { return StoredClusterID(leaving.cfg.DataDir) != "" })
				pool := poolOf(all...)
				for _, m := range pool.Members {
					if shared || m.Tags["id"] == leaving.cfg.NodeID {
						m.Tags[messages.ClusterTag] = StoredClusterID(leaving.cfg.DataDir)
					}
				}
				leaving.cfg.Pool.Publish(pool)
				if done := leaving.runStep(&messages.LeavePeers{}); done.Err != nil {
					t.Fatal(done.Err)
				}
				if kept := StoredClusterID(leaving.cfg.DataDir) != ""; kept != shared {
					t.Errorf("the ID is kept: %t", kept)
				}
			})
		})
	}
}
