package raft

import (
	"cmp"
	"fmt"
	"slices"
	"time"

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
	return slices.Concat(l, slices.DeleteFunc(peers, func(p messages.RaftServer) bool { return hasPeer(l, p.ID) }))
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

// fileRecovery is what a server knows when it decides about peers.json. The other servers decide independently, and only one may apply it.
type fileRecovery struct {
	self    string
	listed  peerList
	old     []messages.RaftServer
	pool    *messages.PoolView
	logEnds map[string]logEnd
}

// plan keeps all listed servers. As in any recovery, a server without a known log becomes a voter only when it has caught up.
func (r fileRecovery) plan(unchanged time.Duration) messages.RecoveryPlan {
	plan := planRecovery(r.self, r.listed, "", r.pool, r.logEnds)
	for i := range plan.Servers {
		plan.Servers[i].Keep = true
	}
	plan.Objection = cmp.Or(r.oldQuorum(), r.betterServer(plan), r.unknownLog(plan, unchanged))
	return plan
}

// oldQuorum objects if the old peer set can commit writes on a listed server without this one. The recovery would discard them.
func (r fileRecovery) oldQuorum() string {
	running := func(p messages.RaftServer) bool { return p.ID != r.self && r.logEnds[p.ID].index > 0 }
	lacksFile := func(p messages.RaftServer) bool { return running(p) && !r.logEnds[p.ID].hasFile }
	if slices.ContainsFunc(r.listed, lacksFile) && messages.QuorumOf(r.old, running).Holds() {
		return "the other servers have a quorum, so no recovery is needed; delete the file, and restart this server"
	}
	return ""
}

// betterServer objects if another server should apply the file. Among equal logs, it prefers the voter with the lowest ID.
func (r fileRecovery) betterServer(plan messages.RecoveryPlan) string {
	rank := func(p messages.RaftServer) int {
		switch {
		case !r.logEnds[p.ID].hasFile:
			return 0
		case !p.Voter:
			return 1
		}
		return 2
	}
	best := slices.MaxFunc(r.listed, func(a, b messages.RaftServer) int {
		return cmp.Or(r.logEnds[a.ID].compare(r.logEnds[b.ID]), cmp.Compare(rank(a), rank(b)), cmp.Compare(b.ID, a.ID))
	})
	switch {
	case best.ID == r.self:
		return ""
	case r.logEnds[best.ID].hasFile:
		return describeServer(plan, best.ID) + " has the latest log, and will apply it; see that server's log"
	}
	return describeServer(plan, best.ID) + " has a newer log; copy the file to that server, and restart it"
}

// unknownLog objects while a listed server may still turn out to have a later log.
func (r fileRecovery) unknownLog(plan messages.RecoveryPlan, unchanged time.Duration) string {
	majority := messages.QuorumOf(r.listed, func(p messages.RaftServer) bool { return r.logEnds[p.ID].err == nil }).Holds()
	for _, s := range plan.Servers {
		if slices.ContainsFunc(r.logEnds[s.ID].unreportedPeers, r.listed.lacks) { // with the old peer set, it cannot win an election
			return describeServer(plan, s.ID) + " may have a newer log, but its release does not report it; copy the file to that server, and restart it"
		}
		if s.Problem != "" && (mayVote(s) || !majority) {
			return describeServer(plan, s.ID) + " does not respond; start it, or correct the file and restart this server"
		}
	}
	for _, s := range plan.Servers {
		if s.LastIndex == 0 && unchanged < listedGrace {
			return fmt.Sprintf("waiting %v for %s, which has not reported a log", listedGrace, describeServer(plan, s.ID))
		}
	}
	return ""
}
