package raft

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/actors/lib/rules/peerset"
	"github.com/actor-consul/consul/actors/lib/util/wallclock"
	"github.com/actor-consul/consul/messages"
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
	n.applying.Go(func() {
		id, addr := raft.ServerID(msg.Server.ID), raft.ServerAddress(msg.Server.Address)
		if !hasPeer(n.peers(), msg.Server.ID) {
			n.transport.contacts.forget(msg.Server.ID)
		}
		msg.Settle(messages.Unit{}, n.changePeer(msg.Server, false, func() raft.IndexFuture {
			switch {
			case msg.Server.Voter:
				return n.raft.AddVoter(id, addr, 0, changeBudget)
			case votes(n.peers(), msg.Server.ID):
				return n.raft.DemoteVoter(id, 0, changeBudget)
			default:
				return n.raft.AddNonvoter(id, addr, 0, changeBudget)
			}
		}))
	})
}

// removePeer removes a server from the peer set. It answers when the change is
// committed.
func (n *node) removePeer(msg *messages.RemovePeer) {
	n.applying.Go(func() { msg.Settle(messages.Unit{}, n.remove(msg.ID, msg.Force)) })
}

// remove blocks.
func (n *node) remove(id string, force bool) error {
	removed := messages.RaftServer{ID: id, Address: n.addresses.suggest(id)}
	return n.changePeer(removed, force, func() raft.IndexFuture { return n.raft.RemoveServer(raft.ServerID(id), 0, changeBudget) })
}

// changePeer appends a change of the peer set as soon as peerset.Allows accepts it. It blocks.
//
// A voter responds by storing an entry that is appended after the request. The lease and gossip would still count a server that died
// seconds ago, and heartbeats do not show a hung disk.
func (n *node) changePeer(changed messages.RaftServer, force bool, appendEntry func() raft.IndexFuture) error {
	ctx, cancel := context.WithTimeout(n.stream.ctx, max(responseTimeout, n.electionTimeout()))
	defer cancel()
	term, index, contacts := n.raft.CurrentTerm(), n.raft.LastIndex()+1, n.transport.contacts
	responds := func(id string) bool {
		silence, _ := contacts.silence(id, term)
		return id == n.cfg.NodeID || silence == 0 && contacts.stored(id, term) >= index
	}
	askVoters := sync.OnceFunc(func() { n.raft.Barrier(responseTimeout) }) // the entry need not be committed
	for n.raft.State() == raft.Leader && n.raft.CurrentTerm() == term {
		n.changing.Lock()
		next, ok := peerset.Allows(n.peers(), changed, force, responds)
		if ok || next.Voters() == 0 { // the library rejects the removal of the last voter
			defer n.changing.Unlock()
			return writeError(appendEntry().Error())
		}
		n.changing.Unlock()
		askVoters()
		waited := wallclock.Pause(ctx, contactInterval)
		switch {
		case waited:
		case n.raft.LastIndex() < index: // its own disk hangs, or it is transferring leadership
			return messages.ErrNotLeader
		default:
			return n.noQuorumError(changed, next)
		}
	}
	return messages.ErrNotLeader
}

func (n *node) noQuorumError(changed messages.RaftServer, next messages.Quorum) error {
	with := "without"
	if changed.Voter {
		with = "with"
	}
	return fmt.Errorf("%s server %s only %d of %d voters would be healthy, %w; first restart or remove the failed ones: %s",
		with, n.describePeers(changed), len(next.Working), next.Voters(), peerset.ErrNoQuorum, n.describePeers(next.Down...))
}

// describePeers uses the node ID if the pool does not know a name.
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
