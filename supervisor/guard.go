package supervisor

import (
	"fmt"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
	"github.com/actor-consul/consul/actors/lib/actorkit/panics"
	"github.com/actor-consul/consul/messages"
)

// guard wraps an actor and limits the effects of a panic. It logs the stack, and answers
// the current request with an error at once. A panic while the actor stops goes no
// further; in the framework, it would block the parent for ever.
//
// It also records each message in an activity, which lets the root notice a hang. This needs no allocation.
type guard struct {
	inner    actor.Actor
	log      *zap.Logger
	activity *activity
}

var (
	_ actor.Actor              = (*guard)(nil)
	_ actor.Actor              = (*parentGuard)(nil)
	_ actor.SupervisorStrategy = (*parentGuard)(nil)
)

// guarded returns a producer that wraps each actor of produce in a guard.
func guarded(produce actor.Producer, log *zap.Logger, a *activity) actor.Producer {
	return func() actor.Actor {
		g := &guard{inner: produce(), log: log, activity: a}
		if s, ok := g.inner.(actor.SupervisorStrategy); ok {
			return &parentGuard{guard: g, SupervisorStrategy: s}
		}
		return g
	}
}

// parentGuard wraps an actor that has its own strategy for failures of its children. The
// framework looks for that strategy on the outermost wrapper. A guard without the
// strategy must therefore not implement the interface.
type parentGuard struct {
	*guard
	actor.SupervisorStrategy
}

// Receive implements actor.Actor.
func (g *guard) Receive(ctx actor.Context) {
	defer g.activity.tracer.Begin(ctx).End()
	g.activity.begin(g, ctx)
	defer func() {
		g.activity.end(g)
		if reason := recover(); reason != nil {
			g.failed(ctx, reason)
		}
	}()
	switch msg := ctx.Message().(type) {
	case *crash:
		panic(msg.reason)
	case *actor.Restarting:
		suspendMailbox(ctx)
		g.inner.Receive(ctx)
	case *checkResponsive:
		msg.Answer(messages.Unit{})
	case *actor.Started:
		g.activity.started(ctx.Self())
		g.inner.Receive(ctx)
	case *actor.Stopped:
		g.activity.stopped(ctx.Self())
		g.inner.Receive(ctx)
	default:
		g.inner.Receive(ctx)
	}
}

// suspendMailbox holds an actor's messages until its next instance starts. The framework does that only after a panic. An instance that
// is waiting for its children to stop would otherwise keep handling messages, and a new child would block the restart forever.
func suspendMailbox(ctx actor.Context) {
	process, _ := ctx.ActorSystem().ProcessRegistry.Get(ctx.Self()) // the dead letter process if the actor has stopped
	process.SendSystemMessage(ctx.Self(), &actor.SuspendMailbox{})
}

// checkResponsive is answered by the guard of each actor, which shows that the actor handles
// its messages.
type checkResponsive struct {
	messages.ToSelf
	messages.Asked[messages.Unit]
}

// crash makes the actor that receives it fail. Only tests send it, to show that the agent
// survives the failure of each actor.
type crash struct{ reason string }

// failed logs the panic and answers the request. Then it passes the panic on to the
// supervisor, unless the actor is stopping or restarting anyway.
func (g *guard) failed(ctx actor.Context, reason any) {
	msg := ctx.Message()
	panics.Log(g.log, "panicked while handling a message", reason, zap.String("message", fmt.Sprintf("%T", msg)),
		logfield.Reason(fmt.Sprint(reason)))

	err := fmt.Errorf("%w (%v)", messages.ErrCrashed, reason)
	if r, ok := msg.(messages.Refuser); ok {
		r.Refuse(err)
	}
	if s, ok := msg.(messages.Step); ok && ctx.Sender() != nil {
		ctx.Respond(s.Failed(err))
	}

	switch msg.(type) {
	case *actor.Restarting, *actor.Stopping, *actor.Stopped:
	default:
		g.activity.failed(ctx.Self())
		panic(reason)
	}
}
