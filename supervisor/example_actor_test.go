package supervisor

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/messages"
)

// divide is a typed request: its reply is an int. A real one belongs in package messages, and embeds its receiver's marker.
type divide struct {
	messages.ToSelf
	messages.Asked[int]
	By int
}

// divider owns a number. It needs no mutex, because it handles one message at a time.
type divider struct {
	log    *zap.Logger
	number int
}

func (d *divider) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *actor.Started:
		ctx.Request(ctx.Parent(), &messages.Ready{})
	case *actor.Restarting, *actor.Stopping, *actor.Stopped: // release resources here
	case *divide:
		d.number /= msg.By // the bug: this panics for 0
		msg.Answer(d.number)
	default:
		mailbox.Unhandled(d.log, msg)
	}
}

// An actor panics. Its request fails, and the supervisor replaces it with a fresh instance at the same address.
func Example_actor() {
	ctx, log := context.Background(), zap.NewNop()
	system := NewSystem(slog.New(slog.DiscardHandler))
	tree := []child{ // an agent's tree is in tree.go
		{name: "divider", policy: oneForOne, produce: func() actor.Actor { return &divider{log: log, number: 100} }},
	}
	agent, err := startTree(ctx, system, tree, treeOptions{log: log, onStopped: system.Shutdown})
	if err != nil {
		panic(err)
	}

	address := ask.At[any](system, system.NewLocalPID(path("divider")))
	for _, by := range []int{2, 2, 0, 2} {
		fmt.Println(ask.Do(ctx, address, &divide{By: by}))
	}

	agent.Stop()
	<-agent.Done()
	// Output:
	// 50 <nil>
	// 25 <nil>
	// 0 an actor of this agent failed on the request and is restarting; whether the request took effect is unknown (runtime error: integer divide by zero)
	// 50 <nil>
}
