package raft

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/actors/lib/peerset"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/lib/wallclock"
)

const (
	// changeBudget bounds how long a change of the peer set waits for earlier changes. The
	// library makes one change at a time.
	changeBudget = 10 * time.Second
	// responseTimeout is how long a change waits for the voters. It allows for a slow disk, which syncs several times in an election.
	responseTimeout = 4 * time.Second
)

// putPeer adds or changes a server of the peer set. It answers when the change is
// committed.
func (n *node) putPeer(msg *messages.PutPeer) {
	n.applying.Go(func() { msg.Settle(messages.Unit{}, n.put(msg.Server)) })
}

// put blocks. A new voter first joins without a vote, because only a peer can show that it stores entries.
func (n *node) put(s messages.RaftServer) error {
	if !hasPeer(n.peers(), s.ID) {
		n.transport.contacts.forget(s.ID)
		if s.Voter {
			if err := n.put(messages.RaftServer{ID: s.ID, Address: s.Address}); err != nil {
				return err
			}
		}
	}
	return n.changePeer(s, func() raft.IndexFuture {
		id, addr := raft.ServerID(s.ID), raft.ServerAddress(s.Address)
		switch {
		case s.Voter:
			return n.raft.AddVoter(id, addr, 0, changeBudget)
		case votes(n.peers(), s.ID):
			return n.raft.DemoteVoter(id, 0, changeBudget)
		default:
			return n.raft.AddNonvoter(id, addr, 0, changeBudget)
		}
	})
}

// removePeer removes a server from the peer set. It answers when the change is
// committed.
func (n *node) removePeer(msg *messages.RemovePeer) {
	n.applying.Go(func() { msg.Settle(messages.Unit{}, n.remove(msg.ID)) })
}

// remove blocks.
func (n *node) remove(id string) error {
	removed := messages.RaftServer{ID: id, Address: n.addresses.suggest(id)}
	return n.changePeer(removed, func() raft.IndexFuture { return n.raft.RemoveServer(raft.ServerID(id), 0, changeBudget) })
}

// changePeer makes every change of the peer set, one at a time, so that each check sees the changes before it. It blocks.
func (n *node) changePeer(changed messages.RaftServer, appendEntry func() raft.IndexFuture) error {
	select {
	case n.changing <- struct{}{}:
		defer func() { <-n.changing }()
	case <-time.After(changeBudget):
		return messages.ErrOverloaded
	}
	if err := n.checkChange(changed); err != nil {
		return err
	}
	return writeError(appendEntry().Error())
}

// checkChange returns nil as soon as enough voters have responded for peerset.Allows. It blocks.
//
// A voter responds by storing an entry that is appended after the request. The lease and gossip would still count a server that died
// seconds ago, and heartbeats do not show a hung disk.
func (n *node) checkChange(changed messages.RaftServer) error {
	ctx, cancel := context.WithTimeout(n.stream.ctx, max(responseTimeout, n.electionTimeout()))
	defer cancel()
	term, peers, index := n.raft.CurrentTerm(), n.peers(), n.raft.LastIndex()+1
	responds := func(id string) bool { return id == n.cfg.NodeID || n.transport.contacts.stored(id, term) >= index }
	next, ok := peerset.Allows(peers, changed, responds)
	if ok || next.Voters() == 0 { // the library rejects the removal of the last voter
		return nil
	}
	n.raft.Barrier(responseTimeout) // without a quorum, it has no result
	for !ok && ctx.Err() == nil {
		wallclock.Pause(ctx, contactInterval)
		if n.raft.State() != raft.Leader || n.raft.CurrentTerm() != term {
			return messages.ErrNotLeader
		}
		next, ok = peerset.Allows(peers, changed, responds)
	}
	switch {
	case ok:
		return nil
	case n.raft.LastIndex() < index: // its own disk hangs, or it is transferring leadership
		return messages.ErrNotLeader
	}
	with := "without"
	if changed.Voter {
		with = "with"
	}
	return fmt.Errorf("%s server %s only %d of %d voters would be healthy, %w; first restart or remove the failed ones: %s",
		with, n.describePeers(changed), len(next.Working), next.Voters(), peerset.ErrNoQuorum, n.describePeers(next.Down...))
}

// describePeers includes the node names that the pool knows, because "consul force-leave" needs them.
func (n *node) describePeers(peers ...messages.RaftServer) string {
	var all []string
	for _, p := range peers {
		name, _ := voterStatus(p, cmp.Or(n.cfg.poolView(), new(messages.PoolView)))
		all = append(all, fmt.Sprintf("%q (%s)", name, p.Address))
	}
	return strings.Join(all, ", ")
}

// takeSnapshot answers when the snapshot is written, or when nothing has changed since
// the last one.
func (n *node) takeSnapshot(msg *messages.TakeSnapshot) {
	n.running.Go(func() {
		err := n.raft.Snapshot().Error()
		if errors.Is(err, raft.ErrNothingNewToSnapshot) {
			err = nil
		}
		msg.Settle(messages.Unit{}, readError(err))
	})
}
