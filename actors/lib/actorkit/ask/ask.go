// Package ask sends requests to actors from goroutines that are not actors, such as
// those of listeners, and waits for the answers.
//
//	http, dns, rpc ──ask.Do──▶ any actor
//	               ◀──answer──
//
// A request contains the channel for its answer (messages.Asked). If the actor panics
// or is not running, the requester receives an error at once instead of a timeout. The
// futures of the actor framework are not used, since they race with their own timeouts.
//
// An actor never calls Do: it must not wait. Actors answer each other with messages.
package ask

import (
	"context"
	"fmt"
	"path"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/actor-consul/consul/messages"
)

// Do sends req and waits for its answer or the end of ctx. If ctx ends first, whether
// the request took effect is unknown. The error then wraps that of ctx.
func Do[P, R any](ctx context.Context, to Address[P], req messages.Request[P, R]) (R, error) {
	box := req.Expect()
	if to.pid == nil {
		req.Refuse(messages.ErrUnavailable)
	} else {
		to.send(req)
	}
	select {
	case r := <-box:
		return r.Value, r.Err
	case <-ctx.Done():
		var none R
		return none, fmt.Errorf("the %s actor did not answer in time: %w", nameOf(to.pid), context.Cause(ctx))
	}
}

// nameOf returns the name of an actor, such as "session" for the PID "agent/session".
func nameOf(pid *actor.PID) string { return path.Base(pid.GetId()) }

// DeadLetters refuses requests to actors that are not running, so that requesters do
// not wait for nothing. The returned function stops it.
func DeadLetters(sys *actor.ActorSystem) (stop func()) {
	sub := sys.EventStream.Subscribe(func(event any) {
		if dead, ok := event.(*actor.DeadLetterEvent); ok {
			if r, ok := dead.Message.(messages.Refuser); ok {
				r.Refuse(notRunning{dead.PID})
			}
		}
	})
	return func() { sys.EventStream.Unsubscribe(sub) }
}

// notRunning is a messages.ErrUnavailable that names the actor.
type notRunning struct{ pid *actor.PID }

// Error implements error.
func (e notRunning) Error() string {
	return "the " + nameOf(e.pid) + " actor is not running; try again in a moment"
}

// Unwrap returns messages.ErrUnavailable.
func (e notRunning) Unwrap() error { return messages.ErrUnavailable }
