package raft

import (
	"errors"
	"time"

	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/messages"
)

// changeBudget bounds how long a change of the peer set waits for earlier changes. The
// library makes one change at a time.
const changeBudget = 10 * time.Second

// putPeer adds or changes a server of the peer set. It answers when the change is
// committed.
func (n *node) putPeer(msg *messages.PutPeer) {
	n.applying.Go(func() {
		id, addr := raft.ServerID(msg.Server.ID), raft.ServerAddress(msg.Server.Address)
		if !hasPeer(n.peers(), msg.Server.ID) {
			n.transport.contacts.forget(msg.Server.ID)
		}
		var f raft.IndexFuture
		switch {
		case msg.Server.Voter:
			f = n.raft.AddVoter(id, addr, 0, changeBudget)
		case votes(n.peers(), msg.Server.ID):
			f = n.raft.DemoteVoter(id, 0, changeBudget)
		default:
			f = n.raft.AddNonvoter(id, addr, 0, changeBudget)
		}
		msg.Settle(messages.Unit{}, writeError(f.Error()))
	})
}

// removePeer removes a server from the peer set. It answers when the change is
// committed.
func (n *node) removePeer(msg *messages.RemovePeer) {
	n.applying.Go(func() {
		err := n.raft.RemoveServer(raft.ServerID(msg.ID), 0, changeBudget).Error()
		msg.Settle(messages.Unit{}, writeError(err))
	})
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
