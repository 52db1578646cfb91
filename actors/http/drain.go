package http

import (
	"context"
	"fmt"
	"time"

	"github.com/actor-consul/consul/actors/http/transport"
	"github.com/actor-consul/consul/actors/lib/actorkit/listener"
)

// finishDrain waits until the requests in flight are answered or the budget is used up, and
// then reports. It does not wait for long-lived requests: streams, and the request that made
// the agent leave. It runs on its own goroutine.
func finishDrain(server *transport.Server, a *api, begun int, idle <-chan struct{}, budget time.Duration, report listener.Report) {
	ctx, cancel := context.WithTimeout(a.closing, budget-budget/10) // leave time for the report
	defer cancel()

	go server.Shutdown(a.closing) // on a goroutine, because it also waits for long-lived requests

	a.monitors.AwaitIdle(listener.MonitorGrace)
	left := 0
	select {
	case <-idle:
		a.inFlight.Close() // from now on, requests over connections that are still open are refused
		_, late := a.inFlight.Idle()
		select {
		case <-late:
		case <-ctx.Done():
		}
	case <-ctx.Done():
		left = min(a.inFlight.Count(), begun) // Count includes requests that came later over open connections
	}
	a.auditor.flush(ctx)
	var err error
	if left > 0 {
		err = fmt.Errorf("%d of %d requests were still in flight", left, begun)
	}
	report.Done(fmt.Sprintf("completed %d requests in flight", begun-left), err)
}
