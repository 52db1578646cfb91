// Package leave coordinates a graceful leave: it takes the agent out of its cluster step
// by step, before the supervisor stops the actors.
//
//	cmd, rpc, http ──BeginLeave──▶ leave ──Withdraw, HandOver, LeavePeers──▶ local, raft
//	               ◀──progress───        ──LeavePool, Drain───────────────▶ gossip, listeners
//	                                     ──LeaveEnded──▶ supervisor, which stops the actors
//
// An agent that only stops executes the steps that protect its clients, and stays a member.
//
// The supervisor provides the plan as data: each step has an owner, which is an actor,
// and a time budget. If a step fails or exceeds its budget, the actor records that and
// continues with the next step, so a leave always ends.
//
// Nothing survives a restart of the actor. The supervisor knows that a leave was in
// progress and starts it again. Every step may therefore run twice.
package leave

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/messages"
)

// Name is the name the actor is spawned under.
const Name = "leave"

// Purpose describes the actor to operators.
const Purpose = "the ordered steps of a graceful leave"

// deliveryTimeout is how long the actor waits, after the last step, for the watchers to
// confirm that they have delivered all progress.
const deliveryTimeout = 500 * time.Millisecond

// objectionTimeout leaves time for a poll of the voters.
const objectionTimeout = 5 * time.Second

var errNoResponse = errors.New("the raft actor does not respond; see `consul actors`, or leave with -force")

// Config is what the actor needs from the rest of the agent.
type Config struct {
	Logger *zap.Logger // required
	Plan   []Step      // required

	DiskLatency func() time.Duration // of the servers; optional

	Started *messages.Published[messages.LeaveStarted] // published before the first step of a leave or a stop; optional

	// Raft may object to a leave that is neither forced nor caused by a signal. It is empty on a client agent.
	Raft ask.Address[messages.Raft]
}

// A Turn holds the arguments of a step's request.
type Turn struct {
	Step   messages.StepID
	Budget time.Duration
	Force  bool
}

// Send sends a step's request to its owner.
type Send func(actor.Context, Turn)

// To pairs an owner with a request that it handles.
func To[P any](owner ask.Address[P], request func(Turn) P) Send {
	return func(ctx actor.Context, t Turn) { owner.Request(ctx, request(t)) }
}

// New returns the producer of a leave actor.
func New(cfg Config) actor.Producer {
	return func() actor.Actor {
		return &leaveActor{cfg: cfg, log: cfg.Logger.Named("agent")}
	}
}

// leaveActor executes the plan. All fields belong to the mailbox.
type leaveActor struct {
	cfg Config
	log *zap.Logger

	ctx    context.Context // cancelled when the actor stops
	cancel context.CancelFunc

	waiting     []*messages.BeginLeave // requests that wait for the result of PrepareLeave
	progress    *progress              // nil while no leave is in progress
	plan        []Step                 // the steps of the leave in progress
	verb, done  string                 // what the agent does, and has done after the last step, for the log
	force       bool
	watchers    []chan messages.LeaveProgress
	undelivered int // watchers that have not confirmed the delivery of all progress
	timer       mailbox.Timer
}

var _ actor.Actor = (*leaveActor)(nil)

// Messages that the actor sends to itself.
type (
	objectionChecked struct{ objection error }

	overdue         struct{ step messages.StepID } // the step has exceeded its budget
	delivered       struct{}                       // a watcher has delivered all progress
	deliveryOverdue struct{}                       // deliveryTimeout has passed
)

// Receive implements actor.Actor.
func (a *leaveActor) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *actor.Started:
		a.ctx, a.cancel = context.WithCancel(context.Background())
		ctx.Request(ctx.Parent(), &messages.Ready{})
	case *messages.BeginLeave:
		a.begin(ctx, msg)
	case *objectionChecked:
		a.objectionChecked(ctx, msg.objection)
	case *messages.StepDone:
		a.stepDone(ctx, msg)
	case *overdue:
		a.stepDone(ctx, &messages.StepDone{Step: msg.step, Err: fmt.Errorf("timed out after %v", a.plan[msg.step].Budget)})
	case *delivered:
		a.delivered(ctx)
	case *deliveryOverdue:
		a.end(ctx)
	case *actor.Stopping, *actor.Restarting:
		a.cancel()
		a.objectionChecked(ctx, messages.ErrUnavailable)
		a.closeWatchers()
	case *actor.Stopped, *actor.DeadLetterResponse: // if the owner has stopped, its step exceeds the budget
	default:
		mailbox.Unhandled(a.log, msg)
	}
}

// begin starts a leave. It checks for an objection first, unless the leave is already in
// progress, is forced, or was caused by a signal.
func (a *leaveActor) begin(ctx actor.Context, msg *messages.BeginLeave) {
	if a.progress != nil || msg.Force || msg.Signal || !a.cfg.Raft.Exists() {
		a.leave(ctx, msg)
		return
	}
	if a.waiting = append(a.waiting, msg); len(a.waiting) > 1 {
		return
	}
	self := mailbox.Self(ctx)
	go func() {
		asking, cancel := context.WithTimeoutCause(a.ctx, objectionTimeout, errNoResponse)
		defer cancel()
		_, err := ask.Do(asking, a.cfg.Raft, &messages.PrepareLeave{})
		self.Tell(&objectionChecked{cmp.Or(context.Cause(asking), err)})
	}()
}

// objectionChecked answers the requests that waited for the check. If a forced leave has
// started in the meantime, the objection no longer matters.
func (a *leaveActor) objectionChecked(ctx actor.Context, objection error) {
	waiting := a.waiting
	a.waiting = nil
	for _, msg := range waiting {
		if a.progress == nil && objection != nil {
			a.log.Warn("not leaving", zap.Error(objection))
			msg.Refuse(objection)
			continue
		}
		a.leave(ctx, msg)
	}
}

// leave starts the plan, unless it is running already, and lets the requester watch it.
func (a *leaveActor) leave(ctx actor.Context, msg *messages.BeginLeave) {
	first := a.progress == nil
	if first {
		if a.plan, a.verb, a.done = a.cfg.Plan, "leave", "left"; msg.Stay {
			a.plan, a.verb, a.done = stopping(a.cfg.Plan), "stop", "drained"
		}
		if a.cfg.DiskLatency != nil {
			a.plan = scaled(a.plan, a.cfg.DiskLatency())
		}
		a.progress = newProgress(a.plan)
		a.force = msg.Force
		if a.cfg.Started != nil {
			a.cfg.Started.Publish(&messages.LeaveStarted{Begin: *msg.Repeat()})
		}
	}
	if msg.Expected() {
		msg.Answer(messages.LeaveBegun{Progress: a.watch(), Delivered: a.onDelivered(ctx)})
	}
	if first {
		if msg.Stay {
			a.log.Info("stopping without leaving: "+msg.Why, logfield.Reason(msg.Why))
		} else {
			a.log.Info("leaving: "+msg.Why, logfield.Reason(msg.Why))
		}
		ctx.Request(ctx.Parent(), &messages.LeaveStarted{Begin: *msg.Repeat()})
		a.step(ctx)
	}
}

// watch returns a channel that receives the progress, including the steps that have ended
// already. It has room for the whole plan.
func (a *leaveActor) watch() <-chan messages.LeaveProgress {
	w := make(chan messages.LeaveProgress, 2*len(a.plan))
	for _, line := range a.progress.ended {
		w <- line
	}
	if a.progress.current >= len(a.plan) { // all steps have ended
		close(w)
		return w
	}
	a.watchers = append(a.watchers, w)
	a.undelivered++
	return w
}

func (a *leaveActor) onDelivered(ctx actor.Context) func() {
	self := mailbox.Self(ctx)
	return func() { self.Tell(&delivered{}) }
}

// step starts the next step of the plan. After the last one it ends the leave.
func (a *leaveActor) step(ctx actor.Context) {
	line, more := a.progress.next(time.Now())
	if !more {
		a.log.Info(a.done + "; stopping")
		a.closeWatchers()
		a.timer.Set(ctx, deliveryTimeout, &deliveryOverdue{})
		a.maybeEnd(ctx)
		return
	}
	a.report(line)
	at := a.progress.current
	a.timer.Set(ctx, a.plan[at].Budget, &overdue{messages.StepID(at)})
	a.requestStep(ctx, at)
	if next := at + 1; next < len(a.plan) && a.plan[next].Ahead {
		a.requestStep(ctx, next)
	}
}

// requestStep sends the request for a step to its owner. An answer that arrives before
// the step has started is ignored.
func (a *leaveActor) requestStep(ctx actor.Context, at int) {
	a.plan[at].Send(ctx, Turn{Step: messages.StepID(at), Budget: a.plan[at].Budget, Force: a.force})
}

func (a *leaveActor) stepDone(ctx actor.Context, msg *messages.StepDone) {
	if a.progress == nil {
		return
	}
	line, ok := a.progress.done(time.Now(), msg)
	if !ok {
		return
	}
	if line.Err != "" {
		a.log.Warn(a.verb+": could not "+line.Step, zap.String("error", line.Err), zap.Duration("took", line.Took),
			logfield.Step(line.Step), logfield.Owner(line.Owner))
	} else {
		a.log.Info(a.verb+": "+line.Step, zap.String("done", line.Note), zap.Duration("took", line.Took),
			logfield.Step(line.Step), logfield.Owner(line.Owner))
	}
	a.report(line)
	a.step(ctx)
}

// report sends a line to all watchers. Their channels have room for the whole plan.
func (a *leaveActor) report(line messages.LeaveProgress) {
	for _, w := range a.watchers {
		select {
		case w <- line:
		default:
		}
	}
}

func (a *leaveActor) delivered(ctx actor.Context) {
	a.undelivered--
	a.maybeEnd(ctx)
}

// maybeEnd ends the leave if all steps have ended and all watchers have confirmed
// delivery.
func (a *leaveActor) maybeEnd(ctx actor.Context) {
	if a.progress != nil && a.progress.current >= len(a.plan) && a.undelivered <= 0 {
		a.end(ctx)
	}
}

func (a *leaveActor) end(ctx actor.Context) {
	a.timer.Stop()
	ctx.Request(ctx.Parent(), &messages.LeaveEnded{Report: a.progress.ended})
}

func (a *leaveActor) closeWatchers() {
	for _, w := range a.watchers {
		close(w)
	}
	a.watchers = nil
}
