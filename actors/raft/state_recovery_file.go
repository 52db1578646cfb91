package raft

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/actor-consul/consul/actors/lib/util/platform"
	"github.com/actor-consul/consul/messages"
)

// listedGrace is how long a recovery waits for a listed server without a known log. Operators start servers one by one. Also, Consul and
// releases up to 0.6.0 report an empty log after they have applied the file, and show a later one only by winning an election.
const listedGrace = 20 * time.Second

// provenLeases is how many leases a leader must outlast to prove that it has a quorum. One that has lost it steps down after the first,
// and its followers notice that within the second.
const provenLeases = 3

// peerList is the content of peers.json.
type peerList []messages.RaftServer

// with returns the listed servers, and the other servers of a peer set.
func (l peerList) with(peers []messages.RaftServer) []messages.RaftServer {
	return slices.Concat(l, slices.DeleteFunc(slices.Clone(peers), func(p messages.RaftServer) bool { return hasPeer(l, p.ID) }))
}

func (l peerList) lacks(address string) bool {
	return !slices.ContainsFunc(l, func(p messages.RaftServer) bool { return p.Address == address })
}

// peersFileWait is the state of a server that cannot apply peers.json yet.
type peersFileWait struct {
	polling    bool
	objection  string
	responding int
	changed    time.Time // responding
	ledSince   time.Time
}

// ledFor returns for how long there has been a leader.
func (w *peersFileWait) ledFor(hasLeader bool, now time.Time) time.Duration {
	if !hasLeader || w.ledSince.IsZero() {
		w.ledSince = now
	}
	return now.Sub(w.ledSince)
}

// observe returns for how long no server has started or stopped responding.
func (w *peersFileWait) observe(logEnds map[string]logEnd, now time.Time) time.Duration {
	responding := 0
	for _, end := range logEnds {
		if end.err == nil {
			responding++
		}
	}
	if responding != w.responding {
		w.responding, w.changed = responding, now
	}
	return now.Sub(w.changed)
}

// filePlan plans the recovery from peers.json. As in any recovery, a server without a known log becomes a voter only when it has caught up.
func (s survey) filePlan(unchanged time.Duration) messages.RecoveryPlan {
	plan := s.draft()
	plan.Objection = cmp.Or(s.objection(plan), s.preferredServer(plan), s.unknownLog(plan, unchanged), s.hiddenQuorum(unchanged))
	return plan
}

// removesNone reports whether the file lists the whole peer set.
func (s survey) removesNone() bool { return len(s.listed.with(s.peers)) == len(s.listed) }

// waitsForFile reports whether a server commits no writes with the old peer set. A server with the file does not stand for election, but
// follows a listed server that lacks it. This server abandons its recovery in that case.
func (s survey) waitsForFile(id string) bool {
	mayLead := func(p messages.RaftServer) bool { return s.logEnds[p.ID].index > 0 && !s.logEnds[p.ID].hasFile }
	return s.listed != nil && s.logEnds[id].hasFile && (id == s.self || !slices.ContainsFunc(s.listed, mayLead))
}

// fileRemedy says how a recovery can use another server's log. It returns "" for the command.
func (s survey) fileRemedy(id string) string {
	switch {
	case s.listed == nil:
		return ""
	case !hasPeer(s.listed, id):
		return "add it to the file, copy the file to that server, and restart both; or stop it to discard its data"
	case s.logEnds[id].hasFile:
		return "it will apply the file, so see its log"
	}
	return "copy the file to that server, and restart it"
}

// preferredServer objects if another server with an equal log should apply its file. The servers decide independently, so all prefer the
// voter with the lowest ID.
func (s survey) preferredServer(plan messages.RecoveryPlan) string {
	self := votes(s.listed, s.self)
	for _, other := range plan.Servers {
		end, voter := s.logEnds[other.ID], other.Voter || !other.Keep // an unlisted server has a different file
		preferred := voter && !self || voter == self && other.ID < s.self
		if preferred && end.hasFile && end.compare(s.logEnds[s.self]) == 0 {
			return describeServer(plan, other.ID) + " has the latest log, and will apply it; see that server's log"
		}
	}
	return ""
}

// unknownLog objects while a listed server may still turn out to have a later log.
func (s survey) unknownLog(plan messages.RecoveryPlan, unchanged time.Duration) string {
	majority := messages.QuorumOf(s.listed, func(p messages.RaftServer) bool { return s.logEnds[p.ID].err == nil }).Holds()
	for _, server := range plan.Servers {
		if server.Keep && server.Problem != "" && (mayVote(server) || !majority) {
			return describeServer(plan, server.ID) + " does not respond; start it, or correct the file and restart this server"
		}
	}
	for _, server := range plan.Servers {
		if server.Keep && server.LastIndex == 0 && unchanged < listedGrace {
			return fmt.Sprintf("waiting %v for %s, which has not reported a log", listedGrace, describeServer(plan, server.ID))
		}
	}
	return ""
}

// hiddenQuorum objects for a while if the omitted voters may have a quorum. The network of a machine that has just booted may not work yet,
// and only a closed port shows that a server is down.
func (s survey) hiddenQuorum(unchanged time.Duration) string {
	mayRun := func(p messages.RaftServer) bool {
		end := s.logEnds[p.ID]
		unreachable := end.err != nil && !errors.Is(end.err, platform.ErrConnRefused) && !isWrongServer(end.err)
		return !hasPeer(s.listed, p.ID) && (unreachable || end.index > 0 && !end.hasFile)
	}
	if unchanged < listedGrace && messages.QuorumOf(s.peers, mayRun).Holds() {
		return fmt.Sprintf("waiting %v for the servers that it omits, which are unreachable and may still have a quorum", listedGrace)
	}
	return ""
}

// mayFollow reports whether this server should give up its file for a working leader. Outside that leader's gossip pool, it may run on a
// copy of a member's disk.
func (s survey) mayFollow(leader string) bool {
	_, member := addressOf(s.pool, leader)
	return member || hasPeer(s.listed, leader)
}
