package supervisor

import (
	"context"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/actor-consul/consul/actors/connect/authority"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/actors/lib/util/metric"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

func (b *builder) meshAuthority() actor.Producer {
	return authority.New(authority.Config{
		Logger:      b.logger(authority.Name),
		Datacenter:  b.cfg.Node.Datacenter,
		Primary:     b.cfg.Node.PrimaryDatacenter,
		Raft:        b.address(toRaft, authority.Name),
		Status:      &b.raft,
		View:        b.fsm.View,
		Conditions:  b.reporter(authority.Name),
		Published:   &b.authority,
		Datacenters: b.invoker.Datacenters,

		ThroughGateways: b.cfg.Federation.ThroughGateways,
		VaultSecretDirs: b.cfg.Connect.VaultSecretDirs,
		Initial:         wire.CAConfiguration{Provider: b.cfg.Connect.Provider, Config: b.cfg.Connect.Config},
		Invoke: func(ctx context.Context, m endpoint.Method, args wire.Request, reply any) error {
			return b.invoker.As(b.callerFor(messages.TokenForReplication)).Invoke(ctx, m, args, reply)
		},
	})
}

// reportCA sets the mesh CA's gauges. Only the leader reports them.
func (b *builder) reportCA(view *state.View, leads bool) {
	if status := b.authority.Load(); leads && status != nil {
		metric.MeshAuthorityStatus.SetBool(!status.Failing)
	} else {
		metric.MeshAuthorityStatus.Withdraw()
	}
	ca := endpoint.CAState(view)
	signer := ca.Signer()
	if !leads || signer == nil || b.cfg.CertTelemetry.Disabled {
		metric.MeshRootExpiry.Withdraw()
		metric.MeshSignerExpiry.Withdraw()
		return
	}
	metric.MeshRootExpiry.Set(time.Until(ca.Active().NotAfter).Seconds())
	metric.MeshSignerExpiry.Set(time.Until(signer.NotAfter).Seconds())
}
