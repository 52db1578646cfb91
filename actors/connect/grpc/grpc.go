// Package grpc is the gRPC listener: port 8502, and 8503 with TLS. It serves xDS to Envoy, and the APIs that consul-dataplane and
// Consul on Kubernetes use.
//
//	clients ──call──▶ google.golang.org/grpc ──▶ services ──dispatch, watch──▶ the state, the leader
//	                                                      ──published───────▶ dns
//	Envoy   ◀──ADS── delta ◀── envoy ◀──proxy.Update─ mesh
//	peers   ──stream──▶ grpc ──ServePeer──▶ peering
//	grpc ──SetTags──▶ gossip-lan, gossip-wan
//	grpc ◀──Drain── leave
//
// The actor owns the sockets: it binds them, retries, drains and closes them. Calls run on the library's goroutines (the bridge
// files), which query other actors and read their published snapshots; they never pass through this mailbox. The protobuf
// messages come from Consul's proto-public module.
//
// Servers offer every service. Client agents offer only xDS, config snapshots and DNS (services.go). Each method requires the
// same permissions as the equivalent HTTP route.
//
// A caller's token is checked before its request is read (policy.go), and a request is checked against the limits and the memory
// budget before it is decoded (bridge_stream.go). See docs/design/limits.md.
//
// A server that leaves or stops redirects its clients: it ends their streams with a server list that omits itself, and sends
// GOAWAY (bridge.go).
//
// A restart closes all connections and binds the sockets again.
package grpc

import (
	"context"
	"crypto/tls"
	"maps"
	"net"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/actorkit/listener"
	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/memory"
	"github.com/actor-consul/consul/actors/lib/request/watch"
	"github.com/actor-consul/consul/actors/lib/rules/defaults"
	"github.com/actor-consul/consul/messages"
)

// Name is the name the actor is spawned under.
const Name = "grpc"

// Purpose describes the actor to operators.
const Purpose = "the gRPC and xDS listener"

// retryInterval is the delay between attempts to bind an address that is in use.
const retryInterval = 10 * time.Second

// Config is what the actor needs from the rest of the agent.
type Config struct {
	Logger *zap.Logger // required

	Plain  Port                // without TLS
	Secure Port                // with TLS
	TLS    *tls.Config         // required with Secure
	Socket listener.SocketFile // the owner and mode of Unix sockets

	messages.GRPCConfig

	Memory            *memory.Budget     // for large messages; nil: they have no limit
	MaxConnsPerClient int                // unauthenticated connections from one address; 0: no limit
	MaxCalls          int                // open calls of all clients; 0: DefaultMaxCalls
	Conditions        condition.Reporter // for rejected callers; optional
	Defaults          *defaults.Current  // unless ACLs deny by default, each call counts as authenticated; nil: ACLs are off

	Server     bool   // this agent is a server
	NodeName   string // required
	NodeID     string // required
	Datacenter string // required
	Connect    bool   // the service mesh is enabled

	Invoker *dispatch.Invoker                          // required
	Watches *watch.Manager                             // required on servers
	DNS     *messages.Published[messages.DNSResponder] // required
	Mesh    ask.Address[messages.Mesh]                 // supplies config snapshots; required with Connect
	Peering ask.Address[messages.Peering]              // handles cluster peers' streams; zero if peering is disabled
	Pools   []ask.Address[messages.Gossip]             // the gossip pools in which to advertise the ports; empty on client agents

	// Telemetry receives the traffic figures that proxies report. The zero Address discards them.
	Telemetry ask.Address[messages.Telemetry]

	// Bound receives the plaintext and TLS addresses before the actor reports that it is ready. Optional.
	Bound *messages.Published[[2][]net.Addr]

	Host Host // optional

	// Served counts the requests. Optional.
	Served *listener.Counter
}

// Port is one of the two ports.
type Port struct {
	Listeners []messages.Listener
	// Explicit is true if the user has set the port or its addresses. The agent then fails to start if one is in use. Otherwise the
	// actor retries until it is free.
	Explicit bool
}

// Number returns the port of the first TCP address, or 0 if there is none.
func (p Port) Number() uint16 {
	for _, l := range p.Listeners {
		if port := portOf(l.Network, l.Address); port != 0 {
			return port
		}
	}
	return 0
}

// Reported returns the port as Consul reports it: -1 if it is disabled.
func (p Port) Reported() int {
	if n := p.Number(); n != 0 {
		return int(n)
	}
	return -1
}

// New returns the producer of the listener.
func New(cfg Config) actor.Producer {
	s := &sharedState{announced: Tags(cfg.Plain.Number(), cfg.Secure.Number())}
	return func() actor.Actor {
		return &grpcActor{cfg: cfg, log: cfg.Logger.Named("agent").Named(Name), shared: s, retry: listener.Retry{Every: retryInterval}}
	}
}

// sharedState survives restarts of the actor.
type sharedState struct {
	announced map[string]string // the port tags that this agent advertises
	bound     bool              // a previous instance has listened
	leaving   bool              // a drain has begun; after a restart, the actor does not listen again
}

// grpcActor owns the sockets. Only the mailbox uses its fields.
type grpcActor struct {
	cfg    Config
	log    *zap.Logger
	shared *sharedState

	server  *server
	unbound [2][]messages.Listener // plaintext and TLS addresses that are not yet bound
	retry   listener.Retry
	warned  bool // a warning about them has been logged
}

var _ actor.Actor = (*grpcActor)(nil)

// retryListen tells the actor to retry the unbound addresses.
type retryListen struct{}

// Receive implements actor.Actor.
func (a *grpcActor) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *actor.Started:
		a.start(ctx)
	case *actor.Stopping, *actor.Restarting:
		if a.server != nil {
			a.server.close()
		}
	case *messages.Drain:
		a.drain(ctx, msg)
	case *retryListen:
		if !a.shared.leaving {
			a.listen(ctx)
		}
	default:
		mailbox.Unhandled(a.log, msg)
	}
}

func (a *grpcActor) start(ctx actor.Context) {
	if !a.shared.leaving {
		a.server = newServer(a.cfg, a.log)
		a.unbound = [2][]messages.Listener{a.cfg.Plain.Listeners, a.cfg.Secure.Listeners}
		if err := a.listen(ctx); err != nil {
			ctx.Request(ctx.Parent(), &messages.StartFailed{Err: err})
			return
		}
		a.shared.bound = true
	}
	ctx.Request(ctx.Parent(), &messages.Ready{})
}

// listen binds the unbound addresses. On the first start, it returns an error if an explicitly configured address is in use. In
// all other cases it retries later.
func (a *grpcActor) listen(ctx actor.Context) error {
	var failure error
	for i, port := range []Port{a.cfg.Plain, a.cfg.Secure} {
		var left []messages.Listener
		for _, l := range a.unbound[i] {
			err := a.server.listen(i, l)
			if err == nil {
				a.log.Info("listening", zap.String("address", l.Address), zap.Bool("tls", i == secure))
				continue
			}
			err = cannotListen(i, l, err)
			if port.Explicit && !a.shared.bound {
				return err
			}
			left, failure = append(left, l), err
		}
		a.unbound[i] = left
	}
	a.announce()
	if failure != nil {
		if !a.warned {
			a.warned = true
			a.log.Warn("cannot bind a gRPC address; continuing without it and retrying", zap.Duration("every", a.retry.Every), zap.Error(failure))
		}
		a.retry.Schedule(ctx, &retryListen{})
	}
	return nil
}

// announce advertises this server's ports through gossip, if they have changed.
func (a *grpcActor) announce() {
	bound := a.server.addrs()
	if a.cfg.Bound != nil {
		a.cfg.Bound.Publish(&bound)
	}
	var ports [2]uint16
	for i, all := range bound {
		for _, addr := range all {
			if ports[i] == 0 {
				ports[i] = portOf(addr.Network(), addr.String())
			}
		}
	}
	tags := Tags(ports[plain], ports[secure])
	if maps.Equal(tags, a.shared.announced) {
		return
	}
	var gone []string
	for name := range a.shared.announced {
		if tags[name] == "" {
			gone = append(gone, name)
		}
	}
	a.shared.announced = tags
	for _, pool := range a.cfg.Pools {
		pool.Tell(&messages.SetTags{Set: tags, Delete: gone})
	}
}

// drain sends the clients to other servers, and reports when no call is in flight.
func (a *grpcActor) drain(ctx actor.Context, msg *messages.Drain) {
	a.shared.leaving = true
	a.retry.Stop()
	report := listener.ReportOn(ctx, msg)
	if a.server == nil {
		report.Done("was not listening", nil)
		return
	}
	server, calls := a.server, a.server.services.calls.Count()
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), msg.Budget-msg.Budget/10) // leaves time for the report
		defer cancel()
		report.Done(listener.Answered(calls, "call"), server.drain(ctx))
	}()
}
