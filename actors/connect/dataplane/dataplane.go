// Package dataplane is the built-in service mesh proxy. It runs in its own process, outside the agent.
//
//	agent ──proxy.Snapshot──▶ dataplane ──one child per proxy──▶ listeners
//	service ──▶ upstream listener ──mTLS──▶ public listener ──▶ service
//
// A child (sidecar.go) compiles each config snapshot into a plan (package traffic), publishes it, and opens and closes listeners
// (listeners.go). Each connection has a goroutine that reads the latest plan. It is proxied at L4 (tcp.go) or at L7
// (http_server.go, then inbound.go or outbound.go, then relay.go). While the agent is unreachable, the last plan stays in effect.
// Connections count their traffic (metering.go, package meter), and one goroutine for each proxy reports it (reporter.go).
//
// A Lifecycle drains the proxies before the actors stop; stopping an actor closes its remaining connections. A deregistered proxy
// keeps its upstream listeners for the drain time. A panic while serving a connection closes only that connection.
package dataplane

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/connect/dataplane/tracing"
	"github.com/actor-consul/consul/actors/lib/actorkit/listener"
	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/actors/lib/mesh/report"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/telemetry"
)

// Name is the name the actor is spawned under.
const Name = "dataplane"

// Config is what the actor needs.
type Config struct {
	Logger *zap.Logger // required

	// Proxies calls deliver with the proxies to run, keyed by a name for the log, and again on every change until ctx is canceled. Required.
	Proxies func(ctx context.Context, deliver func(map[string]proxy.WatchRequest))
	// WatchSnapshots calls deliver with a proxy's config snapshot, and again on every change until ctx is canceled. Required.
	WatchSnapshots func(ctx context.Context, wanted proxy.WatchRequest, deliver func(*proxy.Snapshot))
	// ReportTraffic reports the samples from drain until ctx is canceled, and returns after a last report. Default: nothing is reported.
	ReportTraffic func(ctx context.Context, source func() report.Source, drain func() []telemetry.Sample)

	// Guard wraps the actor of each proxy, so that the supervisor notices if it hangs. Optional.
	Guard func(actor.Producer) actor.Producer

	Lifecycle *Lifecycle // Default: a new one
	// Listen binds an address. Default: listener.Listen
	Listen func(messages.Listener, listener.SocketFile) (net.Listener, error)
	Memory int64 // the bytes that the process may use; 0: no limit

	Drain time.Duration // grace period for open connections when a proxy is deregistered or a new plan invalidates them
	// Certificates is the directory that replaces SDS for ingress gateways. It contains NAME.crt and NAME.key.
	Certificates string
	// Tracing receives the spans of sampled requests. Default: none are recorded.
	Tracing *tracing.Exporter

	Admin         string        // the address of the admin endpoint; "" disables it
	HeaderTimeout time.Duration // for reading request headers. Default: 10 seconds

	// Shared is true if the process serves all services of its machine, so that no registration may act with its privileges.
	Shared bool

	running *messages.Published[map[string]proxy.WatchRequest] // the latest result of Proxies
}

func (c *Config) headerTimeout() time.Duration { return cmp.Or(c.HeaderTimeout, 10*time.Second) }

// New returns the producer of the actor.
func New(cfg Config) actor.Producer {
	if cfg.Lifecycle == nil {
		cfg.Lifecycle = NewLifecycle()
	}
	if cfg.Guard == nil {
		cfg.Guard = func(produce actor.Producer) actor.Producer { return produce }
	}
	if cfg.Listen == nil {
		cfg.Listen = listener.Listen
	}
	cfg.running = new(messages.Published[map[string]proxy.WatchRequest])
	return func() actor.Actor {
		log := cfg.Logger.Named("proxy")
		return &dataplaneActor{
			cfg: cfg, log: log, admin: &admin{log: log}, memory: newMemoryGuard(cfg.Memory),
			children: map[string]*actor.PID{}, starting: map[string]bool{},
		}
	}
}

// dataplaneActor supervises the proxies. All fields belong to the mailbox.
type dataplaneActor struct {
	cfg      Config
	log      *zap.Logger
	stop     context.CancelFunc
	admin    *admin
	adminLn  net.Listener          // nil without an admin endpoint
	children map[string]*actor.PID // by proxy name
	starting map[string]bool       // the children that have no configuration yet
	memory   *memoryGuard
}

var (
	_ actor.Actor              = (*dataplaneActor)(nil)
	_ actor.SupervisorStrategy = (*dataplaneActor)(nil)
)

// proxiesChanged carries the set of proxies to run.
type proxiesChanged struct{ proxies map[string]proxy.WatchRequest }

// drainEnded is sent when a deregistered proxy's drain time has passed.
type drainEnded struct{ child *actor.PID }

// proxyConfigured is sent by a child that has applied its first snapshot.
type proxyConfigured struct{ name string }

// Receive implements actor.Actor.
func (a *dataplaneActor) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *actor.Started:
		if err := a.startAdmin(); err != nil {
			ctx.Request(ctx.Parent(), &messages.StartFailed{Err: err})
			return
		}
		var until context.Context
		until, a.stop = context.WithCancel(context.Background())
		go a.memory.watch(until, a.log, memoryInUse)
		self := mailbox.Self(ctx)
		a.cfg.Proxies(until, func(all map[string]proxy.WatchRequest) { self.Tell(&proxiesChanged{all}) })
		ctx.Request(ctx.Parent(), &messages.Ready{})
	case *proxiesChanged:
		a.run(ctx, msg.proxies)
	case *proxyConfigured:
		delete(a.starting, msg.name)
		a.reportConfigured()
	case *drainEnded:
		ctx.Stop(msg.child)
	case *actor.Stopping, *actor.Restarting:
		if a.adminLn != nil {
			_ = a.adminLn.Close()
		}
		if a.stop != nil {
			a.stop()
		}
	case *actor.Terminated:
	default:
		mailbox.Unhandled(a.log, msg)
	}
}

// startAdmin starts the admin endpoint, if one is configured.
func (a *dataplaneActor) startAdmin() (err error) {
	if a.cfg.Admin == "" {
		return nil
	}
	if a.adminLn, err = a.cfg.Listen(messages.Listener{Network: "tcp", Address: a.cfg.Admin}, listener.SocketFile{}); err != nil {
		return fmt.Errorf("-admin-bind: %w", err)
	}
	go a.admin.serve(a.adminLn)
	return nil
}

// run starts and stops proxies to match the wanted set.
func (a *dataplaneActor) run(ctx actor.Context, all map[string]proxy.WatchRequest) {
	before := a.cfg.running.Load()
	a.cfg.running.Publish(&all)
	changed := before != nil && !maps.Equal(*before, all)
	for name, pid := range a.children {
		if _, ok := all[name]; !ok {
			a.log.Info("stopping a proxy: it is no longer registered", zap.String("proxy", name), zap.Duration("upstreams_close_in", a.cfg.Drain))
			ctx.Request(pid, &deregistered{})
			mailbox.After(ctx, a.cfg.Drain, &drainEnded{pid})
			delete(a.children, name)
			delete(a.starting, name)
		} else if changed {
			ctx.Request(pid, &neighborsChanged{})
		}
	}
	for name, request := range all {
		if a.children[name] == nil {
			a.log.Info("starting a proxy", zap.String("proxy", name))
			a.starting[name] = true
			a.children[name] = ctx.Spawn(mailbox.Props(a.cfg.Guard(func() actor.Actor { return newSidecar(&a.cfg, a.admin, a.memory, name, request) })))
		}
	}
	a.reportConfigured()
}

// reportConfigured tells the Lifecycle if all proxies are configured. An empty set does not count: a token without permissions
// also sees no proxies.
func (a *dataplaneActor) reportConfigured() {
	if len(a.children) > 0 && len(a.starting) == 0 {
		a.cfg.Lifecycle.markConfigured()
	}
}

// HandleFailure implements actor.SupervisorStrategy: only the failed proxy is restarted.
func (a *dataplaneActor) HandleFailure(_ *actor.ActorSystem, supervisor actor.Supervisor, pid *actor.PID, _ *actor.RestartStatistics, reason, _ any) {
	a.log.Error("restarting a proxy after a failure", zap.Any("reason", reason))
	supervisor.RestartChildren(pid)
}
