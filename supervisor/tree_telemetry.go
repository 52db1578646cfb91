package supervisor

import (
	"context"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/actor-consul/consul/actors/connect/telemetry"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/operations"
	"github.com/actor-consul/consul/messages/trafficrpc"
)

func (b *builder) telemetry() actor.Producer {
	return telemetry.New(telemetry.Config{
		Conditions: b.reporter(telemetry.Name),
		Logger:     b.logger(telemetry.Name), NodeName: b.cfg.Node.Name, Datacenter: b.cfg.Node.Datacenter, Status: &b.raft,
		Send: func(ctx context.Context, report *trafficrpc.Report, receipt *trafficrpc.Receipt) error {
			return dispatch.Do(ctx, b.access(telemetry.Name), operations.ReportTraffic, report, receipt)
		},
	})
}
