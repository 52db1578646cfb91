package raft

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/messages"
)

// lossyEntry fails requests that contain the entry "acknowledged".
type lossyEntry struct {
	net.Conn
	drops *atomic.Bool
}

func (c lossyEntry) Write(b []byte) (int, error) {
	if c.drops.Load() && bytes.Contains(b, []byte("acknowledged")) {
		return 0, io.ErrClosedPipe
	}
	return c.Conn.Write(b)
}

func newLossyCluster(t *testing.T, drops *atomic.Bool, more ...func(*Config)) (leader *testServer, followers []*testServer) {
	return leaderOf(t, newCluster(t, func(c *Config) {
		overPipes(c)
		for _, configure := range more {
			configure(c)
		}
		dial := c.Dial
		c.DataDir = t.TempDir()
		c.Dial = func(ctx context.Context, address string) (net.Conn, error) {
			conn, err := dial(ctx, address)
			return lossyEntry{conn, drops}, err
		}
	})...)
}

// TestPartlyRebuiltServer loses one of the two disks that hold a write, and the leader stops before it has sent that write again.
func TestPartlyRebuiltServer(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		var drops atomic.Bool
		leader, followers := newLossyCluster(t, &drops)
		outdated, wiped := followers[0], followers[1]
		leader.leads().mustPut(strings.Repeat("x", maxAppendBytes))
		time.Sleep(2 * time.Second)
		outdated.stop()
		leader.mustPut("acknowledged")
		wiped.stop()
		drops.Store(true)
		wiped.cfg.DataDir, wiped.cfg.BootstrapExpect = t.TempDir(), 0
		wiped.start()
		await(t, "the wiped server has the first write", func() bool { return len(wiped.words.get()) == 1 })
		leader.stop()
		wiped.stop()
		drops.Store(false)
		wiped.start()
		outdated.start()
		time.Sleep(time.Minute)
		synctest.Wait()
		if why := outdated.status.Load().WhyNoLeader(); !strings.Contains(why, errCatchingUp.Error()) {
			t.Fatalf("the leader is %q, with the reason %q", outdated.status.Load().LeaderID, why)
		}

		outdated.stop()
		leader.start().leads() // with the wiped server's vote
		await(t, "the write has survived", func() bool { return slices.Contains(wiped.words.get(), "acknowledged") })
		leader.stop()
		outdated.start()
		wiped.leads()
	})
}

// TestNewServerReplays holds up an empty server's log, and then its state machine. Stale reads and DNS depend on IsReplaying.
func TestNewServerReplays(t *testing.T) {
	for name, snapshotFirst := range map[string]bool{"entries": false, "snapshot": true} {
		t.Run(name, func(t *testing.T) { inVirtualTime(t, func(t *testing.T) { testNewServerReplays(t, snapshotFirst) }) })
	}
}

func testNewServerReplays(t *testing.T, snapshotFirst bool) {
	var drops atomic.Bool
	leader, followers := newLossyCluster(t, &drops, func(c *Config) { c.TrailingLogs = 2 })
	wiped, fsm := followers[0], slowFSM{&words{hold: make(chan struct{}, 1)}}
	var before []string
	if snapshotFirst {
		wiped.stop()
		before = numbered("word", 10)
		leader.leads().mustPut(before...)
		takeSnapshots(t, leader)
	}
	leader.leads().mustPut(strings.Repeat("x", maxAppendBytes), "acknowledged")
	time.Sleep(time.Second)
	wiped.stop()
	drops.Store(true)
	wiped.cfg.DataDir, wiped.cfg.BootstrapExpect, wiped.cfg.FSM = t.TempDir(), 0, fsm
	wiped.start()
	expect := func(when string, entries int, replaying bool) {
		t.Helper()
		time.Sleep(2 * replayTimeout)
		synctest.Wait()
		if got, applied := wiped.status.Load().IsReplaying(), len(fsm.get())-len(before); got != replaying || applied != entries {
			t.Errorf("%s: replaying is %t with %d entries, want %t with %d", when, got, applied, replaying, entries)
		}
	}
	wiped.status.Load().IsReplaying() // a query before the leader's first request must not end the replay
	fsm.hold <- struct{}{}
	expect("with a part of the log", 1, true)
	leader.stop()
	followers[1].stop()
	expect("without a leader", 1, true)
	drops.Store(false)
	leader.start().leads()
	expect("with the whole log", 1, true)
	fsm.hold <- struct{}{}
	expect("with the whole state", 2, false)
	leader.mustPut("later")
	expect("behind a later write", 2, false)
	close(fsm.hold)
}

// withOnlyASnapshot returns a cluster whose wiped server has restarted after its first snapshot, and has received no entry.
func withOnlyASnapshot(t *testing.T, drops *atomic.Bool) (leader, other, wiped *testServer) {
	leader, followers := newLossyCluster(t, drops, func(c *Config) { c.TrailingLogs = 2 })
	other, wiped = followers[0], followers[1]
	wiped.stop()
	leader.leads().mustPut(numbered("word", 10)...)
	takeSnapshots(t, leader)
	leader.mustPut("acknowledged")
	time.Sleep(time.Second)
	drops.Store(true)
	wiped.cfg.DataDir, wiped.cfg.BootstrapExpect = t.TempDir(), 0
	wiped.start()
	await(t, "the server has the snapshot", func() bool { return len(wiped.words.get()) == 10 })
	wiped.stop()
	return leader, other, wiped.start()
}

func TestServerWithOnlyASnapshot(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		var drops atomic.Bool
		leader, other, wiped := withOnlyASnapshot(t, &drops)
		time.Sleep(2 * replayTimeout)
		if !wiped.status.Load().IsReplaying() {
			t.Error("the restarted server serves its partial state")
		}
		leader.stop()
		time.Sleep(time.Minute)
		synctest.Wait()
		if why := other.status.Load().WhyNoLeader(); !strings.Contains(why, errCatchingUp.Error()) {
			t.Fatalf("the leader is %q, with the reason %q", other.status.Load().LeaderID, why)
		}

		drops.Store(false)
		leader.start()
		await(t, "the server has caught up", func() bool { return len(wiped.words.get()) == 11 && !wiped.status.Load().IsReplaying() })
		leader.stop()
		leaderOf(t, other, wiped)
	})
}

func TestDeposedLeaderDoesNotLowerTheTarget(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		leader, other, wiped := withOnlyASnapshot(t, new(atomic.Bool))
		to := wiped.cfg
		sender := raft.NewNetworkTransportWithLogger(newStream(pipeHost+"0", other.cfg.Dial), 1, time.Minute, hclog.NewNullLogger())
		defer sender.Close()
		header := raft.RPCHeader{ProtocolVersion: 3, ID: []byte(other.cfg.NodeID), Addr: []byte(other.cfg.Advertise)}
		late := &raft.AppendEntriesRequest{RPCHeader: header, Term: 1, PrevLogEntry: 2}
		err := sender.AppendEntries("", raft.ServerAddress(to.NodeID+routeSeparator+to.Advertise), late, new(raft.AppendEntriesResponse))
		if err != nil {
			t.Fatal(err)
		}
		leader.stop()
		time.Sleep(time.Minute)
		synctest.Wait()
		if why := other.status.Load().WhyNoLeader(); !strings.Contains(why, errCatchingUp.Error()) {
			t.Errorf("the leader is %q, with the reason %q", other.status.Load().LeaderID, why)
		}
	})
}

func TestVoteForTheSnapshotsSender(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		var drops atomic.Bool
		leader, other, wiped := withOnlyASnapshot(t, &drops)
		other.stop()
		leader.stop()
		drops.Store(false)
		leader.start().leads()
		await(t, "the server has caught up", func() bool { return len(wiped.words.get()) == 11 })
	})
}

// TestInterruptedFirstSnapshot leaves a server empty. It must not even vote for the sender, which may have been deposed.
func TestInterruptedFirstSnapshot(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		var drops atomic.Bool
		leader, followers := newLossyCluster(t, &drops, func(c *Config) { c.TrailingLogs = 2 })
		other, wiped := followers[0], followers[1]
		wiped.stop()
		leader.leads().mustPut(strings.Repeat("x", maxAppendBytes), "acknowledged") // the transfer fails at its end
		leader.mustPut(numbered("word", firstEntries)...)
		takeSnapshots(t, leader)
		drops.Store(true)
		wiped.cfg.DataDir, wiped.cfg.BootstrapExpect = t.TempDir(), 0
		wiped.start()
		await(t, "the transfer has begun", func() bool { return wiped.status.Load().CurrentProgress().CatchingUp })
		other.stop()
		leader.stop()
		leader.start()
		time.Sleep(time.Minute)
		synctest.Wait()
		if why := leader.status.Load().WhyNoLeader(); !strings.Contains(why, errEmptyLog.Error()) {
			t.Fatalf("the leader is %q, with the reason %q", leader.status.Load().LeaderID, why)
		}

		drops.Store(false)
		other.start()
		await(t, "the server has caught up", func() bool { return slices.Contains(wiped.words.get(), "acknowledged") })
	})
}

// TestRollbackWithOnlyASnapshot keeps the part of the target that 0.7.0 reads. That release never replaces it.
func TestRollbackWithOnlyASnapshot(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		var drops atomic.Bool
		leader, other, wiped := withOnlyASnapshot(t, &drops)
		wiped.stop()
		dir := filepath.Join(wiped.cfg.DataDir, "raft", "wal")
		d, err := openDisk(dir, Config{Library: hclog.NewNullLogger(), SegmentSize: 4 << 10, files: systemFiles()})
		if err != nil {
			t.Fatal(err)
		}
		stored, err := d.Get(keyCatchUp)
		if err != nil {
			t.Fatal(err)
		}
		var term, index uint64
		_, err = fmt.Sscan(string(stored), &term, &index)
		err = errors.Join(err, d.Set(keyCatchUp, fmt.Append(nil, term, index)), d.Close())
		if err != nil {
			t.Fatal(err)
		}
		if _, last := messages.LastEntry(leader.status.Load().Stats()); index > last {
			t.Errorf("the target is %d, but the leader's log ends at %d", index, last)
		}

		drops.Store(false)
		wiped.start()
		await(t, "the server has caught up", func() bool { return len(wiped.words.get()) == 11 })
		leader.stop()
		leaderOf(t, other, wiped)
	})
}

func TestRecoveryWithOnlyASnapshot(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		leader, other, wiped := withOnlyASnapshot(t, new(atomic.Bool))
		leader.stop()
		other.stop()
		wiped.stop()
		wiped.cfg.Pool.Publish(&messages.PoolView{})
		wiped.startWithPeers(wiped)
		time.Sleep(time.Minute)
		wiped.leads().mustPut("recovered")
		wiped.stop()
		wiped.start().leads().mustPut("restarted")
		if wiped.status.Load().IsReplaying() {
			t.Error("the recovered server still waits for its old leader's entries")
		}
	})
}
