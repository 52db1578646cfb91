package dataplane

import (
	"context"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/connect/dataplane/meter"
	"github.com/actor-consul/consul/actors/connect/dataplane/tracing"
	"github.com/actor-consul/consul/actors/connect/dataplane/traffic"
	"github.com/actor-consul/consul/actors/lib/actorkit/listener"
	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/actors/lib/actorkit/panics"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/actors/lib/request/operations"
	"github.com/actor-consul/consul/messages"
)

// sidecar is the actor of one proxy. Connection goroutines use the fields above the line; the rest belong to the mailbox.
type sidecar struct {
	cfg     *Config
	log     *zap.Logger
	active  messages.Published[activePlan]
	targets targets
	authz   authzClients
	guard   guard
	bursts  bursts
	meter   meter.Meter
	jwks    jwksCache
	stats   *stats          // set before the first listener opens
	tracer  *tracing.Tracer // likewise; nil if tracing is off
	files   sync.Map        // *externalTLSFiles, by their paths

	in, out *direction // the inbound and the upstream listeners
	memory  *memoryGuard
	unbound messages.Published[[]string] // bind errors
	ctx     context.Context              // canceled when the proxy has stopped

	// ----

	name      string
	admin     *admin
	request   proxy.WatchRequest
	cancel    context.CancelFunc
	stopWatch context.CancelFunc
	listeners map[string]*boundListener // by network and address
	retry     listener.Retry
	leftovers leftovers
	leaving   bool // it has been deregistered
}

func newSidecar(cfg *Config, admin *admin, memory *memoryGuard, name string, request proxy.WatchRequest) *sidecar {
	return &sidecar{
		cfg: cfg, admin: admin, name: name, log: cfg.Logger.Named("proxy").With(zap.String("proxy", name)), request: request,
		listeners: map[string]*boundListener{}, retry: listener.Retry{Every: bindRetry},
		in: cfg.Lifecycle.newDirection(), out: cfg.Lifecycle.newDirection(), memory: memory, jwks: jwksCache{fetch: operations.FetchJWKS},
	}
}

// bindRetry is the delay between attempts to bind an address that is in use.
const bindRetry = 2 * time.Second

// Messages that the actor sends to itself.
type (
	snapshotReceived struct {
		snapshot *proxy.Snapshot
		watch    context.Context // canceled if the watch has been replaced
	}
	retryBind struct{}
)

// neighborsChanged tells a proxy that its process runs a different set of proxies. A new one may have an older claim to an address.
type neighborsChanged struct{}

// deregistered tells a proxy to stop taking inbound connections. Its parent stops it after the drain time.
type deregistered struct{}

// Receive implements actor.Actor.
func (p *sidecar) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *actor.Started:
		p.ctx, p.cancel = context.WithCancel(context.Background())
		p.admin.proxies.Store(p.name, p)
		p.cfg.Lifecycle.sidecars.Store(p, nil)
		p.watch(ctx, nil)
	case *snapshotReceived:
		if msg.watch.Err() == nil {
			p.apply(ctx, msg.snapshot)
		}
	case *neighborsChanged:
		if now := p.active.Load(); now != nil && now.hasHiddenClaims() { // the token may now be able to read their owners
			p.stopWatch()
			p.watch(ctx, now.Snapshot)
		}
		p.syncListeners(ctx)
	case *retryBind:
		p.syncListeners(ctx)
	case *sweepDue:
		if p.sweep(time.Now()) {
			p.leftovers.schedule(ctx)
		}
	case *deregistered:
		p.leave()
	case *actor.Stopping:
		p.close()
		p.closeConnections()
	case *actor.Restarting:
		p.close()
		go p.drain() // the new instance is listening meanwhile
	default:
		mailbox.Unhandled(p.log, msg)
	}
}

// watch starts watching the proxy's snapshots with the current token. last is the previous watch's last snapshot, or nil.
func (p *sidecar) watch(ctx actor.Context, last *proxy.Snapshot) {
	self := mailbox.Self(ctx)
	until, stop := context.WithCancel(p.ctx)
	p.stopWatch = stop
	p.cfg.WatchSnapshots(until, p.request, func(snap *proxy.Snapshot) { self.Tell(&snapshotReceived{snap.WithLastKnown(last), until}) })
}

// apply makes a snapshot take effect.
func (p *sidecar) apply(ctx actor.Context, snap *proxy.Snapshot) {
	var last *traffic.Plan
	if before := p.active.Load(); before != nil {
		last = before.Plan
	}
	next, err := newActivePlan(traffic.New(snap.At(time.Now()), last), p.cfg.Certificates)
	if err != nil {
		p.log.Error("cannot apply the new configuration; keeping the previous one", zap.Error(err))
		return
	}
	if p.stats == nil {
		p.stats = newStats(next.Name(), next.Datacenter)
		p.tracer = p.cfg.Tracing.Tracer(tracing.Proxy{Service: next.Name(), ID: p.name, Datacenter: next.Datacenter}, p.stats.labeled)
	}
	if before := p.active.Load(); before != nil {
		next.accessLog = before.accessLog
	}
	logs, err := next.allowedAccessLogs(p.cfg.Shared)
	if err != nil {
		next.Problems = append(next.Problems, err)
	}
	next.Problems = append(next.Problems, p.targetProblems(next)...)
	if next.accessLog, err = p.newAccessLog(logs, next.accessLog); err != nil {
		next.Problems = append(next.Problems, err)
	}
	next.otelLogs = p.otelLogsOf(next)
	for _, problem := range slices.Concat(next.Problems, next.certificateProblems(p.cfg.Certificates), jwksProblems(next.RequiredProviders())) {
		p.log.Warn("part of the configuration cannot be applied", zap.Error(problem))
	}
	next.roles = listenerRoles(next)
	p.active.Publish(next)
	p.targets.drainReplaced(next.Plan)
	p.reauthorize(next)
	p.leftovers.schedule(ctx)
	if last == nil {
		p.log.Info("the proxy is configured", zap.String("service", next.Name()), zap.Int("upstreams", len(next.Upstreams)),
			logfield.ServiceName(next.Name()))
		p.startReporting()
	}
	if p.syncListeners(ctx); last == nil {
		ctx.Request(ctx.Parent(), &proxyConfigured{p.name})
	}
}

// leave closes the inbound listeners. The service may still need its upstreams, so their listeners stay open until another proxy
// needs the address.
func (p *sidecar) leave() {
	p.leaving = true
	p.admin.proxies.CompareAndDelete(p.name, p)
	for key, l := range p.listeners {
		if p.directionOf(l.listenerSpec) == p.in {
			p.closeListener(key)
		} else {
			p.cfg.Lifecycle.yielded.Store(key, l)
		}
	}
}

// close closes the listeners.
func (p *sidecar) close() {
	p.admin.proxies.CompareAndDelete(p.name, p)
	for key := range p.listeners {
		p.closeListener(key)
	}
	p.in.close()
	p.out.close()
}

// drain waits for the connections to finish, for at most the drain time, and closes the rest.
func (p *sidecar) drain() {
	ctx, cancel := context.WithTimeout(context.Background(), p.cfg.Drain)
	defer cancel()
	awaitAll(ctx, []*direction{p.in, p.out})
	p.closeConnections()
}

func (p *sidecar) closeConnections() {
	p.cfg.Lifecycle.sidecars.Delete(p)
	p.cancel()
	p.targets.close()
	p.authz.close()
}

// recoverPanic confines a panic to its connection.
func (p *sidecar) recoverPanic() {
	if reason := recover(); reason != nil && reason != http.ErrAbortHandler { //nolint:errorlint // a panic has a value, and no error chain
		panics.Log(p.log, "closed a connection after a panic", reason)
	}
}
