package supervisor

import (
	"testing"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
)

// BenchmarkDispatchers measures a request to an actor with a guard, on the framework's
// dispatcher and on ours. For comparison, it also measures a request to a plain goroutine
// over a channel.
func BenchmarkDispatchers(b *testing.B) {
	b.Run("goroutine", func(b *testing.B) {
		asked := make(chan *echo)
		go func() {
			for e := range asked {
				e.Answer("here")
			}
		}()
		for b.Loop() {
			e := &echo{}
			box := e.Expect()
			asked <- e
			<-box
		}
		close(asked)
	})
	p := newPinnedDispatcher("bench")
	defer p.stop()
	for name, dispatcher := range map[string]actor.Dispatcher{"framework": actor.NewDefaultDispatcher(300), "pinned": p} {
		b.Run(name, func(b *testing.B) {
			sys := actortest.System(b)
			pid := sys.Root.Spawn(mailbox.Props(guarded(echoActor, zap.NewNop(), new(activity)), actor.WithDispatcher(dispatcher)))
			to := ask.At[any](sys, pid)
			b.ReportAllocs()
			for b.Loop() {
				if _, err := ask.Do(b.Context(), to, &echo{}); err != nil {
					b.Fatal(err)
				}
			}
			sys.Root.StopFuture(pid).Wait()
		})
	}
}

func echoActor() actor.Actor {
	return actor.ReceiveFunc(func(ctx actor.Context) {
		if e, ok := ctx.Message().(*echo); ok {
			e.Answer("here")
		}
	})
}
