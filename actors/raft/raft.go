package raft

import (
	"context"
	"errors"
	"fmt"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/actors/lib/actorkit/work"
	"github.com/actor-consul/consul/actors/lib/request/limits"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/statusrpc"
)

// New returns the producer of a raft actor. The actor is ready when it has read the log
// and started raft. There may be no leader yet at that time.
func New(cfg Config) actor.Producer {
	cfg = cfg.withDefaults()
	return func() actor.Actor {
		log := cfg.Logger.Named(Name)
		return &raftActor{cfg: cfg, log: log, phase: opening, limits: limits.New(log), bootstrapExpect: cfg.BootstrapExpect}
	}
}

// raftActor owns a node. Only its mailbox goroutine uses the fields.
type raftActor struct {
	cfg    Config
	log    *zap.Logger
	notify func(any) // sends a message to this actor; any goroutine may call it

	limits    *limits.Refusals
	overrides *messages.Overrides // of the latest reload; nil before the first

	phase    phase
	node     *node            // nil unless the phase has one
	opened   chan *openResult // receives the node that is being opened
	early    []any            // messages that the node sent before the actor had received it
	recovery recovery         // from planning until reopening
	owner    mailbox.Owner
	timers   [timerKinds]mailbox.Timer

	role         role // as last published
	ready        bool // the leader actor has applied everything from earlier terms
	confirms     confirms
	leaderCtx    context.Context // canceled when this server stops leading in the current term
	endLeaderCtx context.CancelFunc
	writeErr     error                 // why the log cannot be written; nil: it can
	conditions   []statusrpc.Condition // as last reported

	bootstrapExpect  int // servers needed to bootstrap; 0: do not bootstrap
	askingPeers      bool
	bootstrapProblem string // the last problem that was logged

	changes  []*peerChange // not appended yet, oldest first
	changing *peerChange   // passed to the library, and not committed yet

	handovers []*handover
	archives  archives
	monitor   *monitoring

	noLeaderReason string // the last reason that was logged
}

var _ actor.Actor = (*raftActor)(nil)

// Messages that the actor gets from the goroutines of bridge.go and from its timers.
type (
	roleChanged   struct{ now role }
	voterAnswered struct {
		id       string
		term     uint64
		confirms bool // it accepts this server as the leader of the term
		notVoter bool // it gave no answer and is no longer a voter
	}
	logWriteStatus  struct{ err error } // nil: the log can be written again
	checkWritable   struct{}
	writableChecked struct{ err error }
	fsmFailed       struct{ err error }
)

// Receive implements actor.Actor.
func (a *raftActor) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *actor.Started:
		a.started(ctx)
	case *openDone:
		a.openDone(ctx)
	case *loadingReport:
		a.reportLoading(ctx, *msg)
	case *messages.Reconfigure:
		a.reload(msg.Overrides)
	case *superseded:
		ctx.Request(ctx.Parent(), &messages.StartFailed{Err: msg.err})
	case *actor.Stopping, *actor.Restarting:
		a.stopNode(work.Of(ctx))
	case *actor.Stopped:
	default:
		a.handle(ctx, msg)
	}
}

// handle dispatches a message. Before the actor is ready it normally receives only
// connections. Senders that already know its address may send other messages too.
func (a *raftActor) handle(ctx actor.Context, msg any) {
	if !a.phase.hasNode() {
		a.handleBeforeOpen(msg)
		return
	}
	switch msg := msg.(type) {
	case *messages.ApplyEntry:
		a.apply(msg)
	case *messages.Barrier:
		a.barrier(msg)
	case *messages.AwaitEntries:
		a.awaitEntries(msg)
	case *messages.ConfirmLeader:
		a.confirm(msg)
	case *messages.LeaderReady:
		a.leaderReady(msg)
	case *messages.RaftConnAccepted:
		a.node.stream.deliver(msg.Conn)
	case *messages.GetRaftConfiguration:
		msg.Answer(messages.RaftConfiguration{Index: a.node.journal.config.Load(), Servers: a.node.peers()})
	case *messages.PutPeer:
		a.putPeer(msg)
	case *messages.RemovePeer:
		a.removePeer(msg)
	case *messages.TransferLeadership:
		a.transfer(msg)
	case *messages.TakeSnapshot:
		a.node.takeSnapshot(msg)
	case *messages.SaveSnapshot:
		a.saveSnapshot(msg)
	case *messages.RestoreSnapshot:
		a.restoreSnapshot(msg)
	case *messages.MembersChanged:
		a.maybeBootstrap()
	case *messages.RecoverPeers:
		a.recoverPeers(msg)
	case *messages.HandOver:
		a.handOver(ctx, msg)
	case *messages.PrepareLeave:
		a.prepareLeave(msg)
	case *messages.LeavePeers:
		a.leavePeers(ctx, msg)
	default:
		a.handleOwn(ctx, msg)
	}
}

// handleOwn dispatches the messages that the actor's own goroutines and timers send.
func (a *raftActor) handleOwn(ctx actor.Context, msg any) {
	switch msg := msg.(type) {
	case *roleChanged:
		a.roleChanged(msg.now)
	case *voterAnswered:
		a.voterAnswered(msg)
	case *changesDue:
		a.advanceChanges()
	case *changeDone:
		a.changeDone(msg.change)
	case *transferDone:
		a.transferDone(msg)
	case *retryHandover: // also while there is no leader, because this server may win the election
		a.tryHandover(msg.h)
	case *handoverTimeout:
		a.handoverTimeout(msg.h)
	case *retryBootstrap:
		a.maybeBootstrap()
	case *noLeaderCheck:
		a.logNoLeader()
	case *peersAnswered:
		a.peersAnswered(msg)
	default:
		a.handleStorage(ctx, msg)
	}
}

// handleStorage dispatches the actor's own messages about its log and snapshots.
func (a *raftActor) handleStorage(ctx actor.Context, msg any) {
	switch msg := msg.(type) {
	case *archiveSaved:
		a.archiveSaved()
	case *archiveReceived:
		a.archiveReceived(msg)
	case *restoreDone:
		a.archives.restoring = false
	case *stateReplaced:
		a.stateReplaced()
	case *logEndsCollected:
		a.logEndsCollected(msg)
	case *recoverySnapshotTaken:
		a.recoverySnapshotTaken(msg)
	case *logWriteStatus:
		a.logWriteStatus(msg.err)
	case *checkWritable:
		a.node.checkWritable()
	case *writableChecked:
		a.writableChecked(msg.err)
	case *fsmFailed:
		a.fsmFailed(ctx, msg.err)
	case *checkpointDue:
		a.writeCheckpoint()
	case *seenDue:
		cfg := a.cfg
		work.Of(ctx).Latest("saving the last-seen time", func() { noteSeen(cfg) })
		a.armSeen()
	default:
		a.handleMonitor(msg)
	}
}

// handleBeforeOpen handles a message that arrives while the log is being opened. It
// refuses requests, and keeps messages from the node for handleEarly.
func (a *raftActor) handleBeforeOpen(msg any) {
	switch msg := msg.(type) {
	case messages.Refuser:
		msg.Refuse(messages.ErrUnavailable) // closes a connection; the peer then connects again
	case *messages.MembersChanged:
	case *nodeStopped:
		a.early = nil // they came from the previous node
	case *roleChanged, *voterAnswered, *logWriteStatus, *writableChecked, *fsmFailed, *clusterChosen, *clusterLearned:
		a.early = append(a.early, msg)
	default:
		a.log.Debug("not started yet", zap.String("type", fmt.Sprintf("%T", msg)))
	}
}

func (a *raftActor) publish() {
	if before := a.cfg.Status.Load(); before != nil {
		defer close(before.Replaced)
	}
	a.cfg.Status.Publish(a.node.status(a.role, a.ready, a.bootstrapExpect))
}

// roleChanged publishes the new role first and then notifies the other actors.
func (a *raftActor) roleChanged(now role) {
	before := a.role
	a.role = now
	if before.leads() && !now.leads() && len(a.handovers) == 0 {
		a.deposed(now.term == before.term)
	}
	if !before.leads() || !now.leads() || now.term != before.term {
		a.resetLeadership()
	}
	a.publish()
	for _, event := range before.events(now) {
		a.cfg.Subscribers.Tell(event)
	}
	a.advanceChanges()
	a.completeHandovers()
	a.chooseCluster()
	a.scheduleNoLeaderCheck()
}

// resetLeadership ends everything that belongs to one term as the leader.
func (a *raftActor) resetLeadership() {
	a.ready = false
	a.confirms.refuse(messages.ErrNotLeader)
	if a.endLeaderCtx != nil {
		a.endLeaderCtx()
	}
	a.leaderCtx, a.endLeaderCtx = context.WithCancel(context.Background())
}

// fsmFailed stops the agent, because the state machine has skipped an entry.
func (a *raftActor) fsmFailed(ctx actor.Context, err error) {
	var c *crash
	if errors.As(err, &c) {
		a.log.Error("the state machine has failed, stopping the agent", zap.Error(err), zap.ByteString("stack", c.stack))
	}
	ctx.Request(ctx.Parent(), &messages.StartFailed{Err: fmt.Errorf("raft: %w", err)})
}
