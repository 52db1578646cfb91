package health

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/actors/lib/actorkit/work"
	"github.com/actor-consul/consul/actors/lib/rules/definition"
	"github.com/actor-consul/consul/actors/lib/util/tick"
	"github.com/actor-consul/consul/messages/wire"
)

// probeActor runs a check that probes a target once per interval.
type probeActor struct {
	runner
	probe     probe
	debouncer debouncer
	schedule  schedule
	status    string    // of the check after the last result
	started   time.Time // of the latest probe

	cancel context.CancelFunc // ends the running probe; nil: none is running
}

// probeDone has the result of a probe, or says that the probe has returned, or both. A
// probe that ignores its timeout is reported first and finishes later.
type probeDone struct {
	instance *probeActor
	result   *result
	finished bool
}

// Receive implements actor.Actor.
func (a *probeActor) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *actor.Started:
		a.setTimer(ctx, a.schedule.first(rand.Float64()))
	case *timerFired:
		a.startProbe(ctx)
	case *probeDone:
		if msg.instance == a {
			a.probeDone(ctx, msg)
		}
	case *actor.Stopping, *actor.Restarting:
		if a.cancel != nil {
			a.cancel()
		}
	case *registered, *reevaluate:
	default:
		mailbox.Unhandled(a.log, msg)
	}
}

// startProbe runs the probe on a goroutine.
func (a *probeActor) startProbe(ctx actor.Context) {
	base, cancel := context.WithCancel(context.Background())
	a.cancel, a.started = cancel, time.Now()
	b := bridge{self: mailbox.Self(ctx), timeout: definition.ProbeTimeout(a.run)}
	if len(a.run.ScriptArgs) == 0 {
		go b.runProbe(base, a.probe, a)
		return
	}
	script := a.probe
	work.Of(ctx).Go("running a check's script", func() { b.runProbe(base, script, a) }) // the agent must not exit before it has killed it
}

// probeDone handles a result. The time until the next probe begins when this one has
// finished, so a check never has two at once.
func (a *probeActor) probeDone(ctx actor.Context, msg *probeDone) {
	if msg.result != nil {
		a.status = a.handleResult(*msg.result)
		ctx.Request(ctx.Parent(), &probed{ctx.Self(), msg.result.status, a.started})
	}
	if msg.finished {
		a.cancel()
		a.cancel = nil
		a.setTimer(ctx, a.nextDelay())
	}
}

// maxBatch is how many probes may start together on average.
const maxBatch = 4

// nextDelay returns the time until the next probe. A few checks share the agent's other wakeups, and many stay spread out.
func (a *probeActor) nextDelay() time.Duration {
	delay := a.schedule.next(a.status, rand.Float64())
	if len(a.run.ScriptArgs) > 0 { // scripts compete for the CPU and for locks, and a process costs far more than a wakeup
		return delay
	}
	if delay == a.schedule.interval && delay%time.Second != 0 { // rounding would change the interval
		return delay
	}
	if viewOf(a.cfg).Checks.Len() <= maxBatch*int(delay/time.Second) {
		return tick.Align(delay)
	}
	return delay
}

// handleResult reports a result if it counts. It returns the status that the check has then.
func (a *probeActor) handleResult(r result) string {
	before := a.current().status
	status, counts := a.debouncer.add(r.status)
	if !counts {
		a.logger().Debug("Check has not reached its threshold", zap.String("status", r.status))
		return before
	}
	if before == wire.HealthCritical && r.status == wire.HealthCritical {
		status = before // failures_before_warning must not return a critical instance to DNS
	}
	a.logChange(result{status, r.output})
	a.report(result{status, r.output})
	return status
}
