package supervisor

import (
	"fmt"
	"runtime/pprof"
	"strings"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/leave"
	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/actors/lib/util/metric"
	"github.com/actor-consul/consul/actors/lib/util/tick"
	"github.com/actor-consul/consul/messages"
)

const (
	// hungStopBudget replaces the stop timeout of an actor that is known to hang.
	hungStopBudget = time.Second
	// maxHungMailbox is the number of waiting messages above which requests to a hung actor are rejected.
	maxHungMailbox = 10_000
)

// serverRole lets the root act on a hang without harming the cluster.
type serverRole interface {
	restoring() bool   // a snapshot is being restored, which may slow down any actor
	canHandOver() bool // this server leads, and there is another voter

	// The root calls these on another goroutine, because they block.
	handOver() error
	mayExit(turn int) error // returns the reason to keep running
}

// hungActor is a child that is stuck in one message, or that has such a child.
type hungActor struct {
	handling
	state hangState
}

// describe returns the text for `consul actors`.
func (h *hungActor) describe(name string) string {
	text := fmt.Sprintf("stuck in %v since %s", h.message, h.since.UTC().Format(time.RFC3339))
	if child, ok := strings.CutPrefix(h.actor.Id, path(name)+"/"); ok {
		text += " (child " + child + ")"
	}
	return text
}

type (
	sampleDue   struct{ at time.Time }
	exitAllowed struct {
		i    int
		hung *hungActor
	}
)

func (r *root) scheduleSample(ctx actor.Context) {
	wait := tick.Align(sampleInterval)
	r.timer.Set(ctx, wait, &sampleDue{time.Now().Add(wait)})
}

// sample looks for hung actors while the agent runs. Starting and stopping have their own timeouts.
func (r *root) sample(ctx actor.Context, due *sampleDue) {
	r.scheduleSample(ctx)
	now := time.Now()
	excused := now.Sub(due.at) > maxSampleDelay || r.server != nil && r.server.restoring()
	for i := range r.states {
		s := &r.states[i]
		r.updateHang(i, s.activity.sample(now))
		s.rejecting.Store(s.hung != nil && s.counter.waiting() > maxHungMailbox)
		if s.hung != nil && !excused && r.lifecycle.phase == running {
			r.treatHang(ctx, i)
		}
	}
	r.publishConditions(now)
}

// updateHang reports the beginning and the end of a hang.
func (r *root) updateHang(i int, longest handling) {
	name, s := r.children[i].name, &r.states[i]
	switch stuck := longest.samples > hungAfter; {
	case s.hung != nil && (!stuck || !longest.since.Equal(s.hung.since)):
		took := time.Since(s.hung.since).Round(time.Second)
		s.status.recordFailure(s.hung.since, fmt.Sprintf("was stuck in %v for %v", s.hung.message, took))
		s.hung = nil
		r.report(Event{Kind: Resumed, Actor: name, Took: took})
	case s.hung == nil && stuck:
		s.hung = &hungActor{handling: longest}
		s.status.recordFailure(longest.since, s.hung.describe(name))
		metric.ActorHung.With(name).Add(1)
		r.report(Event{Kind: Hung, Actor: name, Took: time.Since(longest.since), Doing: s.status.lastFailure})
		go logBusyStacks(r.log)
	}
}

func (r *root) treatHang(ctx actor.Context, i int) {
	c, hung, server := r.children[i], r.states[i].hung, r.server
	if c.name == leave.Name && r.leaving != nil { // the leave plan will never end
		r.giveUp(ctx, &exitAllowed{i, hung})
		return
	}
	log, self := r.log.With(zap.String("actor", c.name)), mailbox.Self(ctx)
	switch hung.state.advance(c.onHang, server != nil && server.canHandOver()) {
	case handOver:
		log.Warn("transferring leadership, because an actor with leader duties is hung")
		go func() {
			if err := server.handOver(); err != nil {
				log.Error("cannot transfer leadership", zap.Error(err))
			}
		}()
	case considerExit:
		turn := hung.state.turn()
		go func() {
			if server != nil {
				if err := server.mayExit(turn); err != nil {
					log.Error("an actor is still hung; restart the agent when that is safe", zap.NamedError("not_exiting_because", err))
					return
				}
			}
			self.Tell(&exitAllowed{i, hung})
		}()
	}
}

// giveUp ends the agent, unless the actor has resumed. A second instance cannot replace it, because the first may still wake up.
func (r *root) giveUp(ctx actor.Context, msg *exitAllowed) {
	if name := r.children[msg.i].name; r.lifecycle.phase == running && r.states[msg.i].hung == msg.hung {
		r.report(Event{Kind: Lost, Actor: name})
		r.stopAll(ctx, fmt.Errorf("%s cannot continue: %s", name, msg.hung.describe(name)))
	}
}

// logBusyStacks logs where the actors are in their handlers, because an exit destroys that evidence.
func logBusyStacks(log *zap.Logger) {
	var all, busy strings.Builder
	_ = pprof.Lookup("goroutine").WriteTo(&all, 1) // a Builder does not fail
	for stack := range strings.SplitAfterSeq(all.String(), "\n\n") {
		if strings.Contains(stack, "(*guard).Receive") {
			busy.WriteString(stack)
		}
	}
	log.Warn("stack traces of the actors that are handling a message", zap.String("stacks", busy.String()))
}

// rejectingMailbox keeps requests from piling up without limit behind a hung actor.
type rejectingMailbox struct {
	actor.Mailbox
	name      string
	rejecting *atomic.Bool
}

// PostUserMessage implements actor.Mailbox. It never drops a message whose sender would not find out.
func (m *rejectingMailbox) PostUserMessage(msg any) {
	if m.rejecting.Load() {
		if request, ok := actor.UnwrapEnvelopeMessage(msg).(awaitedRequest); ok && request.Expected() {
			request.Refuse(fmt.Errorf("the %s actor is hung; see `consul actors`: %w", m.name, messages.ErrUnavailable))
			return
		}
	}
	m.Mailbox.PostUserMessage(msg)
}

type awaitedRequest interface {
	messages.Refuser
	Expected() bool
}
