package raft

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/messages"
)

// outage cuts connections between servers.
type outage struct {
	cuts atomic.Pointer[func(from, to string) bool] // nil: none
}

// isolate cuts off a server, except from the addresses for which spared is true.
func (o *outage) isolate(s *testServer, spared func(address string) bool) {
	own := s.cfg.Advertise
	o.cuts.Store(new(func(from, to string) bool { return from == own && !spared(to) || to == own && !spared(from) }))
}

var errCutOff = errors.New("the server is cut off")

// connect makes a server's connections subject to the outage.
func (o *outage) connect(c *Config) {
	overPipes(c)
	from, dial := c.Advertise, c.Dial
	c.Dial = func(ctx context.Context, to string) (net.Conn, error) {
		conn, err := dial(ctx, to)
		if err != nil {
			return nil, err
		}
		return cuttable{conn, func() bool {
			cuts := o.cuts.Load()
			return cuts != nil && (*cuts)(from, to)
		}}, nil
	}
}

type cuttable struct {
	net.Conn
	isCut func() bool
}

func (c cuttable) Write(b []byte) (int, error) {
	if c.isCut() {
		return 0, errCutOff
	}
	return c.Conn.Write(b)
}

func numbered(prefix string, count int) (words []string) {
	for i := range count {
		words = append(words, fmt.Sprint(prefix, i))
	}
	return words
}

// TestDeposedLeaderDropsItsRestore restores an archive on a leader that is cut off. It must return to the state of the majority.
func TestDeposedLeaderDropsItsRestore(t *testing.T) {
	for name, tt := range map[string]struct {
		archived, later int // numbers of writes
		compacted       bool
	}{
		"shorter_log":                    {1, 20, false},
		"longer_log":                     {40, 1, false},
		"shorter_log_and_older_snapshot": {1, 20, true},
		"longer_log_and_older_snapshot":  {40, 1, true},
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				source := newServer(t, "source", func(c *Config) { overPipes(c); c.Bootstrap = true }).start().leads()
				source.mustPut(numbered("archived", tt.archived)...)
				archive := source.save()
				source.stop()

				var cut outage
				all := newCluster(t, func(c *Config) {
					cut.connect(c)
					c.DataDir, c.Verify = t.TempDir(), tt.compacted
					if tt.compacted {
						c.TrailingLogs = 2
					}
				})
				deposed, others := leaderOf(t, all...)
				want := numbered("early", 5)
				deposed.leads().mustPut(want...)
				awaitState(t, want, all...)
				if tt.compacted {
					takeSnapshots(t, all...)
				}
				cut.isolate(deposed, func(string) bool { return false })
				if err := deposed.restore(archive); err == nil || !slices.Contains(deposed.words.get(), "archived0") {
					t.Fatalf("restore without a quorum: %v, with the state %q", err, deposed.words.get())
				}
				leader, followers := leaderOf(t, others...)
				leader.leads().mustPut(numbered("later", tt.later)...)
				want = append(want, numbered("later", tt.later)...)

				cut.cuts.Store(nil)
				awaitState(t, want, deposed)
				followers[0].stop()
				leader.mustPut("needs_the_deposed_server")
				want = append(want, "needs_the_deposed_server")
				deposed.stop()
				awaitState(t, want, deposed.start(), followers[0].start())
			})
		})
	}
}

// TestRestartedFollowerDropsAMinorityRestore has a follower with the deposed leader's snapshot and no entries.
func TestRestartedFollowerDropsAMinorityRestore(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		var cut outage
		deposed, others := leaderOf(t, newClusterOf(t, []string{"a", "b", "c", "d", "e"}, func(c *Config) {
			cut.connect(c)
			c.DataDir = t.TempDir()
		})...)
		deposed.leads().mustPut("archived")
		archive := deposed.save()
		deposed.mustPut("acknowledged")
		want := []string{"archived", "acknowledged"}
		awaitState(t, want, others...)
		follower := others[0]
		address, state := follower.cfg.Advertise, follower.words
		cut.isolate(deposed, func(to string) bool { return to == address && slices.Equal(state.get(), want) })
		var restoring sync.WaitGroup
		restoring.Go(func() { _ = deposed.restore(archive) }) // it fails without a quorum
		awaitState(t, want[:1], follower)
		follower.stop()
		restoring.Wait()
		deposed.stop()

		leader, _ := leaderOf(t, others[1:]...)
		leader.leads().mustPut("later")
		awaitState(t, []string{"archived", "acknowledged", "later"}, follower.start())
	})
}

// TestLostMajorityReturns lets two lost servers elect a leader and accept writes, before the recovered server adds them again.
func TestLostMajorityReturns(t *testing.T) {
	for name, lostWrites := range map[string]int{"shorter_log": 1, "longer_log": 40} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				survivor, lost := newDurableCluster(t)
				survivor.leads().mustPut("shared")
				awaitState(t, []string{"shared"}, lost...)
				lost[0].stop()
				lost[1].stop()
				survivor.cfg.Pool.Publish(poolOf(survivor))
				await(t, "there is no leader", func() bool { return survivor.status.Load().LeaderID == "" })
				if _, err := do(survivor, &messages.RecoverPeers{Confirm: true}); err != nil {
					t.Fatal(err)
				}
				survivor.leads().mustPut(numbered("recovered", 5)...)
				want := append([]string{"shared"}, numbered("recovered", 5)...)

				listening.Delete(survivor.cfg.Advertise) // it would veto their election
				rival, _ := leaderOf(t, lost[0].start(), lost[1].start())
				listening.Store(survivor.cfg.Advertise, survivor)
				rival.leads().mustPut(numbered("lost", lostWrites)...)
				time.Sleep(10 * time.Second) // several election timeouts
				synctest.Wait()
				if !survivor.status.Load().Leads() {
					t.Fatal("the lost servers have deposed the recovered one")
				}
				for _, s := range lost {
					if _, err := do(survivor, &messages.PutPeer{Server: messages.RaftServer{ID: s.cfg.NodeID, Address: s.cfg.Advertise}}); err != nil {
						t.Fatal(err)
					}
				}
				awaitState(t, want, lost...)
				survivor.mustPut("later")
				awaitState(t, append(want, "later"), survivor, lost[0], lost[1])
			})
		})
	}
}

// TestOnlyLostServersDoNotLearnTheTerm sends outdated heartbeats. A peer and a server that was removed a few terms ago must step down.
func TestOnlyLostServersDoNotLearnTheTerm(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		leader, followers := newDurableCluster(t)
		to, peer := followers[0].cfg, leader.cfg.NodeID
		leader.stop()
		followers[1].stop()
		removed := server("removed")
		removed.Tags[messages.OwnTag] = "1"
		to.Pool.Publish(&messages.PoolView{Members: append(slices.Clone(to.Pool.Load().Members), removed)})
		sender := raft.NewNetworkTransportWithLogger(newStream(pipeHost+"0", to.Dial), 1, time.Minute, hclog.NewNullLogger())
		defer sender.Close()
		const current = 2 * recoveryTermStep
		for _, tt := range []struct {
			id           string
			term, learns uint64
		}{
			{peer, current, current}, // raises the follower's term
			{peer, 1, current},
			{removed.Tags["id"], current - 100, current},
			{removed.Tags["id"], current - recoveryTermStep, 0},
		} {
			heartbeat := &raft.AppendEntriesRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: 3, ID: []byte(tt.id), Addr: []byte(pipeHost + "0")}, Term: tt.term}
			var resp raft.AppendEntriesResponse
			err := sender.AppendEntries("", raft.ServerAddress(to.NodeID+routeSeparator+to.Advertise), heartbeat, &resp)
			if resp.Term != tt.learns || (err != nil) != (tt.learns == 0) {
				t.Errorf("%s in term %d learned term %d, want %d; error: %v", tt.id, tt.term, resp.Term, tt.learns, err)
			}
		}
	})
}

// TestFollowerWithAnOlderSnapshotTakesTheLeaders has a follower whose next entry is no longer in the leader's log.
func TestFollowerWithAnOlderSnapshotTakesTheLeaders(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		all := newCluster(t, func(c *Config) {
			overPipes(c)
			c.DataDir, c.Verify, c.TrailingLogs = t.TempDir(), true, 2
		})
		leader, followers := leaderOf(t, all...)
		want := numbered("word", 30)
		leader.leads().mustPut(want[:5]...)
		awaitState(t, want[:5], all...)
		takeSnapshots(t, all...)
		followers[0].stop()
		leader.mustPut(want[5:25]...)
		takeSnapshots(t, leader)
		taken := leader.status.Load().Stats()["last_snapshot_index"]
		leader.mustPut(want[25:]...)

		awaitState(t, want, followers[0].start())
		for _, s := range []*testServer{leader, followers[0]} {
			if index := s.status.Load().Stats()["last_snapshot_index"]; index != taken {
				t.Errorf("%s has a snapshot at index %s, want %s", s.cfg.NodeID, index, taken)
			}
		}
	})
}

// TestFollowersThatLagNeedNoNewSnapshot has one follower that has missed entries, and one with an empty log.
func TestFollowersThatLagNeedNoNewSnapshot(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		leader, followers := newDurableCluster(t)
		leader.leads()
		var want []string
		for i, f := range followers {
			f.stop()
			missed := numbered(f.cfg.NodeID, 5)
			leader.mustPut(missed...)
			if i == 1 {
				f.cfg.DataDir, f.cfg.BootstrapExpect = t.TempDir(), 0
			}
			want = append(want, missed...)
			awaitState(t, want, f.start())
		}
		if index := leader.status.Load().Stats()["last_snapshot_index"]; index != "0" {
			t.Errorf("the leader took a snapshot at index %s", index)
		}
	})
}

func takeSnapshots(t *testing.T, servers ...*testServer) {
	t.Helper()
	for _, s := range servers {
		if _, err := do(s, &messages.TakeSnapshot{}); err != nil {
			t.Fatal(err)
		}
	}
}

func awaitState(t *testing.T, want []string, servers ...*testServer) {
	t.Helper()
	for _, s := range servers {
		await(t, s.cfg.NodeID+" has the leader's state", func() bool { return slices.Equal(s.words.get(), want) })
	}
}

// TestTermChangesWhileALongerLogIsReplaced elects another leader while a follower installs a snapshot.
func TestTermChangesWhileALongerLogIsReplaced(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		var cut outage
		deposed, others := leaderOf(t, newCluster(t, func(c *Config) {
			cut.connect(c)
			c.TrailingLogs, c.FSM = 2, &slowRestores{words: &words{}}
		})...)
		deposed.leads()
		cut.isolate(deposed, func(string) bool { return false })
		for _, word := range numbered("uncommitted", 40) {
			go func() { _ = deposed.put(word) }()
		}
		first, followers := leaderOf(t, others...)
		first.leads().mustPut(numbered("later", 10)...)
		takeSnapshots(t, first)
		cut.cuts.Store(nil)
		state := deposed.cfg.FSM.(*slowRestores)
		await(t, "the restore begins", func() bool { return state.count.Load() > 0 })
		time.Sleep(9 * time.Second)
		_, err := do(first, &messages.TransferLeadership{ID: followers[0].cfg.NodeID})
		noError(t, err)
		followers[0].leads().mustPut("last")
		await(t, "the follower continues the log", func() bool { return slices.Contains(state.get(), "last") })
		if count := state.count.Load(); count != 1 {
			t.Errorf("it has needed %d snapshots, want 1", count)
		}
	})
}
