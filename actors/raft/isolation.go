package raft

import (
	"bytes"
	"io"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/archive"
)

// An isolator is a state machine that treats a snapshot from other servers differently from its own. The record becomes part of the
// stored snapshot, so no server ever sees the restored state without it, not even after a crash.
type isolator interface {
	IsolationRecord(index uint64) ([]byte, error)
	// CheckComplete returns an error if a state ends within a record.
	CheckComplete(state io.Reader) error
}

// savedBy reports whether one of the peers was a member of the cluster that saved a snapshot. The ID alone is not enough: it can
// derive from the host, which may also run a rehearsal.
func savedBy(meta *raft.SnapshotMeta, peers []messages.RaftServer) bool {
	return slices.ContainsFunc(meta.Configuration.Servers, func(s raft.Server) bool {
		return slices.ContainsFunc(peers, func(p messages.RaftServer) bool { return p.ID == string(s.ID) && p.Address == string(s.Address) })
	})
}

// isolated returns the state to restore. If other servers saved it, it appends the isolation record, and adds its length to meta.Size.
func (n *node) isolated(meta *raft.SnapshotMeta, state io.Reader) (io.Reader, error) {
	fsm, ok := n.cfg.FSM.(isolator)
	if !ok || savedBy(meta, n.peers()) {
		return state, nil
	}
	record, err := fsm.IsolationRecord(meta.Index)
	meta.Size += int64(len(record))
	return io.MultiReader(state, bytes.NewReader(record)), err
}

// checkComplete rejects an archive whose last record is cut off. Only isolated can hide that, because its record may fill the gap.
func (n *node) checkComplete(meta *raft.SnapshotMeta, file *archive.Scratch) error {
	fsm, ok := n.cfg.FSM.(isolator)
	if !ok || savedBy(meta, n.peers()) {
		return nil
	}
	if _, err := file.Rewind(); err != nil {
		return err
	}
	state, err := archive.State(whileRunning{n.stream.ctx, file})
	if err != nil {
		return err
	}
	return fsm.CheckComplete(state)
}
