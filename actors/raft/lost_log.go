package raft

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/actors/lib/rules/serverid"
)

// A configured node ID outlives the disk, so a server with an empty log may have acknowledged entries that it no longer has. Its vote
// could elect a candidate that also lacks them. The leader's first request shows how far those entries can reach. Until the server has
// caught up with that target, it does not stand for election, and votes only for a candidate that has reached the target.

// firstEntries is more entries than a leader appends before any follower has stored one.
const firstEntries = 32

// keyCatchUp holds the target's term, index and sender, so that they survive a restart. Releases before 0.8.0 ignore the sender.
var keyCatchUp = []byte("CatchUpTarget")

var (
	errEmptyLog   = errors.New("its log is empty, so it may have lost writes that it has acknowledged")
	errCatchingUp = errors.New("it started with an empty log, and neither it nor the candidate has caught up with the last leader")
)

// catchUpTarget is a position in a leader's log.
type catchUpTarget struct {
	logEnd
	// sender is that leader's ID if the position is a snapshot's. Such a target is provisional: any number of entries may follow it.
	sender string
}

// reachedBy reports whether a server whose log ends at last has all entries that this one may have acknowledged.
func (t *catchUpTarget) reachedBy(id string, last logEnd) bool {
	if t.sender != "" && t.sender != id {
		return last.term > t.term
	}
	return last.compare(t.logEnd) >= 0
}

// guardLostLog records the target from a leader's request, and returns an error for a vote request that this server must not grant.
func (n *node) guardLostLog(rpc raft.RPC, to serverid.Server) error {
	switch req := rpc.Command.(type) {
	case *raft.AppendEntriesRequest:
		return n.recordTarget(logEnd{term: req.Term, index: max(req.PrevLogEntry, req.LeaderCommitIndex)}, "")
	case *raft.InstallSnapshotRequest:
		return n.recordTarget(logEnd{term: req.Term, index: req.LastLogIndex}, cmp.Or(string(req.ID), "unknown"))
	case *raft.RequestVoteRequest:
		return n.checkCandidate(string(req.ID), logEnd{term: req.LastLogTerm, index: req.LastLogIndex}, to.Cluster)
	case *raft.RequestPreVoteRequest:
		return n.checkCandidate(string(req.ID), logEnd{term: req.LastLogTerm, index: req.LastLogIndex}, "")
	}
	return nil
}

// checkCandidate lets an empty server without a final target vote only in a cluster's first election.
func (n *node) checkCandidate(id string, last logEnd, cluster string) error {
	target := n.catchUp.Load()
	switch {
	case n.raft.LastIndex() == 0 && n.needsTarget() && (cluster != "" || last.index > firstEntries):
		return errEmptyLog
	case target != nil && !target.reachedBy(id, last) && n.catchingUp():
		return errCatchingUp
	}
	return nil
}

// recordTarget syncs an empty server's first target. A heartbeat has index 0, and entry 1 is only the first peer set.
func (n *node) recordTarget(position logEnd, sender string) error {
	if position.index <= 1 || !n.needsTarget() {
		return nil
	}
	if known := n.catchUp.Load(); known != nil && position.term < known.term { // a deposed leader's request
		return nil
	}
	if err := n.journal.Set(keyCatchUp, fmt.Appendf(nil, "%d %d %s", position.term, position.index, sender)); err != nil {
		return err
	}
	n.setTarget(catchUpTarget{position, sender})
	return nil
}

func (n *node) loadTarget() error {
	stored, err := n.journal.Get(keyCatchUp)
	if err != nil || len(stored) == 0 {
		return err
	}
	var target catchUpTarget
	fields, _ := fmt.Sscan(string(stored), &target.term, &target.index, &target.sender) // the sender is optional
	if fields < 2 {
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
	return target.sender != "" && n.catchingUp()
}

func (n *node) setTarget(target catchUpTarget) {
	n.targetIndex.Store(target.index)
	n.catchUp.Store(&target)
}

// catchingUp reports whether the log ends before the target. Any goroutine may call it.
func (n *node) catchingUp() bool {
	target := n.catchUp.Load()
	if target == nil {
		return false
	}
	if !target.reachedBy(n.cfg.NodeID, n.lastEntry()) {
		return true
	}
	n.catchUp.CompareAndSwap(target, nil) // lastEntry is too slow for every call
	return false
}
