package supervisor

import (
	"context"
	"slices"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/agent/status"
	"github.com/actor-consul/consul/actors/connect/peering"
	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/request/operations"
	"github.com/actor-consul/consul/messages/statusrpc"
)

func (b *builder) status() actor.Producer {
	return status.New(status.Config{
		View: b.fsm.View, Credentials: &b.credentials, MeshConditions: b.meshConditions,
		Logger: b.logger(status.Name), NodeName: b.cfg.Node.Name, Datacenter: b.cfg.Node.Datacenter, Server: b.cfg.Server,
		Own: &b.conditions, LAN: &b.lan, Routes: &b.routes, Raft: &b.raft, Autopilot: &b.autopilot,
		Conditions: b.reporter(status.Name), Gossip: b.address(toLAN, status.Name), Risks: b.cfg.Risks,
		Errors: b.cfg.LogControl.RecentErrors, Settings: b.sharedSettings,
		Send: func(ctx context.Context, report *statusrpc.Report) (statusrpc.Receipt, error) {
			return operations.ReportStatus(ctx, b.access(status.Name), report)
		},
	})
}

func (b *builder) meshConditions() []statusrpc.Condition {
	view := b.fsm.View()
	_, httpRoutes := view.ConfigEntries(nil, api.HTTPRoute)
	_, tcpRoutes := view.ConfigEntries(nil, api.TCPRoute)
	routes := status.RouteConditions(slices.Concat(httpRoutes, tcpRoutes))
	return slices.Concat(peering.Conditions(view, b.peerStreams.Load()), routes, b.missingEntries(view))
}

// reporter returns the reporter for an actor's conditions.
func (b *builder) reporter(name string) condition.Reporter {
	return condition.Reporter{Supervisor: b.address(toSupervisor, name), Actor: name, Jobs: &b.jobs}
}
