package supervisor

import (
	"cmp"
	"context"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/actor-consul/consul/actors/connect/federation"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

func (b *builder) federation() actor.Producer {
	return federation.New(federation.Config{
		Conditions: b.reporter(federation.Name),
		Logger:     b.logger(federation.Name), Datacenter: b.cfg.Node.Datacenter, Primary: b.primaryName(),
		Raft: b.address(toRaft, federation.Name), Status: &b.raft, Routes: &b.routes, View: b.fsm.View,
		Call: func(ctx context.Context, m endpoint.Method, args wire.Request, reply any) error {
			return b.invoker.As(b.callerFor(messages.TokenForReplication)).Invoke(ctx, m, args, reply)
		},
		FederationConfig: b.cfg.Federation, Pool: b.address(toWAN, federation.Name), Seeds: &b.primaryGateways,
	})
}

// primaryName returns the name of the primary datacenter.
func (b *builder) primaryName() string {
	return cmp.Or(b.cfg.Node.PrimaryDatacenter, b.cfg.Node.Datacenter)
}

// gatewayDial returns the dialer that reaches other datacenters' servers through mesh gateways, or nil if they are dialed directly.
func (b *builder) gatewayDial() messages.GatewayDial {
	if !b.cfg.Federation.ThroughGateways {
		return nil
	}
	d := &federation.Dialer{
		Datacenter: b.cfg.Node.Datacenter, Primary: b.primaryName(), View: b.fsm.View, Seeds: &b.primaryGateways, TLS: b.keychain.ThroughGateways,
		Source: b.cfg.ServerRPC.source(),
	}
	return d.Dial
}
