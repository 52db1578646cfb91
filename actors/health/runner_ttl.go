package health

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// ttlActor runs a check whose service reports its own status. The check becomes
// critical when no report arrives within its TTL. Local keeps the deadline with the
// result, on disk too, so a restart does not change the deadline.
type ttlActor struct {
	runner
	deadline time.Time
}

// Receive implements actor.Actor.
func (a *ttlActor) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *actor.Started:
		a.resume(ctx)
	case *registered:
		a.restartDeadline(ctx)
	case *messages.ExtendTTL:
		if a.timer.Pending() {
			a.restartDeadline(ctx)
		}
	case *resendDeadline:
		a.resendDeadline()
	case *messages.ReportCheck:
		a.handleReport(ctx, msg)
	case *timerFired:
		a.expire()
	case *reevaluate:
	default:
		mailbox.Unhandled(a.log, msg)
	}
}

// resume continues with the deadline that local has, if there is one.
func (a *ttlActor) resume(ctx actor.Context) {
	now := time.Now()
	expires := viewOf(a.cfg).Expires.Get(a.id)
	if expires.IsZero() {
		a.restartDeadline(ctx)
		return
	}
	a.deadline = resumedDeadline(expires, now, a.run.TTL)
	if !now.Before(a.deadline) {
		a.expire()
		return
	}
	a.setTimer(ctx, a.deadline.Sub(now))
}

// restartDeadline starts a new TTL period and keeps the status: a registration shows
// that the service is alive, not how it is.
func (a *ttlActor) restartDeadline(ctx actor.Context) {
	a.startDeadline(ctx)
	a.sendResult(result{}, &messages.ReportCheck{})
}

// resendDeadline sends local what it has missed: that the TTL has expired, or when it
// will expire.
func (a *ttlActor) resendDeadline() {
	switch expired := !a.timer.Pending(); {
	case expired && a.current().status != wire.HealthCritical:
		a.expire()
	case !expired && !viewOf(a.cfg).Expires.Get(a.id).Equal(a.deadline):
		a.sendResult(result{}, &messages.ReportCheck{})
	}
}

// handleReport takes over the status that the service reports.
func (a *ttlActor) handleReport(ctx actor.Context, msg *messages.ReportCheck) {
	a.startDeadline(ctx)
	a.logChange(result{msg.Status, msg.Output})
	a.sendResult(result{msg.Status, truncate(msg.Output, outputLimit(a.cfg, a.run))}, msg)
}

func (a *ttlActor) startDeadline(ctx actor.Context) {
	a.deadline = time.Now().Add(a.run.TTL)
	a.setTimer(ctx, a.run.TTL)
}

// expire makes the check critical.
func (a *ttlActor) expire() {
	a.logger().Warn("Check missed TTL, is now critical", logfield.Status(wire.HealthCritical))
	a.logged = wire.HealthCritical
	a.sendResult(result{wire.HealthCritical, expiredOutput(a.current().output)}, &messages.ReportCheck{})
}

// sendResult sends local a result that is valid until the deadline. An empty status
// keeps the current result. Local answers the client's report, which is empty if there is no client.
func (a *ttlActor) sendResult(r result, report *messages.ReportCheck) {
	a.logger().Debug("Check status updated", zap.String("status", r.status))
	a.cfg.Local.Tell(&messages.SetCheckStatus{
		Asked: report.Asked, ID: a.id, Status: r.status, Output: r.output, Expires: a.deadline, Sender: report.Sender, Authorizer: report.Authorizer,
	})
}
