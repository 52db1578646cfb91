package raft

import (
	"errors"
	"fmt"
	"math"

	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/actors/lib/serverid"
)

// A configured node ID outlives the disk, so a server with an empty log may have acknowledged entries that it no longer has. Its vote
// could elect a candidate that also lacks them. The leader's first request shows how far those entries can reach. Until the server has
// caught up with that target, it does not stand for election, and votes only for a candidate that has reached the target.

// firstEntries is more entries than a leader appends before any follower has stored one.
const firstEntries = 32

// unknownIndex marks a provisional target, which only a later term reaches. A snapshot does not show the leader's position.
const unknownIndex = math.MaxUint64

// keyCatchUp holds the target's term and index, so that they survive a restart.
var keyCatchUp = []byte("CatchUpTarget")

var (
	errEmptyLog   = errors.New("its log is empty, so it may have lost writes that it has acknowledged")
	errCatchingUp = errors.New("it started with an empty log, and neither it nor the candidate has caught up with the last leader")
)

// guardLostLog records the target from a leader's request, and returns an error for a vote request that this server must not grant.
func (n *node) guardLostLog(rpc raft.RPC, to serverid.Server) error {
	switch req := rpc.Command.(type) {
	case *raft.AppendEntriesRequest:
		return n.recordTarget(logEnd{term: req.Term, index: max(req.PrevLogEntry, req.LeaderCommitIndex)})
	case *raft.InstallSnapshotRequest:
		return n.recordTarget(logEnd{term: req.Term, index: unknownIndex})
	case *raft.RequestVoteRequest:
		return n.checkCandidate(logEnd{term: req.LastLogTerm, index: req.LastLogIndex}, to.Cluster)
	case *raft.RequestPreVoteRequest:
		return n.checkCandidate(logEnd{term: req.LastLogTerm, index: req.LastLogIndex}, "")
	}
	return nil
}

// checkCandidate lets an empty server without a target vote only in a cluster's first election.
func (n *node) checkCandidate(last logEnd, cluster string) error {
	target := n.catchUp.Load()
	switch {
	case target == nil && n.raft.LastIndex() == 0 && (cluster != "" || last.index > firstEntries):
		return errEmptyLog
	case target != nil && last.compare(*target) < 0 && n.catchingUp():
		return errCatchingUp
	}
	return nil
}

// recordTarget syncs an empty server's first target. A heartbeat has index 0, and entry 1 is only the first peer set.
func (n *node) recordTarget(target logEnd) error {
	if target.index <= 1 || !n.needsTarget() {
		return nil
	}
	if err := n.journal.Set(keyCatchUp, fmt.Append(nil, target.term, target.index)); err != nil {
		return err
	}
	n.setTarget(target)
	return nil
}

func (n *node) loadTarget() error {
	stored, err := n.journal.Get(keyCatchUp)
	if err != nil || len(stored) == 0 {
		return err
	}
	var target logEnd
	if _, err := fmt.Sscan(string(stored), &target.term, &target.index); err != nil {
		return &damaged{n.dir, fmt.Sprintf("%s is %q", keyCatchUp, stored)}
	}
	n.setTarget(target)
	return nil
}

// needsTarget reports whether a server that started empty has no target yet, or only a provisional one.
func (n *node) needsTarget() bool {
	target := n.catchUp.Load()
	if target == nil {
		return n.raft.LastIndex() == 0
	}
	return target.index == unknownIndex && n.catchingUp()
}

func (n *node) setTarget(target logEnd) {
	if target.index != unknownIndex {
		n.targetIndex.Store(target.index)
	}
	n.catchUp.Store(&target)
}

// catchingUp reports whether the log ends before the target. Any goroutine may call it.
func (n *node) catchingUp() bool {
	target := n.catchUp.Load()
	if target == nil {
		return false
	}
	if n.lastEntry().compare(*target) < 0 {
		return true
	}
	n.catchUp.Store(nil) // lastEntry is too slow for every call
	return false
}
