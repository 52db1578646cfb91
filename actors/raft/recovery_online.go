package raft

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/hashicorp/raft"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/messages"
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

var errRecovered = errors.New("this server was recovered without the sender, which is not in its peer set")

// wasLost reports whether a request comes from a server that a recovery has removed. It must not learn the new term from the response:
// with other lost servers, it could elect a leader for a later one, which would overwrite the recovered log.
func (n *node) wasLost(rpc raft.RPC, term uint64) bool {
	req, ok := rpc.Command.(raft.WithRPCHeader)
	if !ok || term == 0 {
		return false
	}
	if listed := n.listed.Load(); listed != nil {
		return !hasPeer(*listed, string(req.GetRPCHeader().ID))
	}
	return term+recoveryTermStep/2 <= n.raft.CurrentTerm() && !hasPeer(n.peers(), string(req.GetRPCHeader().ID))
}

// Messages about a recovery.
type (
	logEndsCollected struct {
		req     *messages.RecoverPeers
		logEnds map[string]logEnd
	}
	recoverySnapshotTaken struct {
		req  *messages.RecoverPeers
		plan messages.RecoveryPlan
		err  error
	}
	// nodeStopped follows the last message of the node that was closed.
	nodeStopped struct{}
)

// recovery is a recovery in progress: the node is being reopened with a new peer set.
type recovery struct {
	req  *messages.RecoverPeers
	plan messages.RecoveryPlan
}

// recoverPeers asks all other servers where their logs end.
func (a *raftActor) recoverPeers(msg *messages.RecoverPeers) {
	switch {
	case a.recoveryReq != nil:
		msg.Refuse(errors.New("a recovery is already in progress"))
		return
	case a.cfg.DataDir == "":
		msg.Refuse(errors.New("this server keeps its log in memory only, so there is nothing to recover from"))
		return
	}
	a.recoveryReq = msg
	n := a.node
	n.running.Go(func() {
		n.notify(&logEndsCollected{msg, n.collectLogEnds(recoveryServers(n.cfg.NodeID, n.peers(), n.cfg.poolView()))})
	})
}

// collectLogEnds blocks.
func (n *node) collectLogEnds(servers []messages.RaftServer) map[string]logEnd {
	own := n.lastEntry()
	own.partial, own.hasFile = n.catchingUp(), n.listed.Load() != nil
	logEnds := map[string]logEnd{n.cfg.NodeID: own}
	for id, r := range n.poll(n.stream.ctx, n.withoutSelf(servers)) {
		logEnds[id] = r.logEnd()
	}
	n.markUnreported(logEnds)
	return logEnds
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
	return logEnd{term: r.stats.LastTerm, index: r.stats.LastIndex, partial: r.stats.CatchingUp, hasFile: r.stats.PeersFile}
}

// logEndsCollected makes the plan. It answers with the plan, or starts the recovery if
// the operator has confirmed it.
func (a *raftActor) logEndsCollected(msg *logEndsCollected) {
	plan := planRecovery(a.cfg.NodeID, a.node.peers(), a.role.leaderID, a.cfg.poolView(), msg.logEnds)
	switch {
	case !msg.req.Confirm:
		a.recoveryReq = nil
		msg.req.Answer(plan)
	case plan.Objection != "":
		a.recoveryReq = nil
		msg.req.Refuse(errors.New(plan.Objection))
	default:
		a.node.takeRecoverySnapshot(msg.req, plan)
	}
}

// takeRecoverySnapshot takes a snapshot of the state. When the node is reopened, the
// state machine restores this snapshot and applies the entries after it again.
func (n *node) takeRecoverySnapshot(req *messages.RecoverPeers, plan messages.RecoveryPlan) {
	n.running.Go(func() {
		err := n.raft.Snapshot().Error()
		if errors.Is(err, raft.ErrNothingNewToSnapshot) {
			err = nil
		}
		n.notify(&recoverySnapshotTaken{req, plan, err})
	})
}

// recoverySnapshotTaken closes the node and opens it again with the new peer set.
func (a *raftActor) recoverySnapshotTaken(msg *recoverySnapshotTaken) {
	err := msg.err
	if err == nil && a.role.leaderID != "" {
		err = fmt.Errorf("%s has become the leader", describeServer(msg.plan, a.role.leaderID))
	}
	if err != nil {
		a.recoveryReq = nil
		a.log.Warn("the peer set was not recovered", zap.Error(err))
		msg.req.Refuse(fmt.Errorf("nothing was changed: %w", err))
		return
	}
	peers := newPeers(msg.plan)
	a.log.Warn("recovering the peer set at an operator's request: the lost servers are removed, and writes that only they had are lost",
		zap.String("peers", formatServers(peers)), zap.Int("voters_before", msg.plan.Voters))
	n, cfg, notify := a.node, a.cfg, a.notify
	cfg.forcedPeers = peers
	a.refusePending()
	a.role = role{state: messages.Follower, term: a.role.term}
	a.publish()
	a.node, a.writeErr, a.recovery = nil, nil, &recovery{msg.req, msg.plan}
	result := make(chan *openResult, 1)
	a.opening = result
	go func() {
		n.stop()
		notify(&nodeStopped{})
		next, err := open(cfg, notify)
		result <- &openResult{next, err}
		notify(&openDone{})
	}()
}

// recoveryDone takes over the node with the new peer set.
func (a *raftActor) recoveryDone(ctx actor.Context, msg *openResult) {
	r := a.recovery
	a.recovery, a.recoveryReq = nil, nil
	if msg.err != nil {
		err := fmt.Errorf("the peer set was not recovered, so the agent is exiting: %w", msg.err)
		r.req.Refuse(err)
		ctx.Request(ctx.Parent(), &messages.StartFailed{Err: err})
		return
	}
	a.node = msg.node
	a.publish()
	a.startMonitor()
	a.handleEarly(ctx)
	r.plan.Done = true
	r.req.Answer(r.plan)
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
