package raft

import (
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/util/platform"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// machines is a cluster in virtual time whose disks can be slow, and whose servers can fall silent.
type machines struct {
	t       *testing.T
	servers []*testServer

	syncTime         atomic.Int64
	silent           atomic.Pointer[string] // an address
	hung             atomic.Pointer[string] // the ID of a server whose disk hangs
	requests, probes atomic.Int64
}

func newMachines(t *testing.T, servers int, syncTime time.Duration, more ...func(*Config)) *machines {
	m := &machines{t: t}
	m.syncTime.Store(int64(syncTime))
	m.servers = newClusterOf(t, strings.Split("abcde"[:servers], ""), func(c *Config) {
		overPipes(c)
		self, dial := c.Advertise, c.Dial
		c.memory, c.TrailingLogs = slowStore{memory{raft.NewInmemStore()}, m, c.NodeID}, 2
		c.Dial = func(ctx context.Context, address string) (net.Conn, error) {
			conn, err := dial(ctx, address)
			if err != nil {
				return nil, platform.ErrConnRefused
			}
			return pausingConn{conn, m, self, address}, nil
		}
		c.Probe = func(ctx context.Context, address string) (*wire.RaftStats, error) {
			m.probes.Add(1)
			if m.isSilent(self, address) {
				return nil, errSilent
			}
			stats, err := probeServer(ctx, address)
			if err != nil {
				return nil, platform.ErrConnRefused
			}
			return stats, nil
		}
		for _, configure := range more {
			configure(c)
		}
	})
	t.Cleanup(func() {
		m.syncTime.Store(0)
		m.hung.Store(nil)
		m.silent.Store(nil)
	})
	return m
}

func (m *machines) isSilent(addresses ...string) bool {
	silent := m.silent.Load()
	return silent != nil && slices.Contains(addresses, *silent)
}

func (m *machines) silence(s *testServer, d time.Duration) {
	m.silent.Store(&s.cfg.Advertise)
	time.Sleep(d)
	m.silent.Store(nil)
}

// leader returns the running server, other than old, that leads within a virtual time.
func (m *machines) leader(old *testServer, within time.Duration) *testServer {
	m.t.Helper()
	for end := time.Now().Add(within); time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
		synctest.Wait()
		for _, s := range m.servers {
			if s != old && s.up.Load() && s.status.Load().Leads() {
				return s
			}
		}
	}
	m.t.Fatalf("no leader within %v", within)
	return nil
}

type pausingConn struct {
	net.Conn
	machines *machines
	from, to string
}

func (c pausingConn) Write(b []byte) (int, error) {
	c.machines.requests.Add(1)
	for c.machines.isSilent(c.from, c.to) {
		time.Sleep(20 * time.Millisecond)
	}
	return c.Conn.Write(b)
}

// slowStore syncs as often as the real one.
type slowStore struct {
	memory
	machines *machines
	id       string
}

func (s slowStore) sync(times int64) {
	for hung := s.machines.hung.Load(); hung != nil && *hung == s.id; hung = s.machines.hung.Load() {
		time.Sleep(20 * time.Millisecond)
	}
	time.Sleep(time.Duration(times * s.machines.syncTime.Load()))
}

func (s slowStore) append(logs []*raft.Log) error {
	s.sync(1)
	return s.memory.append(logs)
}

func (s slowStore) Set(key, value []byte) error {
	s.sync(2)
	return s.memory.Set(key, value)
}

func (s slowStore) SetUint64(key []byte, n uint64) error {
	s.sync(2)
	return s.memory.SetUint64(key, n)
}

// fastFailover is the virtual time in which fast servers replace a leader.
const fastFailover = 1100 * time.Millisecond

func TestElectionsOnSlowDisks(t *testing.T) {
	for _, servers := range []int{3, 5} {
		for _, syncTime := range []time.Duration{0, 120 * time.Millisecond, 450 * time.Millisecond, 2 * time.Second} {
			t.Run(fmt.Sprint(servers, "_servers_", syncTime), func(t *testing.T) {
				inVirtualTime(t, func(t *testing.T) {
					m, limit := newMachines(t, servers, syncTime), fastFailover+60*syncTime
					first := m.leader(nil, time.Second+limit).leads()
					_, err := do(first, &messages.TransferLeadership{})
					noError(t, err)
					second := m.leader(first, limit).leads()
					second.stop()
					m.leader(second, limit).leads().mustPut("after")
				})
			})
		}
	}
}

func TestTransferOutlastsTheLibrarysTimeout(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		m := newMachines(t, 3, 0)
		leader := m.leader(nil, time.Minute).leads()
		time.Sleep(time.Second)
		m.syncTime.Store(int64(700 * time.Millisecond))
		_, err := do(leader, &messages.TransferLeadership{})
		noError(t, err)
	})
}

// TestOutdatedSuccessor writes while the successor saves its term, so that it loses. The others must not wait for its election to time out.
func TestOutdatedSuccessor(t *testing.T) {
	const syncTime = 2 * time.Second
	for range 5 { // the order of the vote requests depends on which server leads
		inVirtualTime(t, func(t *testing.T) {
			m := newMachines(t, 3, 0)
			leader, followers := leaderOf(t, m.servers...)
			leader.leads()
			time.Sleep(time.Second)
			m.syncTime.Store(int64(syncTime))
			leader.startElections(t, followers[0])
			leader.mustPut("missed")
			await(t, "the leader steps down", func() bool { return !leader.status.Load().Leads() })
			m.leader(followers[0], 20*syncTime)
		})
	}
}

// startElections sends the request with which a leader transfers its leadership.
func (s *testServer) startElections(t *testing.T, candidates ...*testServer) {
	transport := s.newTransport()
	defer func() { _ = transport.Close() }()
	req := &raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(s.cfg.NodeID)}}
	for _, c := range candidates {
		noError(t, transport.TimeoutNow("", c.route(), req, &raft.TimeoutNowResponse{}))
	}
}

func (s *testServer) newTransport() *raft.NetworkTransport {
	return raft.NewNetworkTransport(newStream(s.cfg.Advertise, s.cfg.Dial), 1, time.Second, io.Discard)
}

func (s *testServer) route() raft.ServerAddress {
	return raft.ServerAddress(s.cfg.NodeID + routeSeparator + s.cfg.Advertise)
}

func TestSnapshotIsSentOnceToASlowDisk(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		m := newMachines(t, 3, time.Second)
		leader, followers := leaderOf(t, m.servers...)
		followers[0].stop()
		leader.leads().mustPut("x", "y", "z")
		_, err := do(leader, &messages.TakeSnapshot{})
		noError(t, err)
		restores := &slowRestores{words: &words{}}
		followers[0].cfg.FSM = restores
		followers[0].start()
		time.Sleep(2 * time.Minute)
		if count := restores.count.Load(); count != 1 {
			t.Errorf("the follower has restored %d snapshots, want 1", count)
		}
	})
}

// slowRestores takes as long as the 14 syncs with which a real follower installs a snapshot.
type slowRestores struct {
	*words
	count atomic.Int32
}

func (s *slowRestores) Restore(r io.ReadCloser) error {
	s.count.Add(1)
	time.Sleep(14 * time.Second)
	return s.words.Restore(r)
}

// TestDisksSlowDownAndRecover starts an election before any server has measured its slow disk.
func TestDisksSlowDownAndRecover(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		m := newMachines(t, 5, 0)
		first := m.leader(nil, time.Minute).leads()
		time.Sleep(time.Second)
		first.stop()
		m.syncTime.Store(int64(450 * time.Millisecond))
		second := m.leader(first, time.Minute).leads()
		m.syncTime.Store(0)
		time.Sleep(5 * time.Second)
		m.silent.Store(&second.cfg.Advertise)
		m.leader(second, fastFailover)
	})
}

func TestPausesCauseOneElection(t *testing.T) {
	for _, servers := range []int{3, 5} {
		inVirtualTime(t, func(t *testing.T) {
			m := newMachines(t, servers, 0)
			before := m.leader(nil, time.Minute).leads().status.Load().Term
			for range 10 {
				m.silence(m.leader(nil, time.Second), 1900*time.Millisecond)
				time.Sleep(2 * time.Second)
			}
			leader := m.leader(nil, time.Second)
			if elections := leader.status.Load().Term - before; elections != 1 {
				t.Errorf("%d servers held %d elections, want 1", servers, elections)
			}
			leader.stop() // a closed port is no pause
			m.leader(leader, fastFailover+2*suspectInterval)
		})
	}
}

func TestIsolatedServers(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		m := newMachines(t, 3, 0)
		leader, followers := leaderOf(t, m.servers...)
		term := leader.leads().status.Load().Term
		m.silence(followers[0], 20*time.Second)
		if known := followers[0].status.Load().LeaderID; known != "" {
			t.Errorf("the isolated follower still reports the leader %q", known)
		}
		time.Sleep(time.Second)
		if got := followers[0].status.Load(); got.Term != term || got.LeaderID != leader.cfg.NodeID {
			t.Errorf("after the follower's return, %q leads in term %d; want no election", got.LeaderID, got.Term)
		}
		m.silence(leader, defaultLease+monitorInterval)
		if leader.status.Load().CurrentProgress().Problem == "" {
			t.Error("the isolated leader does not report that it is impaired")
		}
	})
}

// TestQuorumReturns restarts a server with a shorter log, so the survivor has to win.
func TestQuorumReturns(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		m := newMachines(t, 3, 0)
		leader, followers := leaderOf(t, m.servers...)
		leader.leads()
		followers[0].stop()
		leader.mustPut("missed")
		leader.stop()
		time.Sleep(time.Minute)
		followers[0].start()
		m.leader(leader, fastFailover)
	})
}

func TestLastServerStopsWithoutASuccessor(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		leader, followers := leaderOf(t, newMachines(t, 3, 0).servers...)
		leader.leads()
		for _, f := range followers {
			f.stop()
		}
		if done := leader.runStep(&messages.HandOver{}); done.Err != nil || done.Note != "no other voter is running" {
			t.Errorf("hand over: %+v", done)
		}
	})
}

func TestIdleTraffic(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		m := newMachines(t, 3, 0)
		leader, followers := leaderOf(t, m.servers...)
		leader.leads()
		time.Sleep(time.Second)
		m.requests.Store(0)
		m.probes.Store(0)
		for range 3000 {
			time.Sleep(20 * time.Millisecond)
			if gap := time.Since(followers[0].status.Load().LastContact()); gap > 400*time.Millisecond {
				t.Fatalf("no message for %v, which is too long for autopilot and for earlier releases", gap)
			}
		}
		if requests, probes := m.requests.Load(), m.probes.Load(); requests > 600 || probes > 60 {
			t.Errorf("%d Raft requests and %d probes in a minute, want at most 600 and 60", requests, probes)
		}
		leader.mustPut("news")
		time.Sleep(101 * time.Millisecond)
		if got := followers[0].words.get(); len(got) != 1 {
			t.Errorf("the follower has applied %q, want the commit index without delay", got)
		}
	})
}

// TestTransferAfterASplitVote makes both followers stand for election in the same term.
func TestTransferAfterASplitVote(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		m := newMachines(t, 3, 10*time.Millisecond)
		first, followers := leaderOf(t, m.servers...)
		first.leads()
		time.Sleep(10 * time.Second)
		first.startElections(t, followers...)
		winner := m.leader(first, time.Second).leads()
		loser := followers[1-slices.Index(followers, winner)]
		_, err := do(winner, &messages.TransferLeadership{ID: loser.cfg.NodeID})
		noError(t, err)
		if got := m.leader(winner, time.Second); got != loser {
			t.Errorf("%s leads, want %s", got.cfg.NodeID, loser.cfg.NodeID)
		}
	})
}

// TestLosersOfASplitVoteYield asks two candidates for pre-votes just before the library's timers, of one to two timeouts, can expire.
func TestLosersOfASplitVoteYield(t *testing.T) {
	const timeout, margin = 5 * time.Second, 10 * time.Millisecond
	inVirtualTime(t, func(t *testing.T) {
		m := newMachines(t, 3, time.Microsecond, func(c *Config) { c.RaftMultiplier = int(timeout.Seconds()) })
		first, losers := leaderOf(t, m.servers...)
		term := first.leads().status.Load().Term
		time.Sleep(time.Second)
		first.stop()
		first.startElections(t, losers...)
		time.Sleep(timeout - margin)

		transport := first.newTransport()
		defer func() { _ = transport.Close() }()
		header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(first.cfg.NodeID)}
		req := &raft.RequestPreVoteRequest{RPCHeader: header, Term: term + 2, LastLogTerm: term + 1}
		for _, s := range losers {
			noError(t, transport.RequestPreVote("", s.route(), req, &raft.RequestPreVoteResponse{}))
		}
		time.Sleep(timeout - margin)
		for _, s := range losers {
			if got := s.status.Load().Term; got != term+1 {
				t.Errorf("%s is in term %d, want %d while it waits for the other candidate", s.cfg.NodeID, got, term+1)
			}
		}
		m.leader(first, 3*timeout)
	})
}

// TestLoserOfASplitVoteLosesTheLeader stops the other servers while the library still keeps the loser a candidate.
func TestLoserOfASplitVoteLosesTheLeader(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		m := newMachines(t, 3, 10*time.Millisecond)
		first, followers := leaderOf(t, m.servers...)
		first.leads()
		time.Sleep(10 * time.Second)
		first.startElections(t, followers...)
		winner := m.leader(first, time.Second).leads()
		loser := followers[1-slices.Index(followers, winner)]
		await(t, "the loser knows the winner", func() bool { return loser.status.Load().LeaderID == winner.cfg.NodeID })
		first.stop()
		winner.stop()
		time.Sleep(time.Minute)
		if leader := loser.status.Load().LeaderID; leader != "" {
			t.Errorf("a minute after the other servers stopped, the leader is %s", leader)
		}
	})
}

// TestUnsavedTermLosesItsLeader stops the other servers while a follower's hung disk keeps it from saving their new term.
func TestUnsavedTermLosesItsLeader(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		m := newMachines(t, 3, 0)
		first, followers := leaderOf(t, m.servers...)
		first.leads()
		time.Sleep(10 * time.Second)
		hung := followers[1]
		m.hung.Store(&hung.cfg.NodeID)
		first.startElections(t, followers[0])
		second := m.leader(first, time.Second).leads()
		for range 60 {
			time.Sleep(time.Second)
			if leader := hung.status.Load().LeaderID; leader != second.cfg.NodeID {
				t.Fatalf("the leader is %q while %s runs", leader, second.cfg.NodeID)
			}
		}
		first.stop()
		second.stop()
		time.Sleep(time.Minute)
		if leader := hung.status.Load().LeaderID; leader != "" {
			t.Errorf("a minute after the other servers stopped, the leader is %s", leader)
		}
	})
}

// TestFailingElectionsAreReported blocks only Raft's messages, so that the servers still respond to probes.
func TestFailingElectionsAreReported(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		var cut outage
		sys := actortest.System(t)
		status := actortest.NewProbe(t, sys, "status")
		all := newCluster(t, func(c *Config) {
			cut.connect(c)
			if c.NodeID == "a" {
				c.Conditions.Supervisor = status.Address[messages.Supervisor](sys)
			}
		})
		expect := func(when string, want bool) {
			time.Sleep(10 * time.Second)
			if causes := actortest.Causes(status.LastConditions()); strings.Contains(causes, "elections-failing") != want {
				t.Errorf("%s, the status is %q", when, causes)
			}
		}
		expect("with a leader", false)
		cut.cuts.Store(new(func(_, _ string) bool { return true }))
		expect("without votes", true)
		all[1].stop()
		all[2].stop()
		expect("without a quorum", false)
	})
}
