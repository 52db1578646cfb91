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

	unreportedPeers []string // the addresses in its peer set, if it has one but reports index 0
}

func (e logEnd) compare(o logEnd) int {
	return cmp.Or(cmp.Compare(e.term, o.term), cmp.Compare(e.index, o.index))
}

// recoveryServers returns the servers that a recovery has to consider: those of the
// peer set. If this server has left the peer set, and the servers in it have been lost
// since, the live servers outside of the peer set count as well. This server is one of
// them, and another one may have left later and have a newer log.
func recoveryServers(self string, peers []messages.RaftServer, pool *messages.PoolView) []messages.RaftServer {
	all := slices.Clone(peers)
	if len(peers) == 0 || pool == nil || hasPeer(peers, self) {
		return all
	}
	for _, m := range pool.Members {
		if s, err := serverOf(m); isServer(m) && m.Status == messages.MemberAlive && err == nil && !hasPeer(all, s.ID) {
			s.Voter = false
			all = append(all, s)
		}
	}
	return all
}

func hasPeer(peers []messages.RaftServer, id string) bool {
	return slices.ContainsFunc(peers, func(p messages.RaftServer) bool { return p.ID == id })
}

// planRecovery plans how this server can continue without the lost servers. peers is
// the peer set, leader the ID of the leader or "", and logEnds what each server has
// answered.
func planRecovery(self string, peers []messages.RaftServer, leader string, pool *messages.PoolView, logEnds map[string]logEnd) messages.RecoveryPlan {
	var plan messages.RecoveryPlan
	for _, p := range recoveryServers(self, peers, pool) {
		end, asked := logEnds[p.ID]
		if !asked {
			end.err = fmt.Errorf("the server was not queried")
		}
		s := messages.RecoveryServer{
			ID: p.ID, Address: p.Address, Voter: p.Voter, Self: p.ID == self, Status: messages.MemberNone,
			LastTerm: end.term, LastIndex: end.index, Keep: end.err == nil && (p.ID == self || hasPeer(peers, p.ID)),
		}
		if end.err != nil {
			s.Problem = end.err.Error()
		}
		if pool != nil {
			for _, m := range pool.Members {
				if isServer(m) && m.Tags["id"] == p.ID && s.Status != messages.MemberAlive {
					s.Node, s.Status = m.Name, m.Status
				}
			}
		}
		if p.Voter {
			plan.Voters++
			if mayVote(s) && !end.partial {
				plan.Present++
			}
		}
		plan.Servers = append(plan.Servers, s)
	}
	plan.Quorum = plan.Voters/2 + 1
	slices.SortFunc(plan.Servers, func(a, b messages.RecoveryServer) int {
		return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(a.ID, b.ID))
	})
	plan.Objection = recoveryObjection(plan, self, leader, logEnds)
	return plan
}

// mayVote reports whether a server could take part in an election. One that is silent may, as long as gossip lists it as alive.
func mayVote(s messages.RecoveryServer) bool {
	if s.Problem != "" {
		return s.Status == messages.MemberAlive
	}
	return s.LastIndex > 0
}

// recoveryObjection returns why the plan must not be executed, for the operator; "" if
// it can be.
func recoveryObjection(plan messages.RecoveryPlan, self, leader string, logEnds map[string]logEnd) string {
	if leader != "" {
		return fmt.Sprintf("%s is the leader, so no recovery is needed; remove a lost server with consul operator raft remove-peer", describeServer(plan, leader))
	}
	if plan.Voters == 0 {
		return "this server has no peer set yet: it is waiting to be added to one, or for bootstrap_expect"
	}
	if !slices.ContainsFunc(plan.Servers, func(s messages.RecoveryServer) bool { return s.Self }) {
		return "this server is not in its own peer set; run the command on one that is"
	}
	if plan.Present >= plan.Quorum {
		return fmt.Sprintf("%d of %d voters are alive (%s), which is a quorum; wait for them to elect a leader, and check that they can reach each other on port 8300",
			plan.Present, plan.Voters, strings.Join(aliveVoters(plan), ", ")) + gossipLagHint(plan)
	}
	for _, s := range plan.Servers {
		if len(logEnds[s.ID].unreportedPeers) > 0 {
			return describeServer(plan, s.ID) + " may have a newer log, but its release does not report it; upgrade it, or stop it to discard its data"
		}
		if s.Problem == "" && logEnds[s.ID].compare(logEnds[self]) > 0 {
			return fmt.Sprintf("%s has a newer log (term %d, index %d) than this server (term %d, index %d); run it there",
				describeServer(plan, s.ID), s.LastTerm, s.LastIndex, logEnds[self].term, logEnds[self].index)
		}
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
		if s.ID == id {
			return fmt.Sprintf("server %q (ID %s, %s)", s.Node, s.ID, s.Address)
		}
	}
	return fmt.Sprintf("server %s", id)
}

// aliveVoters returns the names of the voters that are alive.
func aliveVoters(plan messages.RecoveryPlan) (all []string) {
	for _, s := range plan.Servers {
		if s.Voter && mayVote(s) {
			all = append(all, cmp.Or(s.Node, s.ID))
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
