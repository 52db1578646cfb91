package dispatch_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/operations"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/trafficrpc"
	"github.com/actor-consul/consul/messages/wire"
)

// newTrafficLeader returns a leader whose telemetry actor passes each report to a function, and a function that sends a report.
func newTrafficLeader(t *testing.T, received func(*trafficrpc.StoreReport)) (s *server, report func() error) {
	sys := actortest.System(t)
	telemetry := actortest.NewProbeFunc(t, sys, "telemetry", func(ctx actor.Context) bool {
		if msg, ok := ctx.Message().(*trafficrpc.StoreReport); ok {
			received(msg)
		}
		return true
	})
	s = newConfiguredServer(t, func(cfg *dispatch.Config) {
		cfg.Features = []any{&operations.Telemetry{Actor: telemetry.Address[messages.Telemetry](sys)}}
	})
	s.lead()
	return s, func() error {
		return dispatch.Do(t.Context(), s.inv.As(anonymous), operations.ReportTraffic, &trafficrpc.Report{Datacenter: "dc1", Agent: "n1"}, new(trafficrpc.Receipt))
	}
}

// TestTrafficReportsHaveNoRateLimit checks that reports neither use up the limit for writes, nor fail when it is used up.
func TestTrafficReportsHaveNoRateLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, report := newTrafficLeader(t, func(msg *trafficrpc.StoreReport) { msg.Answer(trafficrpc.Receipt{Interval: time.Second}) })
		s.inv.Limit(messages.RequestLimits{Mode: "enforcing", ReadRate: 1, WriteRate: 1})
		for i := range 10 {
			if err := errors.Join(report(), s.put(t.Context(), "k", "v"), report()); err != nil {
				t.Fatalf("round %d: %v", i+1, err)
			}
		}
		if err := s.put(t.Context(), "k", "v"); !errors.Is(err, wire.ErrRetryLater) {
			t.Errorf("the eleventh write: %v", err)
		}
	})
}

func TestTrafficRequestsInFlight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 2048
		waiting, results := make(chan *trafficrpc.StoreReport, limit+1), make(chan error, limit)
		s, report := newTrafficLeader(t, func(msg *trafficrpc.StoreReport) { waiting <- msg })
		for range 2 { // completed and rejected requests must free their places
			for range limit {
				go func() { results <- report() }()
			}
			if synctest.Wait(); len(waiting) != limit {
				t.Fatalf("%d reports have reached the actor", len(waiting))
			}
			read := dispatch.Do(t.Context(), s.inv.As(anonymous), operations.Traffic, &trafficrpc.Query{Datacenter: "dc1"}, new(trafficrpc.Response))
			if err := report(); !errors.Is(err, messages.ErrOverloaded) || !errors.Is(read, messages.ErrOverloaded) {
				t.Errorf("beyond the limit, a report returns %v, and a read %v", err, read)
			}
			for range limit {
				(<-waiting).Answer(trafficrpc.Receipt{Interval: time.Second})
				if err := <-results; err != nil {
					t.Fatal(err)
				}
			}
		}
	})
}
