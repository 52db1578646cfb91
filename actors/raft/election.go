package raft

import (
	"cmp"
	"time"

	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/actors/lib/rules/serverid"
	"github.com/actor-consul/consul/actors/lib/util/metric"
	"github.com/actor-consul/consul/messages"
)

// The library's timeouts cannot be shorter than its lease, which is fixed at the start and must outlast a stall. So a follower turns
// the library's timer off, and uses the monitor's (state_election.go). When that expires, it asks the voters for pre-votes. If a quorum
// grants them, it sends itself the message with which a leader starts its successor's election. The library does the rest.

// unwritableDelay is how long a server that cannot write its log leaves elections to the others.
const unwritableDelay = 10 * time.Second

// Messages about elections.
type (
	preVoteReceived struct {
		of    *monitoring
		voter string
		preVote
	}
	preVoteGiven struct {
		candidate string
		term      uint64
	}
	voteRequested struct {
		term uint64
		last logEnd // of the candidate
	}
)

// watchLeader advances the election timer.
func (a *raftActor) watchLeader(due time.Time) {
	e, n := &a.monitor.election, a.node
	s := electionSample{at: time.Now(), role: n.libraryRole(), contact: n.lastContact(), latency: a.monitor.worstLatency()}
	s.late, s.fenced = s.at.Sub(due), n.fence.Load().excludes(s.role.leaderID)
	// While this server saves a new leader's term, each heartbeat waits until it times out.
	savingTerm := s.role.term > n.raft.CurrentTerm() && s.at.Sub(s.contact) < 2*transportTimeout
	if s.role.leads() || savingTerm {
		s.contact = s.at
	}
	wasLost := e.absence.lost
	e.observe(s)
	if s.role.leaderID != "" && !e.absence.lost {
		a.monitor.campaign.foundLeader()
	}
	if e.absence.lost && !wasLost && s.role.follows() && votes(n.peers(), a.cfg.NodeID) {
		n.reportTimeout(s.role)
	}
}

// reportTimeout logs and counts a timeout as the library does, because operators have alerts for both.
func (n *node) reportTimeout(last role) {
	metric.RaftHeartbeatTimeout.Add(1)
	n.cfg.Library.Warn("heartbeat timeout reached, starting election",
		"last-leader-addr", raft.ServerAddress(last.leaderAddr), "last-leader-id", raft.ServerID(last.leaderID))
}

func (a *raftActor) wantsElection() bool {
	n := a.node
	return n.leaderLost() && n.raft.State() == raft.Follower && votes(n.peers(), a.cfg.NodeID) && !n.standing.Load() &&
		!n.catchingUp() && n.listed.Load() == nil &&
		(a.writeErr == nil || time.Since(n.lastContact()) >= unwritableDelay)
}

func (a *raftActor) maybeCampaign() {
	if !a.wantsElection() {
		return
	}
	ourTurn := a.monitor.election.takeTurn(a.candidateIsOutdated())
	if !ourTurn {
		return
	}
	m, n, term, now := a.monitor, a.node, a.node.raft.CurrentTerm(), time.Now()
	if a.cfg.PreVoteDisabled || a.wonPreVote(term) {
		n.standForElection(term)
		return
	}
	last := n.lastEntry()
	for _, voter := range n.otherVoters() {
		allowed := m.campaign.ask(voter.ID, now)
		if allowed {
			n.running.Go(func() { n.notify(&preVoteReceived{m, voter.ID, n.requestPreVote(voter, term, last, now)}) })
		}
	}
}

// requestPreVote blocks.
func (n *node) requestPreVote(voter messages.RaftServer, term uint64, last logEnd, now time.Time) preVote {
	req := &raft.RequestPreVoteRequest{RPCHeader: n.header(), Term: term + 1, LastLogTerm: last.term, LastLogIndex: last.index}
	var resp raft.RequestPreVoteResponse
	err := n.transport.RequestPreVote(raft.ServerID(voter.ID), raft.ServerAddress(voter.Address), req, &resp)
	return preVote{
		term: term, asked: now,
		granted: err == nil && (resp.Granted || resp.Term > req.Term), // only an election brings this server to the voter's later term
		veto:    err != nil && isRecoveredAt(serverid.Server{Cluster: n.clusterID(), ID: voter.ID}, err),
	}
}

func (a *raftActor) wonPreVote(term uint64) bool {
	m, after := a.monitor, a.node.lastContact()
	if m.outranked.After(after) {
		after = m.outranked
	}
	return m.campaign.won(a.cfg.NodeID, a.node.peers(), term, after, time.Now())
}

// voteRequested remembers the best candidate of the latest term.
func (m *monitoring) voteRequested(c voteRequested) {
	if cmp.Or(cmp.Compare(c.term, m.candidate.term), c.last.compare(m.candidate.last)) > 0 {
		m.candidate = c
	}
}

func (a *raftActor) candidateIsOutdated() bool {
	m := a.monitor
	return m.candidate.hasLost(m.election.last.role.term, m.preVoted, a.node.lastEntry(), a.quorumReports)
}

func (a *raftActor) preVoteReceived(msg *preVoteReceived) {
	msg.of.campaign.record(msg.voter, msg.preVote)
	if term := a.node.raft.CurrentTerm(); a.wantsElection() && a.wonPreVote(term) {
		a.node.standForElection(term)
	}
}

// preVoteGiven avoids a split vote. If two servers have asked each other, the one with the lower ID continues.
func (a *raftActor) preVoteGiven(msg *preVoteGiven) {
	a.monitor.election.yield(*msg, time.Now())
	a.monitor.preVoted = max(a.monitor.preVoted, msg.term)
	if msg.candidate < a.cfg.NodeID {
		a.monitor.outranked = time.Now()
	}
	a.publishProgress() // after a split vote, the library asks for pre-votes on its own timer
}

// standForElection makes the library start an election, unless it turns out to have voted or found a leader in the meantime.
func (n *node) standForElection(term uint64) {
	n.standing.Store(true)
	contact := n.lastContact()
	n.running.Go(func() {
		defer n.standing.Store(false)
		idle := n.transport.awaitMainLoop(n.header())
		if idle && n.raft.State() == raft.Follower && n.raft.CurrentTerm() == term && n.lastContact().Equal(contact) {
			n.transport.exchange(&raft.TimeoutNowRequest{RPCHeader: n.header()}, nil)
		}
	})
}

// leaderMessage is the arrival of a leader's message.
type leaderMessage struct {
	at   time.Time
	term uint64
}

// lastContact returns when a leader's message last arrived, or this server last started, voted or led.
func (n *node) lastContact() time.Time {
	heard, library := n.heard.Load().at, n.raft.LastContact()
	if library.After(heard) {
		return library
	}
	return heard
}

// leaderLost reports whether the election timer has expired, and no leader has sent anything since.
func (n *node) leaderLost() bool {
	return n.assessment.Load().lostAt.After(n.lastContact()) && n.raft.State() != raft.Leader
}

// leaderTimedOut is leaderLost for a voter. It does not wait for the next sample, which a hung actor never takes.
func (n *node) leaderTimedOut() bool {
	return n.leaderLost() || time.Since(n.lastContact()) >= n.assessment.Load().leaderTimeout && n.raft.State() != raft.Leader
}

// electionTimeout returns how long an election may take on this server's disk.
func (n *node) electionTimeout() time.Duration { return n.assessment.Load().electionTimeout }

// setLibraryTimers adapts the library's timeouts to this server's role. A leader derives its heartbeat interval from them.
func (n *node) setLibraryTimers() {
	n.reconfigure(func(c *raft.ReloadableConfig) {
		c.HeartbeatTimeout = timingFor(n.cfg.RaftMultiplier).lease
		if n.raft.State() == raft.Follower {
			c.HeartbeatTimeout = noTimeout
		}
		c.ElectionTimeout = max(c.HeartbeatTimeout, n.electionTimeout())
	})
}

func (n *node) lastEntry() logEnd {
	term, index := messages.LastEntry(n.raft.Stats())
	return logEnd{term: term, index: index}
}

// endCandidacy prepares the loser of a split vote for a leadership transfer. The library keeps it a candidate until its election times out,
// and would not start a new one. A vote request for the next term makes it a follower, and gets no vote because its log is empty.
func (e *electorate) endCandidacy(leader raft.RPCHeader) {
	n := e.node
	if term := n.raft.CurrentTerm(); n.raft.State() == raft.Candidate && n.heard.Load().term == term {
		e.exchange(&raft.RequestVoteRequest{RPCHeader: leader, Term: term + 1, LeadershipTransfer: true}, nil)
	}
}

// header returns the header of this server's requests.
func (n *node) header() raft.RPCHeader {
	return raft.RPCHeader{
		ProtocolVersion: raft.ProtocolVersionMax,
		ID:              []byte(n.cfg.NodeID),
		Addr:            n.transport.EncodePeer(raft.ServerID(n.cfg.NodeID), n.transport.LocalAddr()),
	}
}
