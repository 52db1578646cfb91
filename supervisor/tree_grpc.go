package supervisor

import (
	"context"
	"crypto/tls"
	"path/filepath"
	"slices"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/actor-consul/consul/actors/agent/certs"
	"github.com/actor-consul/consul/actors/connect/grpc"
	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/actorkit/listener"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

func (b *builder) grpc() actor.Producer {
	cfg := b.cfg
	conf := grpc.Config{
		Logger:     b.logger(grpc.Name),
		Plain:      cfg.GRPC.Plain,
		Secure:     cfg.GRPC.Secure,
		TLS:        b.grpcTLS(),
		Socket:     cfg.Sockets,
		GRPCConfig: cfg.GRPC.GRPCConfig,
		Server:     cfg.Server,
		NodeName:   cfg.Node.Name,
		NodeID:     cfg.Node.ID,
		Datacenter: cfg.Node.Datacenter,
		Connect:    cfg.Connect.Enabled,
		Invoker:    b.invoker,
		Watches:    b.follower,
		DNS:        &b.responder,
		Mesh:       b.address(toMesh, grpc.Name),
		Peering:    b.address(toPeering, grpc.Name),
		Telemetry:  b.address(toTelemetry, grpc.Name),
		Bound:      cfg.GRPC.Bound,
		Served:     &b.served.grpc,
		Host:       grpc.Host{Local: &b.local, Listeners: b.ownListeners(), DataDir: b.absoluteDataDir(), Defaults: b.defaults},

		Memory:            b.memory,
		MaxConnsPerClient: cfg.GRPC.MaxConnsPerClient,
		Conditions:        b.reporter(grpc.Name),
		MaxCalls:          b.waiting(grpc.DefaultMaxCalls),
		Defaults:          b.defaults,
	}
	if cfg.Server {
		conf.Pools = []ask.Address[messages.Gossip]{b.address(toLAN, grpc.Name)}
		if b.has(wanName) {
			conf.Pools = append(conf.Pools, b.address(toWAN, grpc.Name))
		}
	}
	return grpc.New(conf)
}

// ownListeners returns the TCP addresses and Unix sockets that the agent binds.
func (b *builder) ownListeners() []messages.Listener {
	cfg := b.cfg
	all := slices.Concat(cfg.GRPC.Plain.Listeners, cfg.GRPC.Secure.Listeners, cfg.RPC.Listeners)
	addresses := slices.Concat(cfg.HTTP.Addrs, cfg.HTTP.TLSAddrs, cfg.DNS.Addrs, listener.Addrs(cfg.LAN.Bind.String(), cfg.LAN.AlsoLoopback, cfg.LAN.AlsoBind))
	if cfg.Server {
		addresses = append(addresses, listener.Addrs(cfg.ServerRPC.Bind, cfg.ServerRPC.AlsoLoopback, cfg.ServerAlsoBind)...)
	}
	if b.has(wanName) {
		addresses = append(addresses, listener.Addrs(cfg.WAN.Bind.String(), cfg.WAN.AlsoLoopback, cfg.WAN.AlsoBind)...)
	}
	for _, address := range addresses {
		if path, ok := listener.UnixPath(address); ok {
			all = append(all, messages.Listener{Network: "unix", Address: path})
		} else {
			all = append(all, messages.Listener{Network: "tcp", Address: address})
		}
	}
	return all
}

// absoluteDataDir returns the data directory for comparison with the paths in registrations, or "" if there is none.
func (b *builder) absoluteDataDir() string {
	if dir, err := filepath.Abs(b.cfg.DataDir); err == nil && b.cfg.DataDir != "" {
		return dir
	}
	return b.cfg.DataDir
}

// grpcTLS returns the gRPC listener's TLS configuration.
func (b *builder) grpcTLS() *tls.Config {
	if !b.cfg.Server {
		return b.keychain.GRPC(nil)
	}
	return b.keychain.GRPC(certs.NewMeshCert(func(ctx context.Context) (*wire.IssuedCert, error) {
		return certs.IssueServer(ctx, b.access(grpc.Name), b.cfg.Node.Datacenter)
	}, b.meshRoots))
}
