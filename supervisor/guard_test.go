package supervisor

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
)

// parentActor has a child, counts its failures and always restarts it.
type parentActor struct {
	child    *actor.PID
	failures int
}

func (f *parentActor) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *actor.Started:
		f.child = ctx.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
			if msg, ok := ctx.Message().(*crash); ok {
				panic(msg.reason)
			}
		}))
	case *forward:
		ctx.Send(f.child, msg.crash)
	}
}

// forward carries a crash for the child. The guard of the parent would otherwise handle
// it.
type forward struct{ crash *crash }

func (f *parentActor) HandleFailure(_ *actor.ActorSystem, sup actor.Supervisor, child *actor.PID, _ *actor.RestartStatistics, _, _ any) {
	f.failures++
	sup.RestartChildren(child)
}

// TestGuardLetsParentsDecide checks that an actor behind a guard can use its own strategy
// for its children. A guard around an actor without a strategy must not look as if it had
// one.
func TestGuardLetsParentsDecide(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &parentActor{}
		sys := actortest.System(t)
		addr := actortest.Spawn[any](t, sys, guarded(func() actor.Actor { return f }, zap.NewNop(), new(activity)), "family")
		for range 30 { // more often than the framework allows by default
			addr.Tell(&forward{&crash{"boom"}})
			time.Sleep(time.Millisecond)
			synctest.Wait()
		}
		if f.failures != 30 {
			t.Errorf("the parent decided %d times, want 30", f.failures)
		}
	})
	lone := guarded(func() actor.Actor { return actor.ReceiveFunc(func(actor.Context) {}) }, zap.NewNop(), new(activity))()
	if _, ok := lone.(actor.SupervisorStrategy); ok {
		t.Error("the guard has a strategy although its actor has none")
	}
}
