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

// An Address reaches an actor from outside of the actor system. The zero value
// reaches no actor.
type Address struct {
	root *actor.RootContext
	pid  *actor.PID
}

// At returns the address of pid.
func At(sys *actor.ActorSystem, pid *actor.PID) Address {
	return Address{root: sys.Root, pid: pid}
}

// PID returns the PID of the actor, for use within actors.
func (a Address) PID() *actor.PID { return a.pid }

// Tell sends a message without waiting for an answer. It never blocks.
func (a Address) Tell(msg any) {
	if a.pid != nil {
		a.root.Send(a.pid, msg)
	}
}

// A Request is a message that embeds messages.Asked[R].
type Request[R any] interface {
	messages.Refuser
	Expect() <-chan messages.Result[R]
}

// Do sends req and waits for its answer or the end of ctx. If ctx ends first, whether
// the request took effect is unknown. The error then wraps that of ctx.
func Do[R any](ctx context.Context, to Address, req Request[R]) (R, error) {
	box := req.Expect()
	if to.pid == nil {
		req.Refuse(messages.ErrUnavailable)
	} else {
		to.root.Send(to.pid, req)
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
