package listener

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/messages"
)

// Retry has an actor try again to bind its addresses. All fields and methods are the
// actor's alone.
type Retry struct {
	Every time.Duration // between two attempts
	Max   int           // attempts after the first one

	attempts int
	timer    mailbox.Timer
}

// AfterRestart is the Retry of an actor that restarts: the system may take a moment to
// free the ports that the actor had before.
func AfterRestart() Retry { return Retry{Every: 100 * time.Millisecond, Max: 50} }

// Failed handles an error from binding the addresses of the actor. Either the actor gets the message again later, with which
// it tries again, or it cannot start.
func (r *Retry) Failed(ctx actor.Context, log *zap.Logger, wasOurs bool, err error, again any) {
	if !r.allows(wasOurs, err) {
		ctx.Request(ctx.Parent(), &messages.StartFailed{Err: err})
		return
	}
	if r.attempts == 1 {
		log.Warn("an address is still in use; retrying", zap.Error(err), zap.Duration("every", r.Every))
	}
	r.Schedule(ctx, again)
}

// allows reports whether to try again after an error, and counts the attempt. It is
// true only for an address that is taken and was the actor's own before: any other
// mistake is for a person to correct.
func (r *Retry) allows(wasOurs bool, err error) bool {
	if !wasOurs || !Taken(err) || r.attempts == r.Max {
		return false
	}
	r.attempts++
	return true
}

// Schedule sends the actor a message after Every, with which it tries again.
func (r *Retry) Schedule(ctx actor.Context, msg any) { r.timer.Set(ctx, r.Every, msg) }

// Stop cancels the next attempt.
func (r *Retry) Stop() { r.timer.Stop() }
