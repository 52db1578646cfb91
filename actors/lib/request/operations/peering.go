package operations

import (
	"context"
	"errors"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/secret"
	"github.com/actor-consul/consul/messages/wire"
)

// Peering configures the operations on peerings. With the zero value, they fail.
type Peering struct {
	Actor   ask.Address[messages.Peering] // connects to other clusters while this server leads
	Streams *messages.Published[map[string]wire.PeerStream]
}

// The operations on peerings. The leader executes them.
var (
	// PeeringEstablish connects to the cluster that generated a peering token.
	PeeringEstablish = &dispatch.Operation[wire.PeeringRequest, struct{}]{Method: "Peering.Establish", Run: establishPeering}
	// PeeringDescribe returns the peerings with the state of their connections. It does not block.
	PeeringDescribe = &dispatch.Operation[wire.DCSpecificRequest, wire.IndexedPeerings]{Method: "Peering.Describe", Run: describePeerings}
)

func establishPeering(ctx context.Context, a dispatch.Access, args *wire.PeeringRequest, _ *struct{}) error {
	if s := a.Agent().Raft.Load(); !s.Leads() || !s.Ready {
		return messages.ErrNotLeader
	}
	p, oneTime, err := endpoint.PeeringToEstablish(a.Env(ctx), args)
	if err == nil {
		_, err = ask.Do(ctx, dispatch.Feature[Peering](a).Actor, &messages.EstablishPeering{Peering: p, Secret: secret.Text(oneTime)})
	}
	return err
}

func describePeerings(ctx context.Context, a dispatch.Access, args *wire.DCSpecificRequest, reply *wire.IndexedPeerings) error {
	var streams map[string]wire.PeerStream
	if p := dispatch.Feature[Peering](a); p.Streams != nil {
		if published := p.Streams.Load(); published != nil {
			streams = *published
		}
	}
	args.MinQueryIndex = 0
	return a.Evaluate(ctx, endpoint.PeeringListWith(streams), args, reply)
}

// LacksPeering reports whether a peering request failed because the server runs Consul or an earlier release.
func LacksPeering(err error) bool {
	return errors.Is(err, endpoint.ErrPeeringAtConsul) || wire.IsUnknownMethod(err)
}
