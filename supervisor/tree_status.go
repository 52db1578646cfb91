package supervisor

import (
	"github.com/asynkron/protoactor-go/actor"

	"github.com/actor-consul/consul/actors/agent/status"
	"github.com/actor-consul/consul/actors/lib/condition"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

func (b *builder) status() actor.Producer {
	return status.New(status.Config{
		Secure: b.cfg.Secure != nil,
		Logger: b.cfg.Logger, NodeName: b.cfg.Node.Name, Datacenter: b.cfg.Node.Datacenter, Server: b.cfg.Server,
		Own: &b.conditions, LAN: &b.lan, Routes: &b.routes, Raft: &b.raft, Autopilot: &b.autopilot, FailedNodes: b.failedNodes,
		Conditions: b.reporter(status.Name), Gossip: b.address(lanName), Send: b.access(status.Name).ReportStatus,
		AwaitsRestore: func() bool { return b.fsm.View().AwaitsRestore() },
	})
}

func (b *builder) failedNodes() (nodes []*wire.Node) {
	view := b.fsm.View()
	_, checks := view.ChecksInState(nil, wire.HealthCritical, nil)
	for _, check := range checks {
		if check.CheckID == wire.SerfCheckID {
			_, node := view.Node(nil, check.Node)
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// reporter returns the reporter for an actor's conditions.
func (b *builder) reporter(name string) condition.Reporter {
	return condition.Reporter{Supervisor: b.self(), Actor: name}
}

// inQuorum reports whether this server knows a leader and at least two other voters.
func (b *builder) inQuorum() bool {
	others := 0
	for _, p := range b.peersWithLeader() {
		if p.Voter && p.ID != b.cfg.Node.ID {
			others++
		}
	}
	return others > 1 // of two servers, either could be at fault
}

// peersWithLeader returns the peer set, or nil if this agent knows no Raft leader.
func (b *builder) peersWithLeader() []messages.RaftServer {
	if s := b.raft.Load(); s != nil && s.LeaderAddr != "" {
		return s.Peers()
	}
	return nil
}
