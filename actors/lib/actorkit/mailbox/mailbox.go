// Package mailbox holds the helpers that every actor's Receive method needs.
package mailbox

import (
	"fmt"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/messages"
)

// Self returns the address of the running actor. Unlike ctx, goroutines may use it.
func Self(ctx actor.Context) ask.Own { return ask.At[any](ctx.ActorSystem(), ctx.Self()) }

// Requester returns the address for the reply to the current step of a leave.
func Requester(ctx actor.Context) ask.Address[messages.Leave] {
	return ask.At[messages.Leave](ctx.ActorSystem(), ctx.Sender()).From(ctx.Self())
}

// Unhandled is the default branch of Receive. It ignores the framework's lifecycle notifications and logs any other message.
func Unhandled(log *zap.Logger, msg any) {
	switch msg.(type) {
	case *actor.Stopping, *actor.Restarting, *actor.Stopped, *actor.DeadLetterResponse:
	default:
		log.Warn("unexpected message", zap.String("type", fmt.Sprintf("%T", msg)))
	}
}
