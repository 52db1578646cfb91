package supervisor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/leave"
	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/actors/lib/actorkit/msgtrace"
	"github.com/actor-consul/consul/actors/lib/actorkit/work"
	"github.com/actor-consul/consul/actors/lib/util/metric"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/statusrpc"
)

// child is one line of the tree.
type child struct {
	name       string
	purpose    string
	policy     restartPolicy
	build      func() actor.Producer // returns produce; only called if the agent has the actor
	produce    actor.Producer
	stopWithin time.Duration // the time limit for stopping; zero means stopBudget
	onHang     hangPolicy
	served     func() int64 // see messages.ActorInfo; optional
	activity   *activity    // only for an actor that shares it with its children

	omit        bool // the agent's role uses another row of the tree with this name
	reconfigure bool // gets a Reconfigure when the configuration has changed
}

const (
	stopBudget     = 5 * time.Second
	slowStopBudget = 30 * time.Second // replaces stopBudget for unfinished background work, until an actor is abandoned
	startBudget    = 60 * time.Second // since the start, or since the actor has last advanced
)

// root is the actor at the top of the tree. It starts the children in order, restarts
// those that fail, and stops them in the opposite order. lifecycle and the restart
// policies decide what it does next.
type root struct {
	log      *zap.Logger
	children []child
	reload   func(context.Context) (*messages.Reconfigure, messages.ReloadReport, error)
	trace    func(Event)
	tracer   *msgtrace.Tracer
	server   serverRole // nil unless the agent is a server

	startResult chan<- error  // gets nil when all children run, or the reason why they do not; buffered
	result      chan<- result // buffered

	reloads      []*messages.Reload // the first is running
	cancelReload context.CancelFunc // abandons the running reload, if it is still reading

	conditions conditionTable
	published  *messages.Published[[]statusrpc.Condition] // optional

	lifecycle  *lifecycle
	states     []childState
	indexByPID map[string]int
	err        error // why the agent ends; nil if it was told to
	leaving    *messages.LeaveStarted
	timer      mailbox.Timer // one is enough: one child starts or stops at a time, and samples are taken only in between
	startedAt  time.Time
	stopOrder  []string // the children that have stopped
	ran        bool     // the start has succeeded
}

// childState is what the root knows about a child.
type childState struct {
	pid           *actor.PID
	counter       messageCounter
	dispatcher    *pinnedDispatcher
	status        actorStatus
	stoppingSince time.Time
	work          *work.Group
	lost          bool // it was given up, so the event Lost replaces Stopping and Stopped
	terminated    bool // its mailbox has ended, but perhaps not its work

	activity  *activity
	hung      *hungActor  // nil while the actor makes progress
	rejecting atomic.Bool // read by the actor's rejectingMailbox

	restart      restartRequest
	restartTimer mailbox.Timer
}

// unfinished describes the child's background work, or returns "" if it has none.
func (s *childState) unfinished() string { return strings.Join(s.work.Unfinished(), "; ") }

// result is how the agent has ended.
type result struct {
	err       error
	unstopped []string // the actors that did not stop in time, with their unfinished work
}

// The messages that the root sends to itself, or that Agent sends.
type (
	stopAgent    struct{ err error }
	restartDue   struct{ i int }
	startTimeout struct { // the child should be ready, or have advanced
		i     int
		doing string // what it was doing when it last advanced; empty: it never has
	}
	stopTimeout         struct{ i int } // the child should have stopped by now
	workEnded           struct{ i int } // the background work of a terminated child has ended
	configurationLoaded struct {
		request  *messages.Reload
		settings *messages.Reconfigure
		report   messages.ReloadReport
		err      error
	}
)

var (
	_ actor.Actor              = (*root)(nil)
	_ actor.SupervisorStrategy = (*root)(nil)
)

// Receive implements actor.Actor.
func (r *root) Receive(ctx actor.Context) { //nolint:funlen // a table
	defer r.tracer.Begin(ctx).End()
	switch msg := ctx.Message().(type) {
	case *actor.Started:
		r.startedAt = time.Now()
		r.perform(ctx, r.lifecycle.begin())
	case *messages.Ready:
		r.ready(ctx)
	case *messages.StartAdvanced:
		r.startAdvanced(ctx, msg)
	case *messages.StartFailed:
		r.startFailed(ctx, msg)
	case *actor.Terminated:
		r.terminated(ctx, msg.Who)
	case *workEnded:
		r.childStopped(ctx, msg.i)
	case *restartDue:
		r.restart(ctx, msg)
	case *startTimeout:
		r.startOverdue(ctx, msg)
	case *stopTimeout:
		r.stopOverdue(ctx, msg.i)
	case *sampleDue:
		r.sample(ctx, msg)
	case *exitAllowed:
		r.giveUp(ctx, msg)
	case *stopAgent:
		r.stopAll(ctx, msg.err)
	case *messages.LeaveStarted:
		r.leaving = msg
	case *messages.LeaveEnded:
		r.stopAll(ctx, nil)
	case *statusrpc.SetConditions:
		r.conditions.set(msg, time.Now())
	case *statusrpc.ObserveCondition:
		r.conditions.observe(msg, time.Now())
	case *instanceReplaced:
		r.conditions.forget(msg.name)
	case *messages.ListActors:
		msg.Answer(r.describe(msg))
	case *messages.RestartActor:
		r.requestRestart(ctx, msg)
	case *messages.Reload:
		r.queueReload(ctx, msg)
	case *configurationLoaded:
		r.reconfigure(ctx, msg)
		r.nextReload(ctx)
	default:
		mailbox.Unhandled(r.log, msg)
	}
}

// perform executes an action of the lifecycle.
func (r *root) perform(ctx actor.Context, a action) {
	switch a.kind {
	case startChild:
		r.start(ctx, a.child)
	case stopChild:
		r.stop(ctx, a.child)
	case reportRunning:
		r.ran = true
		r.scheduleSample(ctx)
		r.report(Event{Kind: Running})
		r.startResult <- nil
	case reportStopped:
		r.finish(ctx)
	}
}

func (r *root) start(ctx actor.Context, i int) {
	c, s := r.children[i], &r.states[i]
	s.dispatcher = newPinnedDispatcher(c.name)
	s.status.state = messages.ActorStarting
	s.status.startedAt = time.Now()
	s.activity = cmp.Or(c.activity, new(activity))
	s.activity.tracer = r.tracer
	s.work = work.At(ctx.ActorSystem(), ctx.ActorSystem().NewLocalPID(path(c.name)))
	props := mailbox.Props(guarded(forgetOnRestart(mailbox.Self(ctx), c), r.log.Named(c.name).With(logfield.Actor(c.name)), s.activity),
		actor.WithMailbox(deferMessages(func() actor.Mailbox {
			return &rejectingMailbox{newMailbox(&s.counter), c.name, &s.rejecting}
		})),
		actor.WithDispatcher(s.dispatcher))
	r.indexByPID[ctx.Self().Id+"/"+c.name] = i // the child may send messages before SpawnNamed returns
	pid, err := ctx.SpawnNamed(props, c.name)
	if err != nil {
		r.stopAll(ctx, fmt.Errorf("start %s: %w", c.name, err))
		return
	}
	s.pid = pid
	r.timer.Set(ctx, startBudget, &startTimeout{i: i})
}

func (r *root) ready(ctx actor.Context) {
	i, ok := r.sender(ctx)
	if !ok || !r.lifecycle.started[i] || r.lifecycle.phase == stopping {
		return
	}
	s := &r.states[i]
	if s.status.state == messages.ActorRestarting || s.status.state == messages.ActorStopping {
		return // sent before the failure, and overtaken by it
	}
	s.status.state = messages.ActorRunning
	s.restart.ready()
	r.report(Event{Kind: Started, Actor: r.children[i].name, Took: time.Since(s.status.startedAt)})
	if r.leaving != nil && r.children[i].name == leave.Name {
		ctx.Send(s.pid, r.leaving.Begin.Repeat())
	}
	r.perform(ctx, r.lifecycle.childReady(i))
}

// startAdvanced gives a child more time to start. There is no limit for a child that advances: a
// large state takes long to restore.
func (r *root) startAdvanced(ctx actor.Context, msg *messages.StartAdvanced) {
	i, ok := r.sender(ctx)
	if !ok || r.lifecycle.phase != starting || i != r.lifecycle.current {
		return
	}
	r.timer.Set(ctx, startBudget, &startTimeout{i, msg.Doing})
	r.report(Event{Kind: Advanced, Actor: r.children[i].name, Took: time.Since(r.states[i].status.startedAt), Doing: msg.Doing})
}

// startFailed ends the agent, unless an operator has restarted the child. The child has reported that
// a retry would not help.
func (r *root) startFailed(ctx actor.Context, msg *messages.StartFailed) {
	if i, ok := r.sender(ctx); ok {
		r.states[i].status.recordFailure(time.Now(), msg.Err)
		if r.states[i].restart.begun {
			r.restartFailed(ctx, i, msg.Err)
			return
		}
	}
	r.stopAll(ctx, msg.Err)
}

func (r *root) startOverdue(ctx actor.Context, msg *startTimeout) {
	name := r.children[msg.i].name
	if msg.doing != "" {
		r.stopAll(ctx, fmt.Errorf("%s made no progress for %v while starting: %s", name, startBudget, msg.doing))
		return
	}
	r.stopAll(ctx, fmt.Errorf("%s was not ready within %v", name, startBudget))
}

// stopAll starts to stop the children in order. err is nil if the agent was told to stop.
func (r *root) stopAll(ctx actor.Context, err error) {
	if r.err == nil {
		r.err = err
	}
	for i := range r.states {
		r.states[i].restart.cancel()
	}
	r.perform(ctx, r.lifecycle.beginStop())
}

func (r *root) stop(ctx actor.Context, i int) {
	c, s := r.children[i], &r.states[i]
	r.markStopping(i)
	if s.pid == nil { // it could not be spawned
		r.terminated(ctx, ctx.ActorSystem().NewLocalPID(path(c.name)))
		return
	}
	budget := cmp.Or(c.stopWithin, stopBudget)
	if s.hung != nil {
		budget = hungStopBudget
	}
	r.timer.Set(ctx, budget, &stopTimeout{i})
	if !s.terminated {
		ctx.Stop(s.pid)
	}
}

// markStopping records that a child is stopping. A second call changes nothing.
func (r *root) markStopping(i int) {
	s := &r.states[i]
	if s.status.state == messages.ActorStopping {
		return
	}
	s.status.state = messages.ActorStopping
	s.stoppingSince = time.Now()
	if !s.lost {
		r.report(Event{Kind: Stopping, Actor: r.children[i].name})
	}
}

// terminated handles the end of a child's mailbox. The child counts as stopped once its background work has also ended. If the root is
// not stopping it, the child was given up, and the agent ends.
func (r *root) terminated(ctx actor.Context, pid *actor.PID) {
	i, ok := r.indexByPID[pid.Id]
	if !ok || r.states[i].terminated {
		return
	}
	c, s := r.children[i], &r.states[i]
	s.terminated, s.lost = true, r.lifecycle.phase < stopping
	s.dispatcher.stop()
	self, ended := mailbox.Self(ctx), s.work.Close()
	select {
	case <-ended:
		r.childStopped(ctx, i)
	default:
		go func() {
			<-ended
			self.Tell(&workEnded{i})
		}()
	}
	if s.lost {
		r.report(Event{Kind: Lost, Actor: c.name})
		r.stopAll(ctx, fmt.Errorf("%s cannot continue: %s", c.name, s.status.lastFailure))
	}
}

func (r *root) childStopped(ctx actor.Context, i int) {
	name, s := r.children[i].name, &r.states[i]
	if r.lifecycle.phase == stopping && !s.lost {
		r.report(Event{Kind: Stopped, Actor: name, Took: time.Since(s.stoppingSince)})
	}
	s.status.state = messages.ActorStopped
	r.stopOrder = append(r.stopOrder, name)
	r.perform(ctx, r.lifecycle.childStopped(i))
}

// stopOverdue abandons a child, unless it may be waiting for a slow disk. A hung disk looks the same, but delays the stop only once.
func (r *root) stopOverdue(ctx actor.Context, i int) {
	s := &r.states[i]
	took := time.Since(s.stoppingSince)
	if took < slowStopBudget && s.unfinished() != "" && s.hung == nil && !r.lifecycle.hasAbandoned() {
		r.timer.Set(ctx, slowStopBudget-took, &stopTimeout{i})
		return
	}
	r.report(Event{Kind: Overdue, Actor: r.children[i].name, Took: took, Doing: s.unfinished()})
	r.perform(ctx, r.lifecycle.childOverdue(i))
}

// finish reports the result. The root stops itself only if all children have stopped,
// because a stop waits for the children.
func (r *root) finish(ctx actor.Context) {
	r.timer.Stop()
	res := result{err: r.err}
	for _, i := range r.lifecycle.unstopped() {
		name := r.children[i].name
		if doing := r.states[i].unfinished(); doing != "" {
			name += " (still " + doing + ")"
		}
		res.unstopped = append(res.unstopped, name)
	}
	r.report(Event{Kind: Ended})
	if r.ran { // after a failed start, the line would only distract from the error
		r.log.Info("actors stopped in this order: "+strings.Join(r.stopOrder, ", "), logfield.StopOrder(r.stopOrder))
	}
	select {
	case r.startResult <- errors.Join(r.err, errStopped):
	default: // the start has already succeeded
	}
	r.result <- res
	if len(res.unstopped) == 0 {
		ctx.Stop(ctx.Self())
	}
}

// errStopped is a part of the error of Start if the agent was stopped before all children
// were running.
var errStopped = errors.New("stopped while starting")

// HandleFailure implements actor.SupervisorStrategy. It runs on the goroutine of the root
// when a child has panicked.
func (r *root) HandleFailure(_ *actor.ActorSystem, sup actor.Supervisor, pid *actor.PID, _ *actor.RestartStatistics, reason, _ any) {
	i, ok := r.indexByPID[pid.Id]
	if !ok {
		sup.StopChildren(pid)
		return
	}
	if r.lifecycle.phase == stopping { // the child stops earlier than planned, and is not restarted
		r.markStopping(i)
		sup.StopChildren(pid)
		return
	}
	c, s := r.children[i], &r.states[i]
	s.counter.handled.Add(1) // the mailbox does not count a message whose handler panics
	now := time.Now()
	s.status.recordFailure(now, reason)
	r.recordCrash(c.name, now)
	wait, restart := c.policy.afterFailure(&s.status.failures, now.Sub(s.status.startedAt), rand.Float64())
	if !restart {
		s.status.state = messages.ActorStopping // rejects restart requests, which would revive the stopped child
		sup.StopChildren(pid)
		return
	}
	metric.ActorRestarted.With(c.name).Add(1)
	r.report(Event{Kind: Restarting, Actor: c.name, Took: wait})
	r.scheduleRestart(sup.(actor.Context), i, wait)
}

// scheduleRestart restarts a child after a crash, a request or a failed start. It replaces a restart that is not yet due.
func (r *root) scheduleRestart(ctx actor.Context, i int, wait time.Duration) {
	s := &r.states[i]
	s.status.state = messages.ActorRestarting
	s.status.restarts++
	s.restartTimer.Set(ctx, wait, &restartDue{i})
}

func (r *root) restart(ctx actor.Context, due *restartDue) {
	s := &r.states[due.i]
	if r.lifecycle.phase == stopping || s.status.state != messages.ActorRestarting {
		return
	}
	if sup, ok := ctx.(actor.Supervisor); ok {
		s.status.state = messages.ActorStarting
		s.status.startedAt = time.Now()
		sup.RestartChildren(s.pid)
	}
}

func (r *root) sender(ctx actor.Context) (i int, ok bool) {
	if ctx.Sender() == nil {
		return 0, false
	}
	i, ok = r.indexByPID[ctx.Sender().Id]
	return i, ok
}

func (r *root) report(e Event) {
	e.log(r.log)
	if r.trace != nil {
		r.trace(e)
	}
}
