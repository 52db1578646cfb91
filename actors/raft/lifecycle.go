package raft

import (
	"fmt"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/actors/lib/actorkit/work"
	"github.com/actor-consul/consul/messages"
)

// Messages from the goroutine that opens the node.
type (
	nodeStopped struct{} // follows the last message of the previous node
	openDone    struct{}
)

type openResult struct {
	node *node
	err  error
}

// advance makes a transition of state_phase.go.
func (a *raftActor) advance(event phaseEvent) {
	next := a.phase.after(event)
	if next == "" {
		panic(fmt.Sprintf("raft: %q cannot happen in the phase %q", event, a.phase))
	}
	a.phase = next
}

// resume ends a start or a recovery.
func (a *raftActor) resume() {
	a.recovery = recovery{}
	if a.node.listed.Load() != nil {
		a.advance(resumedWithFile)
	} else {
		a.advance(resumed)
	}
}

func (a *raftActor) started(ctx actor.Context) {
	a.notify, a.owner = mailbox.Self(ctx).Tell, ctx
	a.openNode(a.cfg)
	a.setTimer(loadingTimer, a.cfg.reportInterval, &loadingReport{})
}

// openNode opens a node in the background, after it has closed the current one.
func (a *raftActor) openNode(cfg Config) {
	previous, result, notify := a.node, make(chan *openResult, 1), a.notify
	a.node, a.opened = nil, result
	go func() {
		if previous != nil {
			previous.stop()
			notify(&nodeStopped{})
		}
		n, err := open(cfg, notify)
		if err == nil {
			noteSeen(cfg)
		}
		result <- &openResult{n, err}
		notify(&openDone{})
	}()
}

// openDone receives the opened node, unless stopNode has done so.
func (a *raftActor) openDone(ctx actor.Context) {
	if !a.phase.opens() || len(a.opened) == 0 {
		return
	}
	result, recovered := <-a.opened, a.recovery
	if result.err != nil {
		a.openFailed(ctx, result.err)
		return
	}
	a.runNode(result.node)
	if recovered.req == nil {
		ctx.Request(ctx.Parent(), &messages.Ready{})
	}
	a.handleEarly(ctx)
	if recovered.req != nil {
		recovered.plan.Done = true
		recovered.req.Answer(recovered.plan)
	}
}

func (a *raftActor) openFailed(ctx actor.Context, err error) {
	if a.phase == reopening {
		err = fmt.Errorf("the peer set was not recovered, so the agent is exiting: %w", err)
		a.recovery.fail(err)
	}
	a.advance(stopRequested)
	ctx.Request(ctx.Parent(), &messages.StartFailed{Err: err})
}

// runNode starts all periodic work for a node, after a start and after a recovery. suspend ends it.
func (a *raftActor) runNode(n *node) {
	a.node, a.writeErr = n, nil
	a.resume()
	if a.bootstrapExpect > 0 && n.hadState {
		a.log.Info("found a raft log, so bootstrap_expect is ignored")
		a.bootstrapExpect = 0
	}
	a.publish()
	a.advertiseCluster()
	a.applyOverrides()
	a.scheduleNoLeaderCheck()
	a.armSeen()
	a.armCheckpoint()
	a.startMonitor()
	a.maybeBootstrap()
}

// handleEarly handles the messages that the node sent before the actor had received it.
// This server may already be the leader by now.
func (a *raftActor) handleEarly(ctx actor.Context) {
	early := a.early
	a.early = nil
	for _, msg := range early {
		a.handleOwn(ctx, msg)
	}
}

// suspend stops all timers, and rejects the requests that wait for the node.
func (a *raftActor) suspend() {
	for kind := range a.timers {
		a.timers[kind].Stop()
	}
	for _, h := range slices.Clone(a.handovers) {
		a.endHandover(h, "", messages.ErrLeaving)
	}
	a.refuseArchives()
	a.refuseChanges()
	a.confirms.refuse(messages.ErrLeaving)
	a.resetLeadership()
}

// stopNode stops the node. It waits a limited time, and leaves the rest to a background task.
func (a *raftActor) stopNode(tasks *work.Group) {
	a.suspend()
	a.endLeaderCtx()
	a.recovery.fail(messages.ErrLeaving)
	if opened := a.opened; a.phase.opens() && opened != nil {
		select {
		case o := <-opened:
			a.node = o.node
		case <-time.After(shutdownBudget):
			tasks.Go("opening the Raft log", func() { (<-opened).discard() })
		}
	}
	a.advance(stopRequested)
	if a.node == nil {
		return
	}
	n, closed := a.node, make(chan struct{})
	tasks.Go("closing the Raft log", func() { // started first, so that the supervisor can also name a hang in stop
		<-closed
		n.closeLate()
	})
	defer close(closed)
	n.stop()
	a.role = role{state: messages.Shutdown, term: a.role.term}
	a.publish()
	a.node = nil
}

// discard closes a node that was opened after the actor had stopped.
func (o *openResult) discard() {
	if o.node != nil {
		o.node.stop()
		o.node.closeLate()
	}
}
