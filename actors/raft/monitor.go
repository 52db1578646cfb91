package raft

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/actors/lib/util/platform"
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
	fenceElections = 6
	// fenceBackoff is the time between the end of a fence and the next one.
	fenceBackoff = 5 * time.Second
	// joinBackoff is the time between two attempts of maybeJoinLeader.
	joinBackoff = 10 * time.Second

	// snapshotWrites covers the syncs before a follower confirms a snapshot. If its disk is as slow as the leader's, a fixed timeout
	// would make the leader send the snapshot again and again.
	snapshotWrites   = 20
	maxResponseDelay = 2 * time.Minute
)

// monitoring is the actor's state for one node's monitor.
type monitoring struct {
	monitor
	election  electionTimer
	campaign  campaign
	file      peersFileWait
	outranked time.Time // see preVoteGiven
	preVoted  uint64    // the latest term for which this server has granted a pre-vote
	candidate voteRequested

	probing map[string]bool            // by server ID
	voters  map[string]*wire.RaftStats // by ID: the voters that respond, while this server has a complaint or no leader

	comparing  bool   // a reachCompared will arrive
	outreached uint64 // the term whose leader reached fewer members than this server in the last comparison

	fenceStart, fenceEnd, nextFence, nextJoin time.Duration // on the monitor's clock
}

// Messages of the monitor.
type (
	sampleDue struct {
		elapsed time.Duration
		at      time.Time
	}
	probeDone struct {
		of    *monitoring
		id    string
		term  uint64
		stats *wire.RaftStats // nil: the server did not respond
		err   error
	}
	reachCompared struct {
		of         *monitoring
		outreached uint64
	}
)

func (a *raftActor) handleMonitor(msg any) {
	switch msg := msg.(type) {
	case *sampleDue:
		a.takeSample(msg)
	case *probeDone:
		a.probeDone(msg)
	case *preVoteReceived:
		a.preVoteReceived(msg)
	case *preVoteGiven:
		a.preVoteGiven(msg)
	case *voteRequested:
		a.monitor.voteRequested(*msg)
	case *listedPolled:
		a.listedPolled(msg)
	case *clusterChosen:
		a.clusterChosen(msg)
	case *clusterLearned:
		a.clusterLearned()
	case *reachCompared:
		msg.of.comparing, msg.of.outreached = false, msg.outreached
	default:
		mailbox.Unhandled(a.log, msg)
	}
}

func (a *raftActor) startMonitor() {
	t := timingFor(a.cfg.RaftMultiplier)
	a.monitor = &monitoring{
		monitor: newMonitor(t), election: electionTimer{timing: t}, campaign: campaign{ballots: map[string]ballot{}},
		probing: map[string]bool{}, voters: map[string]*wire.RaftStats{},
	}
	a.publishProgress()
	a.scheduleSample(monitorInterval)
}

// scheduleSample adds jitter, because followers that start their elections together split the vote.
func (a *raftActor) scheduleSample(interval time.Duration) {
	interval += rand.N(interval/5 + 1)
	a.setTimer(monitorTimer, interval, &sampleDue{interval, time.Now().Add(interval)})
}

func (a *raftActor) takeSample(msg *sampleDue) {
	m, n := a.monitor, a.node
	a.watchLeader(msg.at)
	latency, _ := n.journal.latency.current()
	leaderFailed := a.role.follows() && failedInPool(n.addresses.servers(), a.role.leaderID)
	m.observe(sample{
		elapsed: msg.elapsed, role: a.role,
		stored: n.raft.LastIndex(), applied: n.applied(), receiving: n.stream.activity.take(),
		diskLatency: latency, diskPeak: n.journal.latency.takePeak(), diskFails: a.writeErr != nil || n.probeFailed.Load(),
		leaderFailed:  leaderFailed && m.outreached == a.role.term,
		leaderOverdue: m.election.absence.overdue, quorumSilent: a.role.leads() && n.quorumSilent(a.role.term),
	})
	if leaderFailed {
		a.compareReach()
	}
	a.chooseCluster()
	a.advancePeersFile()
	if m.suspicious() || latency >= slowDisk || a.archives.restoring {
		n.probeDisk()
	}
	if m.leader.probeDue {
		a.probe(a.role.leaderID, a.role.leaderAddr)
	}
	if a.role.follows() && latency >= slowDisk {
		n.failPending() // from an earlier term; the library would not do that until the disk responds
	}
	a.maintainFence()
	a.publishProgress()
	a.reportConditions()
	a.maybeCampaign()
	if a.complaint() == "" && a.role.leaderID != "" {
		clear(m.voters)
	} else {
		a.probeVoters()
	}
	next := m.election.nextSample()
	if m.suspicious() {
		next = min(next, suspectInterval)
	}
	a.scheduleSample(next)
}

// complaint returns why this server is ready to fence off its leader, or "".
func (a *raftActor) complaint() string {
	if m := a.monitor; m.now >= m.nextFence && m.last.role == a.role {
		return m.complaint()
	}
	return ""
}

func (a *raftActor) probeVoters() {
	for _, p := range a.node.otherVoters() {
		a.probe(p.ID, p.Address)
	}
}

// probe requests a server's stats, unless a request is in flight.
func (a *raftActor) probe(id, address string) {
	m, n, term := a.monitor, a.node, a.role.term
	if m.probing[id] {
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
		n.notify(&probeDone{m, id, term, stats, err})
	})
}

func (a *raftActor) probeDone(msg *probeDone) {
	m := msg.of
	delete(m.probing, msg.id)
	if errors.Is(msg.err, platform.ErrConnRefused) || msg.stats != nil && msg.stats.LastContact != "0" {
		m.election.doesNotLead(msg.id)
	}
	switch {
	case m != a.monitor || msg.term != a.role.term:
	case msg.id == a.role.leaderID:
		m.probed(msg.stats)
	case !hasWholeLog(msg.stats) || msg.stats.Self != nil && msg.stats.Self.ID != msg.id:
		delete(m.voters, msg.id)
	default:
		m.voters[msg.id] = msg.stats
		a.maybeFence()
		a.maybeJoinLeader(msg.id, msg.stats)
	}
}

// maybeJoinLeader makes gossip sync with a leader that it lists as failed, if that leader does not contact this server. The leader has
// probably removed this server during a partition, and gossip would take up to 30 s to reconnect.
func (a *raftActor) maybeJoinLeader(id string, stats *wire.RaftStats) {
	m := a.monitor
	if a.role.leaderID != "" || stats.LastContact != "0" || m.now < m.nextJoin {
		return
	}
	for _, leader := range a.node.membersWithID(id, messages.MemberFailed) {
		m.nextJoin = m.now + joinBackoff
		a.node.join(leader)
	}
}

// reachSample is how many members a follower and its leader ping to compare their gossip.
const reachSample = 32

// compareReach finds out which side is cut off when the leader has failed in this server's LAN pool. Both ping the same members. The
// margin of two keeps leadership from moving between similar sides.
func (a *raftActor) compareReach() {
	m, n, leader, pool := a.monitor, a.node, a.role, a.cfg.Pool.Load()
	if m.comparing || n.cfg.AliveMembers == nil {
		return
	}
	m.comparing = true
	n.running.Go(func() {
		var names []string
		for _, i := range rand.Perm(len(pool.Members))[:min(len(pool.Members), reachSample)] {
			names = append(names, pool.Members[i].Name)
		}
		ctx, cancel := context.WithTimeout(n.stream.ctx, pollTimeout)
		defer cancel()
		result := &reachCompared{of: m}
		theirs, err := n.cfg.AliveMembers(ctx, leader.leaderAddr, names)
		if err == nil && theirs.Pinged && len(pool.Reach(names)) > 2*len(theirs.Reached) {
			result.outreached = leader.term
		}
		n.notify(result)
	})
}

// quorumReports reports whether this server and the voters with matching stats are a quorum.
func (a *raftActor) quorumReports(matches func(*wire.RaftStats) bool) bool {
	return messages.QuorumOf(a.node.peers(), func(p messages.RaftServer) bool {
		stats := a.monitor.voters[p.ID]
		return p.ID == a.cfg.NodeID || stats != nil && matches(stats)
	}).Holds()
}

// quorumSilent reports whether the leader of a term will lose its lease, unless more followers respond.
func (n *node) quorumSilent(term uint64) bool {
	return !messages.QuorumOf(n.peers(), func(p messages.RaftServer) bool {
		silence, _ := n.transport.contacts.silence(p.ID, term)
		return silence == 0
	}).Holds()
}

// deposed handles the loss of leadership without a transfer.
func (a *raftActor) deposed(steppedDown bool) {
	if votes(a.node.peers(), a.cfg.NodeID) && !a.node.leaving.Load() && a.writeErr == nil {
		a.monitor.election.falseAlarm(time.Now(), true)
	}
	if steppedDown {
		a.monitor.lostQuorum()
	}
	a.publishProgress()
}

// maybeFence fences the leader off if a quorum opposes it.
func (a *raftActor) maybeFence() {
	m, reason := a.monitor, a.complaint()
	if reason == "" || !a.quorumReports(func(s *wire.RaftStats) bool { return s.Opposes == a.role.term }) {
		return
	}
	a.log.Warn("electing another leader: "+reason, zap.String("leader", a.role.leaderAddr), logfield.Reason(reason))
	a.node.fence.Store(&fence{leader: a.role.leaderID, term: a.role.term, reason: reason})
	m.fenceStart, m.fenceEnd = m.now, m.now+fenceElections*m.election.electionTimeout()
	m.nextFence = m.fenceEnd + fenceBackoff
}

// maintainFence removes the fence when it has served its purpose or has expired. The extra time for slow disks applies only while an
// election is possible.
func (a *raftActor) maintainFence() {
	m := a.monitor
	switch f := a.node.fence.Load(); {
	case f == nil:
	case m.now >= m.fenceEnd, a.role.leaderID != "" && a.role.leaderID != f.leader, a.writeErr != nil:
		a.node.fence.Store(nil)
	case m.now >= m.fenceStart+fenceElections*m.election.silence && !a.quorumMayOppose(f):
		a.node.fence.Store(nil)
		m.nextFence = m.now + fenceBackoff
	}
}

// quorumMayOppose reports whether a quorum remains without the fenced leader and the voters that say that they do not oppose it.
func (a *raftActor) quorumMayOppose(f *fence) bool {
	return messages.QuorumOf(a.node.peers(), func(p messages.RaftServer) bool {
		stats := a.monitor.voters[p.ID]
		return p.ID != f.leader && (stats == nil || stats.Opposes == f.term)
	}).Holds()
}

// publishProgress publishes the monitor's assessment, and logs when it changes. logNoLeader explains a missing leader.
func (a *raftActor) publishProgress() {
	before, p := a.node.assessment.Load(), a.monitor.assess()
	p.Restoring, p.expires = a.archives.restoring, time.Now().Add(monitorInterval+a.monitor.timeout)
	if f := a.node.fence.Load(); f != nil {
		p.Opposes = f.term
	} else if a.complaint() != "" {
		p.Opposes = a.role.term
	}
	e := &a.monitor.election
	p.leaderTimeout, p.electionTimeout, p.responding = e.leaderTimeout(), e.electionTimeout(), slices.Collect(maps.Keys(a.monitor.voters))
	p.obstacle = a.electionObstacle()
	if e.absence.lost {
		p.lostAt = e.last.at
	}
	if e.yielding() {
		p.yieldedTerm = a.monitor.preVoted
	}
	a.node.assessment.Store(&p)
	a.node.stream.diskTime.Store(int64(min(snapshotWrites*e.last.latency, maxResponseDelay)))
	a.node.checkRole()
	switch {
	case p.Problem == before.Problem, p.Problem == noLeaderProblem:
	case p.Problem != "":
		a.log.Warn("this server is impaired: "+p.Problem, zap.Duration("disk_latency", a.monitor.last.diskLatency.Round(time.Millisecond)), zap.String("leader", a.role.leaderAddr),
			logfield.Reason(p.Problem))
	case before.Problem != noLeaderProblem:
		a.log.Info("this server is no longer impaired")
	}
}

func (a *raftActor) reportConditions() {
	failing := a.role.leaderID == "" && a.writeErr == nil && a.electionObstacle() == "" && votes(a.node.peers(), a.cfg.NodeID) &&
		a.quorumReports(func(s *wire.RaftStats) bool { return s.Problem != "" && s.Unwritable == "" })
	all := slices.Concat(a.monitor.conditions(a.writeErr), a.monitor.election.conditions(failing), a.node.foreign.Load().conditions())
	if !slices.Equal(all, a.conditions) {
		a.conditions = all
		a.cfg.Conditions.Set("monitor", all...)
	}
}

// progress returns the monitor's latest assessment updated with the current role and disk latency. Any goroutine may call it.
func (n *node) progress(r role) messages.RaftProgress {
	own := n.assessment.Load()
	p := own.RaftProgress
	p.Leaving, p.Hung = n.leaving.Load(), own.hung(time.Now())
	if stop := n.cfg.Stopping; stop != nil && stop.Load() != nil {
		p.Stopping, p.KeepsVote = true, stop.Load().Begin.Stay
	}
	p.CatchingUp, p.PeersFile, p.ChoosingID = n.catchingUp(), n.listed.Load() != nil, n.choosingID.Load()
	if p.Hung {
		p.Problem = "its raft actor is hung"
	}
	if p.Problem == noLeaderProblem && r.leaderID != "" {
		p.Problem = ""
	}
	if p.Problem == "" && r.follows() && n.replaying() { // heartbeats resume before replication
		p.Problem = "it is still catching up after its start"
	}
	p.DiskLatency, _ = n.journal.latency.current()
	return p
}
