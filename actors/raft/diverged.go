package raft

import (
	"errors"
	"math"
	"strconv"
	"sync/atomic"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
	"github.com/actor-consul/consul/messages/wire"
)

// In two cases, a follower's state is not a part of the leader's history: a restore has reached no quorum, or the server was lost in a
// recovery and has returned. The library (v1.8.0) cannot repair such a follower, so this file does:
//
//   - The follower rejects the entries, back to the first one. The leader then sends a snapshot.
//   - The follower rejects a snapshot that is older than its own, which a restart would load instead. The leader then takes a new one.
//   - When it has installed a snapshot, the follower makes the library forget the deleted log.

var errOlderSnapshot = wire.NewError("this server's own snapshot is newer than the leader's")

func beginsLog(req *raft.AppendEntriesRequest) bool {
	return req.PrevLogEntry == 0 && len(req.Entries) > 0
}

// rejectsFirstEntry reports whether a follower that is not empty has rejected the beginning of the leader's log.
func rejectsFirstEntry(req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) bool {
	return beginsLog(req) && !resp.Success && resp.Term <= req.Term && resp.LastLog > 0
}

// snapshotFor takes a snapshot for a follower, and deletes the first entry, so that the library sends it. It blocks.
func (n *node) snapshotFor(id raft.ServerID) {
	n.log.Info("taking a snapshot for a follower that cannot continue its log", zap.String("peer", string(id)), logfield.NodeID(string(id)))
	if err := n.shortenLog(n.raft.LastIndex() - 1); err != nil {
		n.log.Warn("could not take a snapshot for a follower", zap.String("peer", string(id)), zap.Error(err), logfield.NodeID(string(id)))
	}
}

// replacesApplied reports whether one of the entries differs from an applied one. The library would replace it, but keep its effect.
func (n *node) replacesApplied(entries []*raft.Log) bool {
	applied := n.raft.AppliedIndex()
	for _, entry := range entries {
		if entry.Index > applied {
			break
		}
		var own raft.Log
		err := n.journal.GetLog(entry.Index, &own)
		if err == nil && own.Term != entry.Term {
			return true
		}
	}
	return false
}

// hasOnlySnapshot reports whether the log is empty after a snapshot. The library would accept a leader's entries from the first one on,
// and apply the later ones to that snapshot without comparing it.
func (n *node) hasOnlySnapshot() bool {
	last, err := n.journal.LastIndex()
	return err == nil && last == 0 && n.raft.LastIndex() > 0
}

// hasNewerSnapshot uses the order of the snapshot store.
func (n *node) hasNewerSnapshot(req *raft.InstallSnapshotRequest) bool {
	stats := n.raft.Stats()
	var own logEnd
	own.term, _ = strconv.ParseUint(stats["last_snapshot_term"], 10, 64)
	own.index, _ = strconv.ParseUint(stats["last_snapshot_index"], 10, 64)
	return own.compare(logEnd{term: req.LastLogTerm, index: req.LastLogIndex}) > 0
}

// replaceLongerLog installs a snapshot on a server whose log reaches its index. The library deletes the log, but remembers the last entry,
// and would reject the entries before it. It forgets that entry only when it replaces one, so it gets an entry that is never stored.
func (e *electorate) replaceLongerLog(rpc raft.RPC, req *raft.InstallSnapshotRequest) {
	installed, running := e.exchange(req, rpc.Reader)
	if !running {
		return
	}
	if resp, ok := installed.Response.(*raft.InstallSnapshotResponse); ok && resp.Success {
		installed.Error = e.resetLastEntry(req)
	}
	rpc.RespChan <- installed
}

var errStaleLastEntry = errors.New("this server has installed the snapshot, but cannot continue its log; restart it")

// resetLastEntry sends that entry. The library ignores it if a later term has begun since the snapshot, so it is sent again in that term.
func (e *electorate) resetLastEntry(snapshot *raft.InstallSnapshotRequest) error {
	n, last := e.node, &raft.Log{Index: snapshot.LastLogIndex, Term: snapshot.LastLogTerm, Type: raft.LogNoop}
	n.logs.unstored.Store(last)
	for term := uint64(0); term != n.raft.CurrentTerm(); {
		term = n.raft.CurrentTerm()
		addr, id := n.raft.LeaderWithID()
		_, running := e.exchange(&raft.AppendEntriesRequest{
			RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(id), Addr: e.EncodePeer(id, addr)},
			Term:      term, Entries: []*raft.Log{last},
			LeaderCommitIndex: math.MaxUint64, // sets the commit index to that entry, even if it was higher
		}, nil)
		if !running {
			return raft.ErrRaftShutdown // the library may still handle the entry
		}
	}
	n.logs.unstored.Store(nil)
	if n.lastEntry().compare(logEnd{term: last.Term, index: last.Index}) != 0 {
		n.log.Error(errStaleLastEntry.Error())
		return errStaleLastEntry
	}
	return nil
}

// libraryLog is the log as the library sees it.
type libraryLog struct {
	raft.LogStore
	unstored atomic.Pointer[raft.Log] // the entry of replaceLongerLog; usually nil
}

var _ raft.MonotonicLogStore = (*libraryLog)(nil)

func (l *libraryLog) isUnstored(index uint64) bool {
	entry := l.unstored.Load()
	return entry != nil && entry.Index == index
}

// GetLog implements raft.LogStore.
func (l *libraryLog) GetLog(index uint64, out *raft.Log) error {
	if l.isUnstored(index) {
		*out = raft.Log{Index: index} // term 0 conflicts with any entry
		return nil
	}
	return l.LogStore.GetLog(index, out)
}

// DeleteRange implements raft.LogStore.
func (l *libraryLog) DeleteRange(first, last uint64) error {
	if l.isUnstored(first) {
		return nil
	}
	return l.LogStore.DeleteRange(first, last)
}

// StoreLogs implements raft.LogStore.
func (l *libraryLog) StoreLogs(logs []*raft.Log) error {
	if len(logs) > 0 && logs[0] == l.unstored.Load() {
		return nil
	}
	return l.LogStore.StoreLogs(logs)
}

// IsMonotonic implements raft.MonotonicLogStore.
func (*libraryLog) IsMonotonic() bool { return true }
