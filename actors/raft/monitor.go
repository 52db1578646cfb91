package raft

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/mailbox"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// A half-broken leader cannot be trusted to step down: with a hung disk, the library's main loop does not even run. So its followers
// replace it. Each of them probes the leader (state_monitor.go). A follower with a complaint also probes the other voters, and if a
// quorum opposes the leader, each of them fences it off (inbound.go). To Raft that is a partition, and an ordinary election follows.

const (
	// monitorInterval is the time between two samples, and suspectInterval replaces it while the leader shows a fault.
	monitorInterval = 500 * time.Millisecond
	suspectInterval = 125 * time.Millisecond
	// fenceElections is how many election timeouts a fence lasts if no other leader is elected.
	fenceElections = 8
	// fenceBackoff is the time between the end of a fence and the next one.
	fenceBackoff = 5 * time.Second
)

// monitoring is the actor's state for one node's monitor.
type monitoring struct {
	monitor
	servers poolAddresses
	probing map[string]bool   // by server ID
	opposes map[string]uint64 // by server ID: wire.RaftStats.Opposes, while this server has a complaint

	fenceEnd, nextFence time.Duration // on the monitor's clock
}

// Messages of the monitor.
type (
	sampleDue struct {
		of      *monitoring
		elapsed time.Duration
	}
	probeDone struct {
		of    *monitoring
		id    string
		term  uint64
		stats *wire.RaftStats // nil: the server did not respond
	}
)

func (a *raftActor) handleMonitor(msg any) {
	switch msg := msg.(type) {
	case *sampleDue:
		a.takeSample(msg)
	case *probeDone:
		a.probeDone(msg)
	default:
		mailbox.Unhandled(a.log, msg)
	}
}

func (a *raftActor) startMonitor() {
	a.monitor = &monitoring{
		monitor: newMonitor(timingFor(a.cfg.RaftMultiplier)), servers: poolAddresses{n: a.node},
		probing: map[string]bool{}, opposes: map[string]uint64{},
	}
	a.scheduleSample(monitorInterval)
}

// scheduleSample adds jitter, because followers that start their elections together split the vote.
func (a *raftActor) scheduleSample(interval time.Duration) {
	interval += rand.N(interval / 5)
	a.monitorTimer = a.sendAfter(interval, &sampleDue{a.monitor, interval})
}

func (a *raftActor) takeSample(msg *sampleDue) {
	m, n := a.monitor, a.node
	if msg.of != m {
		return
	}
	latency, _ := n.journal.latency.current()
	m.observe(sample{
		elapsed: msg.elapsed, role: a.role,
		stored: n.raft.LastIndex(), applied: n.applied(), receiving: n.stream.activity.take(),
		diskLatency: latency, diskPeak: n.journal.latency.takePeak(), diskFails: a.writeErr != nil || n.probeFailed.Load(),
		leaderFailed: a.role.follows() && failedInPool(m.servers.servers(), a.role.leaderID),
	})
	if m.suspicious() || latency >= slowDisk || a.archives.restoring {
		n.probeDisk()
	}
	if a.role.follows() {
		a.probe(a.role.leaderID, a.role.leaderAddr)
	}
	if a.role.follows() && latency >= slowDisk {
		n.failPending() // from an earlier term; the library would not do that until the disk responds
	}
	a.maintainFence()
	a.publishProgress()
	a.reportConditions()
	if a.complaint() == "" {
		clear(m.opposes)
	} else {
		a.probeVoters()
	}
	if m.suspicious() {
		a.scheduleSample(suspectInterval)
	} else {
		a.scheduleSample(monitorInterval)
	}
}

// complaint returns why this server is ready to fence off its leader, or "".
func (a *raftActor) complaint() string {
	if m := a.monitor; m.now >= m.nextFence && m.last.role == a.role {
		return m.complaint()
	}
	return ""
}

func (a *raftActor) probeVoters() {
	for _, p := range a.node.peers() {
		if p.Voter && p.ID != a.cfg.NodeID {
			a.probe(p.ID, p.Address)
		}
	}
}

// probe requests a server's stats, unless a request is in flight.
func (a *raftActor) probe(id, address string) {
	m, n, term := a.monitor, a.node, a.role.term
	if m.probing[id] || n.cfg.Probe == nil {
		return
	}
	m.probing[id] = true
	n.running.Go(func() {
		ctx, cancel := context.WithTimeout(n.stream.ctx, stallTimeout)
		defer cancel()
		stats, err := n.cfg.Probe(ctx, address)
		if err != nil {
			n.log.Debug("a server did not respond to a probe", zap.String("address", address), zap.Error(err))
		}
		n.notify(&probeDone{m, id, term, stats})
	})
}

func (a *raftActor) probeDone(msg *probeDone) {
	m := msg.of
	delete(m.probing, msg.id)
	switch {
	case m != a.monitor || msg.term != a.role.term:
	case msg.id == a.role.leaderID:
		m.probed(msg.stats)
	case msg.stats == nil:
		delete(m.opposes, msg.id)
	default:
		m.opposes[msg.id] = msg.stats.Opposes
		a.maybeFence()
	}
}

// maybeFence fences the leader off if a quorum opposes it. A server that has failed in the LAN pool would be no better as a leader.
func (a *raftActor) maybeFence() {
	m, reason := a.monitor, a.complaint()
	opposes := func(id string) bool {
		return id == a.cfg.NodeID || m.opposes[id] == a.role.term && !failedInPool(m.servers.servers(), id)
	}
	if reason == "" || !canReplace(a.node.peers(), opposes) {
		return
	}
	a.log.Warn("electing another leader: "+reason, zap.String("leader", a.role.leaderAddr))
	a.node.fence.Store(&fence{leader: a.role.leaderID, term: a.role.term, reason: reason})
	m.fenceEnd = m.now + fenceElections*timingFor(a.cfg.RaftMultiplier).election
	m.nextFence = m.fenceEnd + fenceBackoff
}

// maintainFence removes the fence when it has served its purpose or has expired.
func (a *raftActor) maintainFence() {
	switch f := a.node.fence.Load(); {
	case f == nil:
	case a.monitor.now >= a.monitor.fenceEnd, a.role.leaderID != "" && a.role.leaderID != f.leader, a.writeErr != nil:
		a.node.fence.Store(nil)
	case a.role.follows():
		a.node.checkHeartbeatNow()
	}
}

// publishProgress publishes the monitor's assessment, and logs when it changes. logNoLeader explains a missing leader.
func (a *raftActor) publishProgress() {
	before, p := a.node.assessment.Load(), a.monitor.assess()
	p.Restoring = a.archives.restoring
	if f := a.node.fence.Load(); f != nil {
		p.Opposes = f.term
	} else if a.complaint() != "" {
		p.Opposes = a.role.term
	}
	a.node.assessment.Store(&p)
	switch {
	case p.Problem == before.Problem, p.Problem == noLeaderProblem:
	case p.Problem != "":
		a.log.Warn("this server is impaired: "+p.Problem, zap.Duration("disk_latency", a.monitor.last.diskLatency.Round(time.Millisecond)), zap.String("leader", a.role.leaderAddr))
	case before.Problem != noLeaderProblem:
		a.log.Info("this server is no longer impaired")
	}
}

func (a *raftActor) reportConditions() {
	if all := a.monitor.conditions(a.writeErr); !slices.Equal(all, a.conditions) {
		a.conditions = all
		a.cfg.Conditions.Set("monitor", all...)
	}
}

// progress returns the monitor's latest assessment updated with the current role and disk latency. Any goroutine may call it.
func (n *node) progress(r role) messages.RaftProgress {
	p := n.assessment.Load().RaftProgress
	if p.Problem == noLeaderProblem && r.leaderID != "" {
		p.Problem = ""
	}
	if p.Problem == "" && r.follows() && n.replaying() { // heartbeats resume before replication, which backs off for up to 10 s
		p.Problem = "it is still catching up after a restart"
	}
	p.DiskLatency, _ = n.journal.latency.current()
	return p
}
