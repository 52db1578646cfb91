package raft

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/actors/lib/rules/peerset"
	"github.com/actor-consul/consul/messages"
)

// Servers may leave at the same time. Each one announces its leave before it polls the others, and does not count on servers that have
// announced theirs. The last one to poll therefore sees the peer set that remains when all have left.

// prepareLeave also rejects a leave without a leader, which could not remove this server.
func (a *raftActor) prepareLeave(msg *messages.PrepareLeave) {
	n := a.node
	n.running.Go(func() {
		err := n.announceLeave(n.stream.ctx)
		if err == nil && votes(n.peers(), n.cfg.NodeID) && !n.soleVoter() && !n.awaitLeader() {
			n.leaving.Store(false)
			err = errors.New("there is no leader to remove this server from the peer set, so it would count as a failed voter; wait for a leader, or leave with -force")
		}
		msg.Settle(messages.Unit{}, err)
	})
}

// awaitLeader reports whether a leader is known within catchUpTimeout. Another server that leaves may be transferring leadership.
func (n *node) awaitLeader() bool {
	expired := time.After(n.catchUpTimeout())
	for status := n.cfg.Status.Load(); status.LeaderID == ""; status = n.cfg.Status.Load() {
		select {
		case <-status.Replaced:
		case <-expired:
			return false
		}
	}
	return true
}

// announceLeave marks this server as leaving, unless the remaining voters would have no quorum. It blocks.
func (n *node) announceLeave(ctx context.Context) error {
	if n.leaving.Swap(true) || !votes(n.peers(), n.cfg.NodeID) {
		return nil
	}
	staying, healthy := n.pollStaying(ctx)
	rest, ok := peerset.Allows(staying, messages.RaftServer{ID: n.cfg.NodeID}, false, healthy)
	if ok || rest.Voters() == 0 { // the last voter keeps its peer set until it returns
		return nil
	}
	n.leaving.Store(false)
	return fmt.Errorf("leaving would cost the datacenter its quorum: %d of the %d other voters must be alive and healthy, and these are not: %s; "+
		"bring them back first, or remove lost ones with \"consul operator raft remove-peer -address=ADDRESS\"; or leave with -force",
		rest.Size(), rest.Voters(), n.describePeers(rest.Down...))
}

const (
	onlyVoterNote = "this is the only voter, so the peer set is kept for when it comes back"
	noQuorumNote  = "the peer set is unchanged because the remaining live servers would not form a quorum"
)

// leavePeers removes this server from the peer set, unless it is the only voter or the remaining voters would have no quorum. With
// Force, only the leader checks that.
func (a *raftActor) leavePeers(ctx actor.Context, msg *messages.LeavePeers) {
	n, reply := a.node, replyTo(ctx, msg.Step)
	switch {
	case !hasPeer(n.peers(), a.cfg.NodeID):
		reply("this server is not in the peer set", nil)
	case len(n.otherVoters()) == 0:
		reply(onlyVoterNote, nil)
	case !a.role.leads() && a.cfg.RemoveSelf == nil:
		reply("this server stays in the peer set, because the leader is unreachable", nil)
	default:
		n.running.Go(func() { reply(n.leave(msg)) })
	}
}

// leave keeps trying, because the leader may be leaving as well. It blocks.
func (n *node) leave(msg *messages.LeavePeers) (note string, err error) {
	ctx, cancel := context.WithTimeout(n.stream.ctx, cmp.Or(msg.Budget, defaultBudget))
	defer cancel()
	if msg.Force {
		n.leaving.Store(true)
	}
	if n.announceLeave(ctx) != nil {
		return noQuorumNote, nil
	}
	for !n.soleVoter() {
		err := n.removeSelf(ctx, msg.Force)
		switch {
		case errors.Is(err, peerset.ErrNoQuorum):
			n.leaving.Store(false)
			return noQuorumNote, nil
		case errors.Is(err, messages.ErrRemovedLater):
			n.forgetUnsharedCluster()
			return err.Error(), nil
		case err == nil || !hasPeer(n.peers(), n.cfg.NodeID):
			n.forgetUnsharedCluster()
			return "the leader has removed this server from the peer set", nil
		}
		select {
		case <-time.After(transferRetryInterval):
		case <-ctx.Done():
			return "", fmt.Errorf("leave the peer set: %w", err)
		}
	}
	return onlyVoterNote, nil
}

// removeSelf makes one attempt. A leader removes itself only if it cannot transfer leadership: until the election that follows, no
// other server could leave.
func (n *node) removeSelf(ctx context.Context, force bool) error {
	if n.raft.State() == raft.Leader {
		to, fit := n.successor(ctx)
		if !fit || n.transferTo(to) != nil {
			removal := &messages.RemovePeer{ID: n.cfg.NodeID, Force: force}
			removed := removal.Expect()
			n.notify(removal)
			select {
			case result := <-removed:
				return result.Err
			case <-n.stream.ctx.Done(): // a stopping actor waits for this goroutine
				return messages.ErrNotLeader
			}
		}
	}
	if n.cfg.RemoveSelf == nil {
		return messages.ErrNoLeader
	}
	return n.cfg.RemoveSelf(ctx)
}

func votes(peers []messages.RaftServer, id string) bool {
	for _, p := range peers {
		if p.ID == id {
			return p.Voter
		}
	}
	return false
}
