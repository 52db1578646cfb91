package raft

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/messages"
)

// status returns the status to publish. Its functions may be called after the node has
// stopped.
func (n *node) status(r role, ready bool, expect int) *messages.RaftStatus {
	return &messages.RaftStatus{
		State:      r.state,
		LeaderID:   r.leaderID,
		LeaderAddr: r.leaderAddr,
		Term:       r.term,
		Ready:      ready,
		Replaced:   make(chan struct{}),
		LastContact: func() time.Time {
			if n.raft.State() == raft.Leader && !r.follows() {
				return time.Now()
			}
			last := n.raft.LastContact()
			if behind := n.assessment.Load().behind; behind > 0 && time.Since(last) < behind {
				return time.Now().Add(-behind)
			}
			return last
		},
		AppliedIndex: n.applied,
		Replaying:    n.replaying,
		AwaitApplied: func(ctx context.Context, index uint64) error {
			return n.fsm.progress.await(ctx, index, n.applied)
		},
		LocalReadIndex: func() (messages.ReadIndex, bool) {
			if !ready || n.raft.State() != raft.Leader || n.raft.CurrentTerm() != r.term || !n.soleVoter() {
				return messages.ReadIndex{}, false
			}
			return n.readIndex(), true
		},
		Obstacle: func() string {
			if r.leaderID != "" {
				return ""
			}
			return n.noLeaderReason(expect)
		},
		Progress: func() messages.RaftProgress { return n.progress(r) },
		Lagging:  func() bool { return n.assessment.Load().lagging },
		Peers:    n.peers,
		Cluster:  n.clusterID,
		Silence: func(id string) time.Duration {
			silence, _ := n.transport.contacts.silence(id, r.term)
			return silence
		},
		PollVoters: n.pollVoters,
		Stats:      n.raft.Stats,
		Unwritable: func() error {
			if err := n.unwritable.Load(); err != nil {
				return *err
			}
			return nil
		},
	}
}

// poolAddresses finds the address of a peer in the LAN pool. The one in the peer set
// may be out of date.
type poolAddresses struct {
	n    *node
	last atomic.Pointer[serversOfPool]
}

// serversOfPool is a view of the pool, and a copy of it that has only the servers.
type serversOfPool struct{ all, servers *messages.PoolView }

// servers returns the servers of the pool. Raft asks for an address with each message, and the pool may have thousands of members.
func (p *poolAddresses) servers() *messages.PoolView {
	view := p.n.cfg.Pool.Load()
	if view == nil {
		return nil
	}
	if last := p.last.Load(); last != nil && last.all == view {
		return last.servers
	}
	servers := new(messages.PoolView)
	for _, m := range view.Members {
		if isServer(m) {
			servers.Members = append(servers.Members, m)
		}
	}
	p.last.Store(&serversOfPool{view, servers})
	return servers
}

// suggest returns a server's address according to gossip, or else the peer set's.
func (p *poolAddresses) suggest(id string) string { return dialAddress(p.servers(), p.n.peers, id) }

// readIndex returns the index that the state must have reached for a read that begins
// now.
func (n *node) readIndex() messages.ReadIndex {
	return messages.ReadIndex{Index: n.journal.silent.below(n.raft.CommitIndex())}
}

// applied returns the index up to which the state is complete.
func (n *node) applied() uint64 {
	return n.journal.silent.above(n.fsm.progress.index.Load(), n.raft.AppliedIndex())
}

// replaying reports whether the state still lacks entries that it is expected to have soon: the log's entries at the start, or for a
// server that started empty, the leader's entries at its first request.
func (n *node) replaying() bool {
	if n.replayDone.Load() {
		return false
	}
	end, err := n.journal.LastIndex()
	if err != nil { // the log is closed
		return false
	}
	if n.catchingUp() {
		return true // also without a leader: this state was never complete
	}
	r := replay{start: n.replay.start, lastIndex: max(n.replay.lastIndex, n.targetIndex.Load())}
	if r.done(n.applied(), end) {
		n.replayDone.Store(end > 0) // an empty server may still get a target
		return false
	}
	_, leader := n.raft.LeaderWithID()
	return !r.timedOut(leader != "" && !n.leaderLost(), time.Now())
}
