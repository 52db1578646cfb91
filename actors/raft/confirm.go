package raft

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/messages"
)

func (a *raftActor) confirm(msg *messages.ConfirmLeader) {
	if !a.role.leads() {
		msg.Refuse(messages.ErrNotLeader)
		return
	}
	if index, ok := a.cfg.Status.Load().LocalReadIndex(); ok {
		msg.Answer(index)
		return
	}
	if !a.confirms.add(msg) {
		a.refuseOverloaded("raft_reads", "too many reads are waiting for a quorum to confirm the leader", msg)
		return
	}
	a.maybeConfirm()
}

// maybeConfirm starts rounds of confirmation, one at a time. It waits until the leader
// is ready: before that, this server may not have applied all writes that earlier
// leaders have acknowledged.
func (a *raftActor) maybeConfirm() {
	for a.ready && a.confirms.due() {
		// Get the index before asking: the read must see every write that is
		// acknowledged by now.
		a.askVoters(a.confirms.begin(a.node.readIndex(), a.node.peers(), a.cfg.NodeID))
	}
}

func (a *raftActor) askVoters(voters []messages.RaftServer) {
	for _, v := range voters {
		a.node.askVoter(a.leaderCtx, v, a.role.term)
	}
}

// voterAnswered handles the answer of a voter. A voter that knows a later term does not
// confirm. Raft learns of that term, too.
func (a *raftActor) voterAnswered(msg *voterAnswered) {
	switch {
	case msg.term != a.role.term || !a.role.leads():
	case msg.notVoter:
		a.confirms.gone(msg.id)
		a.maybeConfirm()
	case !msg.confirms:
		a.confirms.refuse(messages.ErrNotLeader)
	default:
		a.askVoters(a.confirms.heard(msg.id))
		a.maybeConfirm()
	}
}

func (a *raftActor) leaderReady(msg *messages.LeaderReady) {
	if !a.role.leads() || msg.Term != a.role.term || a.ready {
		return
	}
	a.ready = true
	a.publish()
	a.maybeConfirm()
}

const (
	// A voter that gave no answer is asked again after askRetryStep, then after twice
	// that, and so on, up to maxAskRetrySteps times that.
	askRetryStep     = 20 * time.Millisecond
	maxAskRetrySteps = 25
)

// askVoter asks a server whether it accepts this one as the leader of a term. It sends
// an AppendEntries request without entries, as a heartbeat does. It retries until the
// server has answered or lost its vote, or until this server stops leading.
func (n *node) askVoter(leaderCtx context.Context, s messages.RaftServer, term uint64) {
	req := &raft.AppendEntriesRequest{RPCHeader: n.header(), Term: term}
	n.running.Go(func() {
		for try := 1; leaderCtx.Err() == nil; try++ {
			var resp raft.AppendEntriesResponse
			err := n.transport.AppendEntries(raft.ServerID(s.ID), raft.ServerAddress(s.Address), req, &resp)
			if err == nil {
				n.notify(&voterAnswered{id: s.ID, term: term, confirms: resp.Success && resp.Term == term})
				return
			}
			if !votes(n.peers(), s.ID) {
				n.notify(&voterAnswered{id: s.ID, term: term, notVoter: true})
				return
			}
			select {
			case <-time.After(time.Duration(min(try, maxAskRetrySteps)) * askRetryStep):
			case <-leaderCtx.Done():
			}
		}
	})
}
