package supervisor

import (
	"github.com/asynkron/protoactor-go/actor"

	"github.com/actor-consul/consul/actors/agent/status"
	"github.com/actor-consul/consul/actors/lib/condition"
)

func (b *builder) status() actor.Producer {
	return status.New(status.Config{
		Logger: b.cfg.Logger, NodeName: b.cfg.Node.Name, Datacenter: b.cfg.Node.Datacenter, Server: b.cfg.Server,
		Own: &b.conditions, LAN: &b.lan, Routes: &b.routes, Raft: &b.raft, Autopilot: &b.autopilot,
		Conditions: b.reporter(status.Name), Gossip: b.address(lanName), Send: b.access(status.Name).ReportStatus,
	})
}

// reporter returns the reporter for an actor's conditions.
func (b *builder) reporter(name string) condition.Reporter {
	return condition.Reporter{Supervisor: b.self(), Actor: name}
}
