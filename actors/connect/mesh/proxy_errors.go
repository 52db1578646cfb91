package mesh

import (
	"context"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/messages/wire"
)

// reportBackoff is the delay after a failed report. A leader that runs Consul rejects and logs every one.
const reportBackoff = time.Minute

// Messages that the actor sends to itself. Those from an earlier instance are ignored.
type (
	// reportDue tells the actor to check for proxy errors.
	reportDue struct{}
	// reportSent carries the outcome of a report.
	reportSent struct {
		instance *meshActor
		err      error
	}
)

// reporter sends this agent's proxy errors to the leader, so that operators can see them from any agent. It sends nothing while
// there are none, and has no timer while no proxy is connected.
type reporter struct {
	timer    mailbox.Timer // for the next check
	sending  bool
	reported bool // the last report contained errors
}

// scheduleReport schedules a check for proxy errors, unless one is already scheduled.
func (a *meshActor) scheduleReport(ctx actor.Context, delay time.Duration) {
	r := &a.reporter
	if !r.timer.Pending() && !r.sending && a.cfg.Report != nil && (a.streams+a.builtIn > 0 || r.reported) {
		r.timer.Set(ctx, delay, &reportDue{})
	}
}

func (a *meshActor) report(ctx actor.Context) {
	r, errs := &a.reporter, proxyErrorsOf(a.list())
	if len(errs) == 0 && !r.reported {
		a.scheduleReport(ctx, reportInterval)
		return
	}
	r.sending, r.reported = true, len(errs) > 0
	self, until, send := mailbox.Self(ctx), a.until, a.cfg.Report
	request := &wire.ProxyErrorsRequest{Datacenter: a.cfg.Datacenter, Agent: a.cfg.Node.Node, Troubles: errs}
	go func() {
		ctx, cancel := context.WithTimeout(until, reportInterval)
		defer cancel()
		self.Tell(&reportSent{a, send(ctx, request)})
	}()
}

func (a *meshActor) reportSent(ctx actor.Context, msg *reportSent) {
	if msg.instance != a {
		return
	}
	delay := reportInterval
	if a.reporter.sending = false; msg.err != nil {
		delay = reportBackoff
		a.log.Debug("cannot report proxy errors to the leader", zap.Error(msg.err))
	}
	a.scheduleReport(ctx, delay)
}
