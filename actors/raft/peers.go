package raft

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/actors/lib/rules/peerset"
	"github.com/actor-consul/consul/messages"
)

const (
	// changeBudget bounds how long a change of the peer set waits for earlier changes. The
	// library makes one change at a time.
	changeBudget = 10 * time.Second
	// responseTimeout is how long a change waits for the voters. It allows for a slow disk, which syncs several times in an election.
	responseTimeout = 4 * time.Second
)

// peerChange is a request to change one server of the peer set.
type peerChange struct {
	request       *messages.Asked[messages.Unit]
	server        messages.RaftServer // its new entry
	remove, force bool

	term, index uint64 // of the first entry that is appended after the request
	deadline    time.Time
	askedVoters bool
}

// Messages about changes of the peer set.
type (
	changesDue struct{} // a follower has stored entries, or a deadline has passed
	changeDone struct{ change *peerChange }
)

// putPeer adds or changes a server of the peer set. It answers when the change is
// committed.
func (a *raftActor) putPeer(msg *messages.PutPeer) {
	if !hasPeer(a.node.peers(), msg.Server.ID) {
		a.node.transport.contacts.forget(msg.Server.ID)
	}
	a.queueChange(&peerChange{request: &msg.Asked, server: msg.Server})
}

// removePeer removes a server from the peer set. It answers when the change is
// committed.
func (a *raftActor) removePeer(msg *messages.RemovePeer) {
	removed := messages.RaftServer{ID: msg.ID, Address: a.node.addresses.suggest(msg.ID)}
	a.queueChange(&peerChange{request: &msg.Asked, server: removed, remove: true, force: msg.Force})
}

func (a *raftActor) queueChange(c *peerChange) {
	c.term, c.index = a.node.raft.CurrentTerm(), a.node.raft.LastIndex()+1
	c.deadline = time.Now().Add(max(responseTimeout, a.node.electionTimeout()))
	a.changes = append(a.changes, c)
	a.advanceChanges()
}

// advanceChanges tries the queued changes in the order of their arrival. One that waits for the voters does not delay the others.
func (a *raftActor) advanceChanges() {
	a.node.awaitsVoters.Store(len(a.changes) > 0) // before the checks, so that no response is missed
	a.changes = slices.DeleteFunc(a.changes, a.tryChange)
	if len(a.changes) > 0 && a.changing == nil {
		first := slices.MinFunc(a.changes, func(x, y *peerChange) int { return x.deadline.Compare(y.deadline) })
		a.setTimer(changeTimer, time.Until(first.deadline), &changesDue{})
	}
}

// tryChange appends a change if peerset.Allows accepts it, and rejects it after its deadline. It returns false if the change must wait.
//
// A voter responds by storing an entry that is appended after the request. The lease and gossip would still count a server that died
// seconds ago, and heartbeats do not show a hung disk.
func (a *raftActor) tryChange(c *peerChange) bool {
	n := a.node
	if n.raft.State() != raft.Leader || n.raft.CurrentTerm() != c.term {
		c.request.Refuse(messages.ErrNotLeader)
		return true
	}
	if a.changing != nil { // each check must see the earlier changes
		return false
	}
	next, ok := peerset.Allows(n.peers(), c.server, c.force, func(id string) bool {
		silence, _ := n.transport.contacts.silence(id, c.term)
		return id == n.cfg.NodeID || silence == 0 && n.transport.contacts.stored(id, c.term) >= c.index
	})
	switch {
	case ok || next.Voters() == 0: // the library rejects the removal of the last voter
		a.changing = c
		n.applying.Go(func() {
			c.request.Settle(messages.Unit{}, writeError(n.appendChange(c).Error()))
			n.notify(&changeDone{c})
		})
	case time.Now().Before(c.deadline):
		if !c.askedVoters {
			c.askedVoters = true
			n.applying.Go(func() { n.raft.Barrier(responseTimeout) }) // the entry need not be committed
		}
		return false
	case n.raft.LastIndex() < c.index: // its own disk hangs, or it is transferring leadership
		c.request.Refuse(messages.ErrNotLeader)
	default:
		c.request.Refuse(n.noQuorumError(c.server, next))
	}
	return true
}

// appendChange blocks.
func (n *node) appendChange(c *peerChange) raft.IndexFuture {
	id, addr := raft.ServerID(c.server.ID), raft.ServerAddress(c.server.Address)
	switch {
	case c.remove:
		return n.raft.RemoveServer(id, 0, changeBudget)
	case c.server.Voter:
		return n.raft.AddVoter(id, addr, 0, changeBudget)
	case votes(n.peers(), c.server.ID):
		return n.raft.DemoteVoter(id, 0, changeBudget)
	default:
		return n.raft.AddNonvoter(id, addr, 0, changeBudget)
	}
}

func (a *raftActor) changeDone(c *peerChange) {
	if a.changing == c { // otherwise it belongs to the node before a recovery
		a.changing = nil
		a.advanceChanges()
	}
}

// refuseChanges rejects the changes that have not been appended, so their requesters may repeat them at the next leader.
func (a *raftActor) refuseChanges() {
	for _, c := range a.changes {
		c.request.Refuse(messages.ErrNotLeader)
	}
	a.changes, a.changing = nil, nil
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
		name, _ := voterStatus(p, cmp.Or(n.cfg.Pool.Load(), new(messages.PoolView)))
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
