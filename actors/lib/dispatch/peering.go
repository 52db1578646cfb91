package dispatch

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/actor-consul/consul/actors/lib/endpoint"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/ask"
	"github.com/actor-consul/consul/messages/lib/secret"
	"github.com/actor-consul/consul/messages/wire"
)

// The operations on peerings. The leader executes them.
var (
	// PeeringEstablish connects to the cluster that generated a peering token.
	PeeringEstablish = &Operation[wire.PeeringRequest, struct{}]{method: "Peering.Establish", run: establishPeering}
	// PeeringDescribe returns the peerings with the state of their connections. It does not block.
	PeeringDescribe = &Operation[wire.DCSpecificRequest, wire.IndexedPeerings]{method: "Peering.Describe", run: describePeerings}
)

func establishPeering(ctx context.Context, a Access, args *wire.PeeringRequest, _ *struct{}) error {
	if s := a.cfg.Status.Load(); !s.Leads() || !s.Ready {
		return messages.ErrNotLeader
	}
	p, oneTime, err := endpoint.PeeringToEstablish(a.env(ctx), args)
	if err == nil {
		_, err = ask.Do(ctx, a.cfg.Peering, &messages.EstablishPeering{Peering: p, Secret: secret.Text(oneTime)})
	}
	return err
}

func describePeerings(ctx context.Context, a Access, args *wire.DCSpecificRequest, reply *wire.IndexedPeerings) error {
	var streams map[string]wire.PeerStream
	if a.cfg.PeerStreams != nil {
		if published := a.cfg.PeerStreams.Load(); published != nil {
			streams = *published
		}
	}
	args.MinQueryIndex = 0
	return a.evaluate(ctx, endpoint.PeeringListWith(streams), args, reply)
}

// ErrPeeringAtConsul is returned for a peering request that a Consul server would have to execute.
var ErrPeeringAtConsul = wire.NewError("the leader is a HashiCorp Consul server, which accepts peering requests only from HashiCorp Consul agents: send the request to one of those agents")

// LacksPeering reports whether a peering request failed because the server runs Consul or an earlier release.
func LacksPeering(err error) bool {
	return errors.Is(err, ErrPeeringAtConsul) || wire.IsUnknownMethod(err)
}

func aboutPeerings(m endpoint.Method) bool { return strings.HasPrefix(m.Name(), "Peering.") }

// leaderLacks reports whether the leader at an address lacks the request's method.
func (r *invocation) leaderLacks(leader string) bool {
	return aboutPeerings(r.method) && slices.ContainsFunc(r.servers(r.cfg.Datacenter), func(s messages.Server) bool { return s.Consul && s.Addr.String() == leader })
}
