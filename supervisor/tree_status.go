package supervisor

import (
	"context"
	"slices"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/agent/status"
	"github.com/actor-consul/consul/actors/connect/peering"
	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/actors/lib/request/operations"
	"github.com/actor-consul/consul/messages/statusrpc"
	"github.com/actor-consul/consul/messages/wire"
)

func (b *builder) status() actor.Producer {
	return status.New(status.Config{
		Roster: b.roster(), MeshConditions: b.meshConditions, HasServices: b.hasServices,
		Logger: b.logger(status.Name), NodeName: b.cfg.Node.Name, Datacenter: b.cfg.Node.Datacenter, Server: b.cfg.Server,
		Own: &b.conditions, LAN: &b.lan, Routes: &b.routes, Raft: &b.raft, Autopilot: &b.autopilot, FailedNodes: b.failedNodes,
		Conditions: b.reporter(status.Name), Gossip: b.address(toLAN, status.Name), Risks: b.cfg.Risks,
		Errors: b.cfg.LogControl.RecentErrors, Settings: b.sharedSettings,
		Send: func(ctx context.Context, report *statusrpc.Report) (statusrpc.Receipt, error) {
			return operations.ReportStatus(ctx, b.access(status.Name), report)
		},

		AwaitsRestore: func() bool { return b.fsm.View().AwaitsRestore() },
	})
}

// failedNodes omits removed servers, such as those in a restored snapshot. They are about to be deregistered, and must not be started.
func (b *builder) failedNodes() (nodes []*wire.Node) {
	view := b.fsm.View()
	_, checks := view.ChecksInState(nil, wire.HealthCritical, nil)
	for _, check := range checks {
		if check.CheckID != wire.SerfCheckID {
			continue
		}
		_, node := view.Node(nil, check.Node)
		_, server := view.NodeService(nil, check.Node, wire.ConsulServiceID)
		if server == nil || !(enroll.Roster{View: view}).Revoked(node.Node, node.ID) {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// hasServices reports whether the catalog has a service other than consul on a node.
func (b *builder) hasServices(node string) bool {
	_, list := b.fsm.View().NodeServiceList(nil, node)
	return list != nil && slices.ContainsFunc(list.Services, func(s *wire.NodeService) bool { return s.Service != "consul" })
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
