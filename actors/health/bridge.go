package health

import (
	"context"
	"fmt"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/actorkit/listener"
	"github.com/actor-consul/consul/actors/lib/actorkit/panics"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// bridge sends the results of a runner's goroutines to the runner.
type bridge struct {
	self    ask.Own
	timeout time.Duration
}

// hangGrace is how long a probe may take to return after its timeout. Then the check is
// reported as timed out although the probe is still running.
const hangGrace = 5 * time.Second

// runProbe runs a probe once and sends its result. If the probe ignores its timeout,
// runProbe sends a result for that, and a second message when the probe has returned.
func (b bridge) runProbe(base context.Context, run probe, instance *probeActor) {
	ctx, cancel := context.WithTimeout(base, b.timeout)
	defer cancel()
	done := make(chan result, 1)
	go func() { done <- recoverPanic(ctx, run, instance.log) }()
	hangTimer := time.NewTimer(b.timeout + hangGrace)
	defer hangTimer.Stop()
	select {
	case r := <-done:
		b.self.Tell(&probeDone{instance, &r, true})
	case <-hangTimer.C:
		b.self.Tell(&probeDone{instance, &result{wire.HealthCritical, timeoutOutput(b.timeout, "")}, false})
		<-done
		b.self.Tell(&probeDone{instance, nil, true})
	}
}

// recoverPanic runs a probe and turns a panic into a critical result.
func recoverPanic(ctx context.Context, run probe, log *zap.Logger) (r result) {
	listener.GrowStack[listener.Stack8KiB]()
	defer func() {
		if reason := recover(); reason != nil {
			panics.Log(log, "a check panicked", reason)
			r = result{wire.HealthCritical, fmt.Sprintf("The check failed with an internal error: %v", reason)}
		}
	}()
	return run(ctx)
}

// deregister deregisters a service and logs a failure.
func deregister(local ask.Address[messages.Local], service, check string, log *zap.Logger) {
	ctx, cancel := context.WithTimeout(context.Background(), deregisterInterval)
	defer cancel()
	if _, err := ask.Do(ctx, local, &messages.DeregisterService{ID: service, OverdueCheck: check}); err != nil {
		log.Error("could not deregister a service that has been critical for too long", zap.String("service", service), zap.Error(err))
	}
}
