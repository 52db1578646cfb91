package raft

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/actor-consul/consul/messages"
)

// logEnd is the position of the last log entry of a server, or the reason why it is
// unknown.
type logEnd struct {
	term, index uint64
	err         error
	partial     bool // the server is catching up after a start with an empty log
	hasFile     bool // it is waiting to apply peers.json
	leads       bool

	voters          []messages.RaftServer // of its peer set; nil if it does not report them
	unreportedPeers []string              // the addresses in its peer set, if it has one but reports index 0
}

func (e logEnd) compare(o logEnd) int {
	return cmp.Or(cmp.Compare(e.term, o.term), cmp.Compare(e.index, o.index))
}

// supersedes reports whether this log is newer than another, and has different voters. Its server then neither votes for the other
// server nor obeys that server's peer set.
func (e logEnd) supersedes(o logEnd) bool {
	sameID := func(a, b messages.RaftServer) bool { return a.ID == b.ID }
	return e.compare(o) > 0 && e.voters != nil && !slices.EqualFunc(e.voters, o.voters, sameID)
}

// survey is what a server knows when it decides about a recovery, for the command and for peers.json.
type survey struct {
	self    string
	leader  string // the ID of the leader that this server knows, or ""
	peers   []messages.RaftServer
	listed  peerList // nil for the command
	pool    *messages.PoolView
	logEnds map[string]logEnd // by ID
}

// servers returns every server that may have the cluster's latest log. This server's peer set may be outdated, so the cluster's other live
// servers also count. If this server has left the peer set, it is one of them, and another may have left later.
func (s survey) servers() []messages.RaftServer {
	all := s.listed.with(s.peers)
	if len(s.peers) == 0 || s.pool == nil {
		return all
	}
	for _, m := range s.pool.Members {
		server, err := serverOf(m)
		ours := !hasPeer(s.peers, s.self) || s.pool.Cluster != "" && m.Tags[messages.ClusterTag] == s.pool.Cluster
		if ours && isServer(m) && m.Status == messages.MemberAlive && err == nil && !hasPeer(all, server.ID) {
			server.Voter = false
			all = append(all, server)
		}
	}
	return all
}

func hasPeer(peers []messages.RaftServer, id string) bool {
	return slices.ContainsFunc(peers, func(p messages.RaftServer) bool { return p.ID == id })
}

// anyLeader returns the leader that this server knows, or a server that reports that it leads, or the zero value.
func (s survey) anyLeader() messages.RaftServer {
	for _, p := range s.servers() {
		if p.ID == s.leader || s.logEnds[p.ID].leads {
			return p
		}
	}
	return messages.RaftServer{ID: s.leader}
}

// draft returns a plan without an objection. It keeps the listed servers, or for the command the peers that respond.
func (s survey) draft() messages.RecoveryPlan {
	var plan messages.RecoveryPlan
	for _, p := range s.servers() {
		server := s.describe(p)
		server.Keep = hasPeer(s.listed, p.ID) || s.listed == nil && server.Problem == "" && (server.Self || hasPeer(s.peers, p.ID))
		if votes(s.peers, p.ID) {
			plan.Voters++
		}
		if s.isPresent(server) {
			plan.Present++
		}
		plan.Servers = append(plan.Servers, server)
	}
	plan.Quorum = plan.Voters/2 + 1
	slices.SortFunc(plan.Servers, func(a, b messages.RecoveryServer) int {
		return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(a.ID, b.ID))
	})
	return plan
}

func (s survey) describe(p messages.RaftServer) messages.RecoveryServer {
	end, asked := s.logEnds[p.ID]
	server := messages.RecoveryServer{
		ID: p.ID, Address: p.Address, Voter: p.Voter, Self: p.ID == s.self, Status: messages.MemberNone, LastTerm: end.term, LastIndex: end.index,
	}
	if !asked {
		server.Problem = "the server was not queried"
	} else if end.err != nil {
		server.Problem = end.err.Error()
	}
	if s.pool != nil {
		for _, m := range s.pool.Members {
			if isServer(m) && m.Tags["id"] == p.ID && server.Status != messages.MemberAlive {
				server.Node, server.Status = m.Name, m.Status
			}
		}
	}
	return server
}

// isPresent reports whether a server counts towards the old peer set's quorum.
func (s survey) isPresent(server messages.RecoveryServer) bool {
	end := s.logEnds[server.ID]
	return votes(s.peers, server.ID) && mayVote(server) && !end.partial && !end.supersedes(s.logEnds[s.self]) && !s.waitsForFile(server.ID)
}

// mayVote reports whether a server could take part in an election. One that is silent may, as long as gossip lists it as alive.
func mayVote(s messages.RecoveryServer) bool {
	if s.Problem != "" {
		return s.Status == messages.MemberAlive
	}
	return s.LastIndex > 0
}

// commandPlan plans `consul operator raft recover`.
func (s survey) commandPlan() messages.RecoveryPlan {
	plan := s.draft()
	plan.Objection = s.objection(plan)
	return plan
}

// objection returns why a recovery on this server could discard acknowledged writes, or "". Every recovery must pass it.
func (s survey) objection(plan messages.RecoveryPlan) string {
	switch leader := s.anyLeader().ID; {
	case leader != "" && s.listed != nil:
		return s.anyLeader().Address + " is the leader; this server discards the file if it joins that gossip pool. " +
			"To recover a copy of a disk, do not join it, and block its connections to the original servers"
	case leader != "":
		return describeServer(plan, leader) + " is the leader, so no recovery is needed; remove a lost server with consul operator raft remove-peer"
	case plan.Voters == 0:
		return "this server has no peer set yet: it is waiting to be added to one, or for bootstrap_expect"
	case !hasPeer(s.servers(), s.self):
		return "this server is not in its own peer set; run the command on one that is"
	case plan.Present >= plan.Quorum:
		return fmt.Sprintf("%d of %d voters are alive (%s), which is a quorum; wait for them to elect a leader, and check that they can reach each other on port 8300",
			plan.Present, plan.Voters, strings.Join(s.presentVoters(plan), ", ")) + gossipLagHint(plan)
	}
	for _, server := range plan.Servers {
		if slices.ContainsFunc(s.logEnds[server.ID].unreportedPeers, s.listed.lacks) { // if it has applied the file, it can win an election
			return describeServer(plan, server.ID) + " may have a newer log, but its release does not report it; " +
				cmp.Or(s.fileRemedy(server.ID), "upgrade it, or stop it to discard its data")
		}
	}
	latest := slices.MaxFunc(plan.Servers, func(a, b messages.RecoveryServer) int { return s.logEnds[a.ID].compare(s.logEnds[b.ID]) })
	if own := s.logEnds[s.self]; s.logEnds[latest.ID].compare(own) > 0 {
		return fmt.Sprintf("%s has a newer log (term %d, index %d) than this server (term %d, index %d); %s",
			describeServer(plan, latest.ID), latest.LastTerm, latest.LastIndex, own.term, own.index, cmp.Or(s.fileRemedy(latest.ID), "run it there"))
	}
	return ""
}

// gossipLagHint names the voters that count as alive only because gossip says so. It returns "" if there are none.
func gossipLagHint(plan messages.RecoveryPlan) string {
	var silent []string
	for _, s := range plan.Servers {
		if s.Voter && s.Problem != "" && mayVote(s) {
			silent = append(silent, cmp.Or(s.Node, s.ID))
		}
	}
	if len(silent) == 0 {
		return ""
	}
	return fmt.Sprintf(". No response from %s: gossip may not have detected a recent failure yet, so retry when consul members shows the status failed",
		strings.Join(silent, ", "))
}

func describeServer(plan messages.RecoveryPlan, id string) string {
	for _, s := range plan.Servers {
		switch {
		case s.ID != id:
		case s.Node == "":
			return fmt.Sprintf("server %s (%s)", s.ID, s.Address)
		default:
			return fmt.Sprintf("server %q (ID %s, %s)", s.Node, s.ID, s.Address)
		}
	}
	return fmt.Sprintf("server %s", id)
}

// presentVoters returns the names of the voters that count towards the quorum.
func (s survey) presentVoters(plan messages.RecoveryPlan) (all []string) {
	for _, server := range plan.Servers {
		if s.isPresent(server) {
			all = append(all, cmp.Or(server.Node, server.ID))
		}
	}
	return all
}

// newPeers returns the peer set that results from a plan. The server that executes the
// plan always gets a vote, and one with an empty log has none until it has caught up.
func newPeers(plan messages.RecoveryPlan) (all []messages.RaftServer) {
	for _, s := range plan.Servers {
		if s.Keep {
			all = append(all, messages.RaftServer{ID: s.ID, Address: s.Address, Voter: s.Voter && mayVote(s) || s.Self})
		}
	}
	return all
}
