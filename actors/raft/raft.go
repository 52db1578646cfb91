package raft

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/limits"
	"github.com/actor-consul/consul/actors/lib/mailbox"
	"github.com/actor-consul/consul/actors/lib/work"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/statusrpc"
)

// New returns the producer of a raft actor. The actor is ready when it has read the log
// and started raft. There may be no leader yet at that time.
func New(cfg Config) actor.Producer {
	cfg = cfg.withDefaults()
	return func() actor.Actor {
		log := cfg.Logger.Named(Name)
		return &raftActor{cfg: cfg, log: log, limits: limits.New(log), bootstrapExpect: cfg.BootstrapExpect}
	}
}

// raftActor owns a node. Only its mailbox goroutine uses the fields.
type raftActor struct {
	cfg    Config
	log    *zap.Logger
	notify func(any) // sends a message to this actor; any goroutine may call it

	limits    *limits.Refusals
	overrides *messages.Overrides // of the latest reload; nil before the first

	opening chan *openResult // receives the opened node once; nil when no log is being opened
	node    *node            // nil while the log is being opened
	early   []any            // messages that the node sent before the actor had received it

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

	handovers []*handover
	archives  archives
	monitor   *monitoring

	choosingCluster bool // a clusterChosen will arrive

	recoveryReq *messages.RecoverPeers // a recovery that an operator has requested
	recovery    *recovery              // not nil while the node is reopened with a new peer set

	noLeaderReason string // the last reason that was logged

	loadingTimer, writeCheckTimer, bootstrapTimer, noLeaderTimer, seenTimer, checkpointTimer, monitorTimer *time.Timer
}

var _ actor.Actor = (*raftActor)(nil)

// Messages that the actor gets from the goroutines of bridge.go and from its timers.
type (
	openDone   struct{}
	openResult struct {
		node *node
		err  error
	}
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
	if a.node == nil {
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
		a.node.putPeer(msg)
	case *messages.RemovePeer:
		a.node.removePeer(msg)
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
	case *transferDone:
		a.transferDone(msg)
	case *retryHandover:
		a.retryHandover(msg.h)
	case *handoverTimeout:
		a.handoverTimeout(msg.h)
	case *retryBootstrap:
		a.maybeBootstrap()
	case *noLeaderCheck:
		a.logNoLeader()
	case *peersAnswered:
		a.peersAnswered(msg)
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

func (a *raftActor) started(ctx actor.Context) {
	a.notify = mailbox.Self(ctx).Tell
	result := make(chan *openResult, 1)
	a.opening = result
	cfg, notify := a.cfg, a.notify
	go func() {
		n, err := open(cfg, notify)
		if err == nil {
			noteSeen(cfg)
		}
		result <- &openResult{n, err}
		notify(&openDone{})
	}()
	a.loadingTimer = a.sendAfter(cfg.reportInterval, &loadingReport{})
}

// openDone takes over the opened node. stopNode may have taken it already.
func (a *raftActor) openDone(ctx actor.Context) {
	var msg *openResult
	select {
	case msg = <-a.opening: // a nil channel is never ready
		a.opening = nil
	default:
		return
	}
	if a.recovery != nil {
		a.recoveryDone(ctx, msg)
		return
	}
	if msg.err != nil {
		ctx.Request(ctx.Parent(), &messages.StartFailed{Err: msg.err})
		return
	}
	a.node = msg.node
	if a.bootstrapExpect > 0 && a.node.hadState {
		a.log.Info("found a raft log, so bootstrap_expect is ignored")
		a.bootstrapExpect = 0
	}
	a.publish()
	a.advertiseCluster()
	a.scheduleNoLeaderCheck()
	a.armSeen()
	a.armCheckpoint()
	a.startMonitor()
	ctx.Request(ctx.Parent(), &messages.Ready{})
	a.maybeBootstrap()
	a.handleEarly(ctx)
}

// handleEarly handles the messages that the node sent before the actor had received it.
// This server may already be the leader by now.
func (a *raftActor) handleEarly(ctx actor.Context) {
	a.applyOverrides()
	early := a.early
	a.early = nil
	for _, msg := range early {
		a.handleOwn(ctx, msg)
	}
}

// stopNode stops the node. It waits a limited time, and leaves the rest to a background task.
func (a *raftActor) stopNode(tasks *work.Group) {
	stopTimers(a.seenTimer, a.checkpointTimer)
	a.refusePending()
	a.endLeaderCtx()
	if a.recoveryReq != nil {
		a.recoveryReq.Refuse(messages.ErrLeaving)
		a.recoveryReq = nil
	}
	if a.opening != nil {
		select {
		case o := <-a.opening:
			a.node = o.node
		case <-time.After(shutdownBudget):
			opening := a.opening
			tasks.Go("opening the Raft log", func() { (<-opening).discard() })
		}
		a.opening = nil
	}
	if a.node != nil {
		n, stopped := a.node, make(chan struct{})
		tasks.Go("closing the Raft log", func() { // started first, so that the supervisor can also name a hang in stop
			<-stopped
			n.closeLate()
		})
		defer close(stopped)
		n.stop()
		a.role = role{state: messages.Shutdown, term: a.role.term}
		a.ready = false
		a.publish()
		a.node = nil
	}
}

// discard closes a node that was opened after the actor had stopped.
func (o *openResult) discard() {
	if o.node != nil {
		o.node.stop()
		o.node.closeLate()
	}
}

// refusePending refuses all requests that wait for the node.
func (a *raftActor) refusePending() {
	stopTimers(a.loadingTimer, a.writeCheckTimer, a.bootstrapTimer, a.noLeaderTimer, a.monitorTimer)
	a.noLeaderTimer = nil
	for _, h := range slices.Clone(a.handovers) {
		a.endHandover(h, "", messages.ErrLeaving)
	}
	a.refuseArchives()
	a.confirms.refuse(messages.ErrLeaving)
	a.resetLeadership()
}

// handleBeforeOpen handles a message that arrives while the log is being opened. It
// refuses requests, and keeps messages from the node for handleEarly.
func (a *raftActor) handleBeforeOpen(msg any) {
	switch msg := msg.(type) {
	case messages.Refuser:
		msg.Refuse(messages.ErrUnavailable) // closes a connection; the peer then connects again
	case *messages.MembersChanged:
	case *nodeStopped:
		a.early, a.choosingCluster = nil, false // they came from the previous node
	case *roleChanged, *voterAnswered, *logWriteStatus, *writableChecked, *fsmFailed, *clusterChosen, *clusterLearned:
		a.early = append(a.early, msg)
	default:
		a.log.Debug("not started yet", zap.String("type", fmt.Sprintf("%T", msg)))
	}
}

// sendAfter sends the actor a message after a delay.
func (a *raftActor) sendAfter(d time.Duration, msg any) *time.Timer {
	return time.AfterFunc(d, func() { a.notify(msg) })
}

func stopTimers(timers ...*time.Timer) {
	for _, t := range timers {
		if t != nil {
			t.Stop()
		}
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
		a.cfg.Leader.Tell(event)
		for _, w := range a.cfg.Watchers {
			w.Tell(event)
		}
		if _, ok := event.(*messages.NewLeader); ok {
			a.cfg.Local.Tell(event)
		}
	}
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
