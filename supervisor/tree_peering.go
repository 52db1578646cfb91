package supervisor

import (
	"github.com/asynkron/protoactor-go/actor"

	"github.com/actor-consul/consul/actors/connect/peering"
)

func (b *builder) peering() actor.Producer {
	return peering.New(peering.Config{
		Conditions: b.reporter(peering.Name),
		Logger:     b.logger(peering.Name),
		Datacenter: b.cfg.Node.Datacenter,
		Raft:       b.address(toRaft, peering.Name),
		Status:     &b.raft,
		View:       b.fsm.View,
		Watches:    b.follower,
		Memory:     b.memory,
		Reserve:    b.invoker.ReserveImport,
		Streams:    &b.peerStreams,
	})
}
