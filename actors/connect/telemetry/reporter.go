package telemetry

import (
	"context"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/actors/lib/util/backoff"
	"github.com/actor-consul/consul/actors/lib/util/metric"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/trafficrpc"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	// gatherDelay lets proxies that report at about the same time share one report.
	gatherDelay = 100 * time.Millisecond
	sendTimeout = 10 * time.Second
	maxBackoff  = 20 * time.Second
	// unsupportedBackoff applies if a server runs Consul or an earlier release. Consul logs each call of a method that it lacks.
	unsupportedBackoff = 2 * time.Minute
	// rejectionsToWarn allows for the time that a new proxy's registration takes to reach the catalog.
	rejectionsToWarn = 5
)

// Messages that the actor sends to itself. Those from an earlier instance are ignored.
type (
	reportDue  struct{}
	reportSent struct {
		instance *telemetryActor
		receipt  trafficrpc.Receipt
		err      error
	}
)

// reporter sends the buffer to the leader, one report at a time. It has no timer while there is nothing to send.
type reporter struct {
	buffer    *buffer
	timer     mailbox.Timer
	sending   bool
	began     time.Time // when the latest report was sent
	notBefore time.Time

	failures, rejections int // consecutive
}

func (a *telemetryActor) record(msg *messages.RecordTraffic) {
	if dropped := a.reporter.buffer.record(msg, time.Now()); dropped > 0 {
		metric.TrafficDropped.With("agent").Add(dropped)
		a.warn("traffic figures are incomplete: samples were invalid or exceeded this agent's buffer", zap.String("service", msg.Service),
			logfield.ServiceName(msg.Service))
	}
	a.scheduleReport()
}

func (a *telemetryActor) scheduleReport() {
	if r := &a.reporter; !r.timer.Pending() && !r.sending && r.buffer.pending() {
		r.timer.Set(a.owner, max(time.Until(r.notBefore), gatherDelay), &reportDue{})
	}
}

func (a *telemetryActor) report() {
	r := &a.reporter
	r.began = time.Now()
	next := r.buffer.next(r.began)
	if next == nil {
		return
	}
	r.sending = true
	report, self, until, send := *next, a.self, a.until, a.cfg.Send // a copy, because dispatch adds the token
	go func() {
		ctx, cancel := context.WithTimeout(until, sendTimeout)
		defer cancel()
		sent := &reportSent{instance: a}
		sent.err = send(ctx, &report, &sent.receipt)
		self.Tell(sent)
	}()
}

func (a *telemetryActor) reportSent(msg *reportSent) {
	if msg.instance != a {
		return
	}
	r := &a.reporter
	r.sending = false
	a.cfg.Conditions.Attempted(a.until, "report traffic figures", msg.err)
	if msg.err != nil {
		r.failures++
		r.notBefore = time.Now().Add(a.retryDelay(msg.err))
	} else {
		r.failures = 0
		r.buffer.seen.receivedBy(msg.receipt.Store)
		if last := r.buffer.acknowledge(); last {
			r.notBefore = r.began.Add(min(max(msg.receipt.Interval, minInterval), maxInterval))
		}
	}
	if len(msg.receipt.Rejected) == 0 {
		r.rejections = 0
	} else if r.rejections++; r.rejections >= rejectionsToWarn {
		a.warn("the leader rejects the traffic figures of proxies that are not in the catalog on this node: register them here, or give the agent token service:write",
			zap.String("services", strings.Join(msg.receipt.Rejected, ", ")))
	}
	a.scheduleReport()
}

// retryDelay logs why a report has failed, and returns the delay before the next attempt.
func (a *telemetryActor) retryDelay(err error) time.Duration {
	a.log.Debug("cannot report traffic figures to the leader", zap.Error(err))
	switch {
	case wire.IsUnknownMethod(err):
		return backoff.Random(1, unsupportedBackoff, unsupportedBackoff)
	case wire.IsDenied(err):
		a.warn("cannot report traffic figures: the agent token needs node:write on this node", zap.Error(err))
	}
	return backoff.Random(a.reporter.failures, minInterval, maxBackoff)
}
