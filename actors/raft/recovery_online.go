package raft

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// Recovery without a restart of the agent, for a peer set that has lost its quorum for
// good. One of the remaining servers appends a new peer set to its log, as if that had
// been committed, and restarts raft with it. The other servers of the new peer set
// follow the new leader and need no change of their own. The operator asks for it with
// a command, or with peers.json (recovery_file.go).

// recoveryTermStep is added to the term. The servers that seem to be lost may still
// have a majority somewhere and elect leaders, and two leaders must not share a
// term.
const recoveryTermStep = 1000

// recoveredText begins the error for a lost server, which then does not stand for election. The responder's IDs follow, because a pre-vote
// names no addressee, and may reach another cluster's server.
const recoveredText = "a recovery has removed the sender from the peer set of server "

var errNotListed = errors.New("this server has a peers.json that does not list the sender")

// rejectLost returns an error for a request from a server that a recovery has removed. It must not learn the new term from the response:
// with other lost servers, it could elect a leader for a later one, which would overwrite the recovered log.
func (n *node) rejectLost(rpc raft.RPC, term uint64) error {
	req, ok := rpc.Command.(raft.WithRPCHeader)
	if !ok || term == 0 {
		return nil
	}
	sender, listed := req.GetRPCHeader().ID, n.listed.Load()
	switch {
	case listed != nil && !hasPeer(*listed, string(sender)):
		return errNotListed
	case listed == nil && term+recoveryTermStep/2 <= n.raft.CurrentTerm() && !hasPeer(n.peers(), string(sender)):
		return errors.New(recoveredText + n.clusterID() + "/" + n.cfg.NodeID)
	}
	return nil
}

// Messages about a recovery.
type (
	logEndsCollected      struct{ logEnds map[string]logEnd }
	recoverySnapshotTaken struct{ err error }
)

// recovery is a recovery in progress, or the zero value.
type recovery struct {
	req  *messages.RecoverPeers
	plan messages.RecoveryPlan
}

// fail rejects the request, if there is one.
func (r *recovery) fail(err error) {
	if r.req != nil {
		r.req.Refuse(err)
	}
	*r = recovery{}
}

// recoverPeers asks all other servers where their logs end.
func (a *raftActor) recoverPeers(msg *messages.RecoverPeers) {
	switch {
	case a.phase.after(recoveryRequested) == "":
		msg.Refuse(errors.New("a recovery is already in progress"))
		return
	case a.cfg.DataDir == "":
		msg.Refuse(errors.New("this server keeps its log in memory only, so there is nothing to recover from"))
		return
	}
	a.advance(recoveryRequested)
	a.recovery.req = msg
	n, servers := a.node, a.survey(nil, nil).servers()
	n.running.Go(func() { n.notify(&logEndsCollected{n.collectLogEnds(servers)}) })
}

// survey combines the servers' responses with this server's current view.
func (a *raftActor) survey(listed peerList, logEnds map[string]logEnd) survey {
	return survey{self: a.cfg.NodeID, leader: a.role.leaderID, peers: a.node.peers(), listed: listed, pool: a.cfg.Pool.Load(), logEnds: logEnds}
}

// collectLogEnds blocks.
func (n *node) collectLogEnds(servers []messages.RaftServer) map[string]logEnd {
	logEnds := map[string]logEnd{n.cfg.NodeID: n.ownLogEnd()}
	for id, r := range n.poll(n.stream.ctx, n.withoutSelf(servers)) {
		logEnds[id] = r.logEnd()
	}
	n.markUnreported(logEnds)
	return logEnds
}

func (n *node) ownLogEnd() logEnd {
	own := n.lastEntry()
	own.partial, own.hasFile = n.catchingUp(), n.listed.Load() != nil
	own.voters = slices.DeleteFunc(n.peers(), func(p messages.RaftServer) bool { return !p.Voter })
	return own
}

// markUnreported finds the peers that claim an empty log but have a peer set. Consul and releases up to 0.6.0 omit their snapshot from
// the last index. It blocks.
func (n *node) markUnreported(logEnds map[string]logEnd) {
	ctx, cancel := context.WithTimeout(n.stream.ctx, pollTimeout)
	defer cancel()
	for _, p := range n.otherPeers() {
		if end := logEnds[p.ID]; end.err == nil && end.index == 0 && n.cfg.AskPeers != nil {
			end.unreportedPeers, end.err = n.cfg.AskPeers(ctx, cmp.Or(n.addresses.suggest(p.ID), p.Address))
			logEnds[p.ID] = end
		}
	}
}

func (r report) logEnd() logEnd {
	if r.err != nil {
		return logEnd{err: r.err}
	}
	s := r.stats
	end := logEnd{term: s.LastTerm, index: s.LastIndex, partial: s.CatchingUp, hasFile: s.PeersFile, leads: s.LastContact == "0"}
	for _, p := range cmp.Or(s.Peers, new(wire.RaftConfigurationResponse)).Servers {
		if p != nil && p.Voter {
			end.voters = append(end.voters, messages.RaftServer{ID: p.ID, Address: p.Address, Voter: true})
		}
	}
	return end
}

// logEndsCollected makes the plan. It answers with the plan, or starts the recovery if
// the operator has confirmed it.
func (a *raftActor) logEndsCollected(msg *logEndsCollected) {
	plan, req := a.survey(nil, msg.logEnds).commandPlan(), a.recovery.req
	switch {
	case !req.Confirm:
		a.resume()
		req.Answer(plan)
	case plan.Objection != "":
		a.resume()
		req.Refuse(errors.New(plan.Objection))
	default:
		a.startRecovery(req, plan)
	}
}

// startRecovery takes a snapshot of the state. When the node is reopened, the
// state machine restores this snapshot and applies the entries after it again.
func (a *raftActor) startRecovery(req *messages.RecoverPeers, plan messages.RecoveryPlan) {
	a.advance(recoveryApproved)
	a.recovery = recovery{req, plan}
	n := a.node
	n.running.Go(func() {
		err := n.raft.Snapshot().Error()
		if errors.Is(err, raft.ErrNothingNewToSnapshot) {
			err = nil
		}
		n.notify(&recoverySnapshotTaken{err})
	})
}

// recoverySnapshotTaken closes the node and opens it again with the new peer set.
func (a *raftActor) recoverySnapshotTaken(msg *recoverySnapshotTaken) {
	plan, err := a.recovery.plan, msg.err
	if err == nil && a.role.leaderID != "" {
		err = fmt.Errorf("%s has become the leader", describeServer(plan, a.role.leaderID))
	}
	if err != nil {
		a.log.Warn("the peer set was not recovered", zap.Error(err))
		a.recovery.fail(fmt.Errorf("nothing was changed: %w", err))
		a.resume()
		return
	}
	cfg := a.cfg
	cfg.forcedPeers = newPeers(plan)
	a.log.Warn("recovering the peer set at an operator's request: the lost servers are removed, and writes that only they had are lost",
		zap.String("peers", formatServers(cfg.forcedPeers)), zap.Int("voters_before", plan.Voters))
	a.suspend()
	a.role = role{state: messages.Follower, term: a.role.term}
	a.publish()
	a.advance(stateSaved)
	a.openNode(cfg)
}

// forcePeers appends the peer set to the log. Raft uses the newest peer set in the log,
// committed or not. The leader that is elected by it commits all entries before it.
func (n *node) forcePeers(peers []messages.RaftServer) error {
	last, err := n.journal.LastIndex()
	if err != nil {
		return err
	}
	term, err := n.journal.GetUint64(keyCurrentTerm)
	if err != nil {
		return err
	}
	if all, err := n.snapshots.List(); err == nil && len(all) > 0 {
		last = max(last, all[0].Index)
	}
	term += recoveryTermStep
	entry := &raft.Log{Index: last + 1, Term: term, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(configuration(peers))}
	if err := n.journal.SetUint64(keyCurrentTerm, term); err != nil {
		return err
	}
	return n.journal.StoreLogs([]*raft.Log{entry})
}
