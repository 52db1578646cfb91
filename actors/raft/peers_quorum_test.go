package raft

import (
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/rules/peerset"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// matchedBy090 is how a leaving server of 0.9.0 recognizes that the leader has rejected its removal.
var matchedBy090 = wire.NewErrorAfter(`with(out)? server "" .* voters would be healthy, `, "too few to elect a leader")

func (s *testServer) remove(other *testServer) error {
	_, err := do(s, &messages.RemovePeer{ID: other.cfg.NodeID})
	return err
}

func (s *testServer) setVote(other *testServer, voter bool) error {
	_, err := do(s, &messages.PutPeer{Server: messages.RaftServer{ID: other.cfg.NodeID, Address: other.cfg.Advertise, Voter: voter}})
	return err
}

// TestChangeWithinTheLease changes the voters just after the leader has lost its quorum. One restart must restore the quorum.
func TestChangeWithinTheLease(t *testing.T) {
	for name, change := range map[string]func(leader, stopped *testServer) error{
		"removal":  (*testServer).remove,
		"demotion": func(leader, stopped *testServer) error { return leader.setVote(stopped, false) },
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				leader, followers := newDurableCluster(t)
				leader.leads()
				followers[0].stop()
				followers[1].stop()
				if err := change(leader, followers[1]); !errors.Is(err, messages.ErrNotLeader) {
					t.Errorf("the change: %v", err)
				}
				next, _ := leaderOf(t, leader, followers[1].start())
				next.leads().mustPut("x")
			})
		})
	}
}

// TestChangeBesideAFailingVoter makes a follower fail just before a change that would need it.
func TestChangeBesideAFailingVoter(t *testing.T) {
	faults := map[string]func(*machines, *testServer){
		"stopped":   func(_ *machines, s *testServer) { s.stop() },
		"silent":    func(m *machines, s *testServer) { m.silent.Store(&s.cfg.Advertise) },
		"hung_disk": func(m *machines, s *testServer) { m.hung.Store(&s.cfg.NodeID) },
	}
	for name, fail := range faults {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				m := newMachines(t, 3, 0)
				leader, followers := leaderOf(t, m.servers...)
				healthy, failing := followers[0], followers[1]
				peers := leader.leads().status.Load().Peers()
				fail(m, failing)
				for _, err := range []error{leader.remove(healthy), leader.remove(leader), leader.setVote(healthy, false)} {
					if !errors.Is(err, peerset.ErrNoQuorum) || !errors.Is(wire.RemoteError(err.Error()), matchedBy090) ||
						!strings.HasSuffix(err.Error(), `failed ones: "node-`+failing.cfg.NodeID+`" (`+failing.cfg.Advertise+")") {
						t.Errorf("a change that needs the failing voter: %v", err)
					}
				}
				if got := leader.status.Load().Peers(); !slices.Equal(got, peers) {
					t.Errorf("the peer set has changed to %v", got)
				}
				leader.mustPut("x")
				noError(t, leader.remove(failing))
				if err := leader.setVote(failing, false); err != nil {
					t.Errorf("adding a server without a vote: %v", err)
				}
				noError(t, leader.remove(healthy))
				if err := leader.setVote(failing, true); !errors.Is(err, peerset.ErrNoQuorum) {
					t.Errorf("promoting the failing server: %v", err)
				}
				leader.mustPut("y")
			})
		})
	}
}

// TestRemovalThatRestoresTheQuorum needs no quorum of the old peer set.
func TestRemovalThatRestoresTheQuorum(t *testing.T) {
	for _, servers := range []int{2, 4} {
		inVirtualTime(t, func(t *testing.T) {
			leader, followers := leaderOf(t, newMachines(t, servers, 0).servers...)
			leader.leads()
			for _, s := range followers[:servers/2] {
				s.stop()
			}
			noError(t, leader.remove(followers[0]))
			time.Sleep(2 * defaultLease)
			leader.mustPut("x")
		})
	}
}

// TestRemovalAfterAnElection must wait for a follower that is still saving the new term.
func TestRemovalAfterAnElection(t *testing.T) {
	for _, syncTime := range []time.Duration{0, 450 * time.Millisecond} {
		inVirtualTime(t, func(t *testing.T) {
			m := newMachines(t, 3, 0)
			old, _ := leaderOf(t, m.servers...)
			old.leads()
			m.syncTime.Store(int64(syncTime))
			old.mustPut("x", "y", "z")
			_, err := do(old, &messages.TransferLeadership{})
			noError(t, err)
			noError(t, m.leader(old, time.Minute).remove(old))
		})
	}
}

// TestLeaveThatTheLeaderRejects covers -force, which skips the leaving server's own check.
func TestLeaveThatTheLeaderRejects(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		leader, followers := leaderOf(t, newCluster(t, func(c *Config) {
			removeThroughLeader(c)
			c.DataDir = t.TempDir()
		})...)
		leader.leads()
		followers[1].stop()
		if done := followers[0].runStep(&messages.LeavePeers{Force: true}); done.Err != nil || done.Note != noQuorumNote {
			t.Errorf("the leave: %+v", done)
		}
		followers[0].stop()
		time.Sleep(2 * defaultLease)
		next, _ := leaderOf(t, leader, followers[0].start())
		next.leads().mustPut("x")
	})
}

// TestForcedLeaveLowersTheQuorum lets a remaining voter's disk stall for longer than the leave takes.
func TestForcedLeaveLowersTheQuorum(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		m := newMachines(t, 4, 0, func(c *Config) { c.RemoveSelf = removeSelfOf(c) })
		leader, followers := leaderOf(t, m.servers...)
		leader.leads()
		followers[0].stop()
		m.hung.Store(&followers[1].cfg.NodeID)
		followers[2].runStep(&messages.LeavePeers{Force: true, Budget: 5 * time.Second})
		followers[2].stop()
		time.Sleep(2 * defaultLease)
		m.hung.Store(nil)
		next, _ := leaderOf(t, leader, followers[1])
		next.leads().mustPut("x")
	})
}

func TestRejectedChangesDelayNoOther(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		leader, followers := leaderOf(t, newMachines(t, 5, 0).servers...)
		leader.leads()
		for _, s := range followers[:2] {
			s.stop()
		}
		var rejected atomic.Int32
		for range 10 {
			go func() {
				if errors.Is(leader.remove(followers[3]), peerset.ErrNoQuorum) {
					rejected.Add(1)
				}
			}()
		}
		time.Sleep(responseTimeout + time.Second)
		synctest.Wait()
		if got := rejected.Load(); got != 10 {
			t.Errorf("%d of 10 concurrent requests are rejected after one timeout", got)
		}
	})
}

// TestRemovedServerJoinsItsLeader ends a partition. Only a server that the leader has removed must not wait for gossip.
func TestRemovedServerJoinsItsLeader(t *testing.T) {
	for removed, want := range map[bool]int32{true: 1, false: 0} {
		inVirtualTime(t, func(t *testing.T) {
			var joins atomic.Int32
			sys := actortest.System(t)
			gossip := actortest.NewProbeFunc(t, sys, "gossip", func(ctx actor.Context) bool {
				if _, ok := ctx.Message().(*messages.JoinPool); ok {
					joins.Add(1)
				}
				return true
			})
			m := newMachines(t, 3, 0, func(c *Config) { c.Gossip = gossip.Address[messages.Gossip](sys) })
			leader, followers := leaderOf(t, m.servers...)
			leader.leads()
			followers[0].stop()
			if removed {
				noError(t, leader.remove(followers[0]))
			}
			pool := poolOf(m.servers...)
			pool.Members[slices.Index(m.servers, leader)].Status = messages.MemberFailed
			followers[0].cfg.Pool = new(messages.Published[messages.PoolView])
			followers[0].cfg.Pool.Publish(pool)
			time.Sleep(time.Minute)
			followers[0].start()
			time.Sleep(joinBackoff / 2)
			if got := joins.Load(); got != want {
				t.Errorf("removed: %t; %d joins, want %d", removed, got, want)
			}
		})
	}
}
