package mailbox

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/ctxext"

	"github.com/actor-consul/consul/actors/lib/util/wallclock"
)

// A Timer sends its actor a message after a delay. The zero value is ready. Only the actor may call its methods, not its goroutines.
//
// The actor never receives the message once the timer has been set again or stopped, even if the message was already in the mailbox.
// All timers stop when the actor stops or restarts. A handler therefore needs no check for stale messages. But an actor that sets its
// timer again for every message never receives it while the mailbox has a backlog.
type Timer struct{ alarm *alarm }

// Owner is the part of an actor's context that a Timer needs. The actor may keep it for methods that have no context.
type Owner interface {
	ActorSystem() *actor.ActorSystem
	Self() *actor.PID
	Get(ctxext.ContextExtensionID) ctxext.ContextExtension
}

// Set schedules msg, and cancels the previous message.
func (t *Timer) Set(owner Owner, delay time.Duration, msg any) {
	t.set(owner, msg, func(fire func()) func() {
		timer := time.AfterFunc(delay, fire)
		return func() { timer.Stop() }
	})
}

// SetDate is Set for a date on the wall clock, such as a certificate's renewal. It waits at least for pause; see wallclock.Sleep.
func (t *Timer) SetDate(owner Owner, date time.Time, pause time.Duration, msg any) {
	t.set(owner, msg, func(fire func()) func() { return wallclock.AfterFunc(date, pause, fire) })
}

// After schedules a message that only the actor's stop or restart cancels.
func After(owner Owner, delay time.Duration, msg any) { new(Timer).Set(owner, delay, msg) }

// Stop cancels the pending message, if there is one.
func (t *Timer) Stop() {
	if t.Pending() {
		t.alarm.stop()
		delete(t.alarm.of.pending, t.alarm)
	}
}

// Pending reports whether the actor has yet to receive the message. It is false while the actor handles it.
func (t *Timer) Pending() bool { return t.alarm != nil && t.alarm.of.pending[t.alarm] }

func (t *Timer) set(owner Owner, msg any, start func(fire func()) (stop func())) {
	t.Stop()
	all := owner.Get(alarmsID).(*alarms) // panics unless the actor was spawned with Props
	if all.pending == nil {
		return
	}
	a, root, self := &alarm{of: all, msg: msg}, owner.ActorSystem().Root, owner.Self()
	a.stop = start(func() { root.Send(self, a) })
	t.alarm, all.pending[a] = a, true
}

// An alarm is one setting of a Timer. It stands in for its message in the mailbox.
type alarm struct {
	of   *alarms
	msg  any
	stop func()
}

// alarms is the extension of an actor's context that holds its pending alarms.
type alarms struct {
	pending map[*alarm]bool // nil once the instance has been told to stop or restart
}

var alarmsID = ctxext.NextContextExtensionID()

// ExtensionID implements ctxext.ContextExtension.
func (*alarms) ExtensionID() ctxext.ContextExtensionID { return alarmsID }

func (all *alarms) close() {
	for a := range all.pending {
		a.stop()
	}
	all.pending = nil
}

// Props is actor.PropsFromProducer for an actor that may use a Timer.
func Props(produce actor.Producer, options ...actor.PropsOption) *actor.Props {
	return actor.PropsFromProducer(produce, actor.WithReceiverMiddleware(deliverAlarms)).Configure(options...)
}

// deliverAlarms replaces a pending alarm with its message, and drops a canceled one. It runs before the supervisor's guard, so traces
// and hang reports show the message's own type.
func deliverAlarms(next actor.ReceiverFunc) actor.ReceiverFunc {
	return func(ctx actor.ReceiverContext, envelope *actor.MessageEnvelope) {
		switch msg := envelope.Message.(type) {
		case *alarm:
			if !msg.of.pending[msg] {
				return
			}
			delete(msg.of.pending, msg)
			envelope.Message = msg.msg
		case *actor.Started:
			ctx.Set(&alarms{pending: map[*alarm]bool{}})
		case *actor.Stopping, *actor.Restarting:
			defer ctx.Get(alarmsID).(*alarms).close()
		}
		next(ctx, envelope)
	}
}
