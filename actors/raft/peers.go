package raft

import (
	"errors"
	"fmt"
	"slices"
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
			if err := n.prepareLogFor(msg.Server.ID); err != nil {
				msg.Refuse(err)
				return
			}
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

// prepareLogFor makes a new server that runs Consul start from a current snapshot. If it replayed the log, it would drop the config
// entries that only our rules accept. The library sends the snapshot once the log's first entry is gone.
func (n *node) prepareLogFor(id string) error {
	if n.cfg.Pool == nil || !runsConsul(n.cfg.Pool.Load(), id) {
		return nil
	}
	if err := n.raft.Barrier(changeBudget).Error(); err != nil {
		return writeError(err)
	}
	if err := n.shortenLog(n.raft.LastIndex() - 1); err != nil {
		return fmt.Errorf("take a snapshot for a new Consul server: %w", err)
	}
	return nil
}

func runsConsul(pool *messages.PoolView, id string) bool {
	return pool != nil && slices.ContainsFunc(pool.Members, func(m messages.Member) bool {
		s, ok := m.Server()
		return ok && s.Consul && s.ID == id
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
