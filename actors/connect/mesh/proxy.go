package mesh

import (
	"context"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages"
)

// watchTimeout is how long a snapshot waits for pending watches. They then count as unknown, so that an unresponsive datacenter
// does not delay other changes. It is also how long a datacenter must be unreachable before failover avoids it.
const watchTimeout = 3 * time.Second

// Messages to the actor of a proxy.
type (
	attach struct{ *proxy.WatchProxy }
	detach struct{ *proxy.WatchProxy }
	// rebalance tells the proxy's xDS streams to move to another server.
	rebalance  struct{}
	registered struct { // the local registration
		proxy  *localProxy
		caller acl.Caller
	}
	// resultReceived carries a watch result from its goroutine.
	resultReceived struct {
		to     *activeWatch
		result watchResult
	}
	// update rebuilds the snapshot. It queues behind the results already in the mailbox, which batches them.
	update struct{}
	// watchTimedOut tells the actor to stop waiting for pending watches.
	watchTimedOut struct{}
	// graceExpired reports that a watch's datacenter has been unreachable for watchTimeout.
	graceExpired struct{ of *activeWatch }
)

// activeWatch is a running watch on a dependency.
type activeWatch struct {
	dependency dependency
	cancel     context.CancelFunc
	grace      mailbox.Timer // runs while its datacenter is unreachable but not yet lost
}

// proxyActor maintains one proxy's snapshot. All fields belong to the mailbox.
type proxyActor struct {
	cfg    *Config
	key    proxyKey
	source *source // immutable
	log    *zap.Logger

	ctx         context.Context // canceled when the actor stops
	cancel      context.CancelFunc
	watches     map[dependency]*activeWatch
	results     *watchResults
	latest      proxy.Update  // the last update delivered
	unbuilt     bool          // it repeats an earlier snapshot, because data for a new one is missing
	due         bool          // an update message is in the mailbox
	wait        mailbox.Timer // runs for watchTimeout while a snapshot is held back
	subscribers map[*proxy.WatchProxy]bool
}

func newProxyActor(cfg *Config, key proxyKey) *proxyActor {
	a := &proxyActor{
		cfg: cfg, key: key, source: &source{Config: cfg}, log: cfg.Logger.Named("agent").Named(Name),
		watches: map[dependency]*activeWatch{}, results: newWatchResults(), subscribers: map[*proxy.WatchProxy]bool{},
	}
	if key.node != "" {
		a.source.caller = acl.Token(key.token)
	}
	return a
}

// Receive implements actor.Actor.
func (a *proxyActor) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *actor.Started:
		a.ctx, a.cancel = context.WithCancel(context.Background())
		a.change(ctx)
	case *attach:
		a.subscribers[msg.WatchProxy] = true
		if a.latest.Snapshot != nil || a.latest.Unknown != nil || a.latest.Err != nil {
			msg.Deliver(a.latest)
		}
	case *detach:
		delete(a.subscribers, msg.WatchProxy)
	case *confirm:
		a.confirm(ctx)
	case *rebalance:
		for f := range a.subscribers {
			if f.Stream != nil {
				delete(a.subscribers, f)
				f.Deliver(proxy.Update{Err: messages.ErrTooManyProxies})
			}
		}
	case *registered:
		a.useToken(msg.caller)
		a.record(ctx, localProxyOf{a.key.service}, watchResult{value: msg.proxy})
	case *resultReceived:
		a.receiveResult(ctx, msg)
	case *graceExpired:
		a.markLost(ctx, msg)
	case *update:
		a.due = false
		a.update(ctx)
	case *watchTimedOut:
		a.results.timeOut()
		a.update(ctx)
	case *actor.Stopping, *actor.Restarting:
		a.cancel()
	default:
		mailbox.Unhandled(a.log, msg)
	}
}

// useToken stops all watches if the token has changed. The next update starts them again.
func (a *proxyActor) useToken(caller acl.Caller) {
	if a.source.caller != caller {
		for dep, w := range a.watches {
			w.cancel()
			delete(a.watches, dep)
		}
		a.results.forgetErrors()
		a.source = &source{Config: a.cfg, caller: caller}
	}
}

// receiveResult applies a watch result. If the registration's token has been deleted, the proxy's own token takes its place.
func (a *proxyActor) receiveResult(ctx actor.Context, msg *resultReceived) {
	switch own := acl.Token(a.key.token); {
	case a.watches[msg.to.dependency] != msg.to: // the watch has been stopped
	case tokenIsGone(msg.result.err) && a.key.token != "" && a.source.caller != own:
		a.useToken(own)
		a.change(ctx)
	default:
		a.trackDatacenter(ctx, msg.to, msg.result.err)
		a.record(ctx, msg.to.dependency, msg.result)
	}
}

// trackDatacenter starts or ends a watch's grace period. Without one, a server that restarts or has yet to rejoin the WAN pool would
// cause a failover.
func (a *proxyActor) trackDatacenter(ctx actor.Context, w *activeWatch, err error) {
	if _, ok := w.dependency.(instancesOf); !ok || !dispatch.DatacenterUnreachable(err) {
		w.grace.Stop()
	} else if !w.grace.Pending() && !a.results.results[w.dependency].lost {
		w.grace.Set(ctx, watchTimeout, &graceExpired{w})
	}
}

func (a *proxyActor) markLost(ctx actor.Context, msg *graceExpired) {
	w := msg.of
	if a.watches[w.dependency] != w {
		return
	}
	result := a.results.results[w.dependency]
	result.lost = true
	a.results.results[w.dependency] = result
	a.log.Warn("a datacenter is unreachable; the proxy keeps its last known instances, but prefers other failover targets",
		zap.String("proxy", a.key.service), zap.String("dependency", dependencyName(w.dependency)), zap.Error(result.err))
	a.change(ctx)
}

// undecided reports whether a snapshot must wait for a grace period, because the last one was not complete. The proxy may have
// failed over before the agent restarted, and must not return to a lost datacenter.
func (a *proxyActor) undecided(next *proxy.Snapshot) bool {
	complete := a.latest.Snapshot != nil && !a.latest.Partial
	if complete || next == nil || !slices.ContainsFunc(next.Upstreams, func(u *proxy.Upstream) bool { return len(u.Targets) > 1 }) {
		return false
	}
	for dep, w := range a.watches {
		if w.grace.Pending() && a.results.results[dep].value == nil {
			return true
		}
	}
	return false
}

// record stores a watch result. An error does not replace the previous value, unless it reports a deletion.
func (a *proxyActor) record(ctx actor.Context, dep dependency, next watchResult) {
	if last, ok := a.results.results[dep].value.(*proxy.Instances); ok && next.err != nil && !proxy.MayKeep(last.Origin(), unansweredOf(next.err)) {
		next = watchResult{value: noInstances}
	}
	if next.err != nil && !queryIsGone(next.err) {
		next.value, next.lost = a.results.results[dep].value, a.results.results[dep].lost
		a.log.Debug("a proxy's watch failed; keeping its last result",
			zap.String("proxy", a.key.service), zap.String("dependency", dependencyName(dep)), zap.Error(next.err))
	}
	_, hadResult := a.results.results[dep]
	a.results.results[dep] = next
	if !hadResult && next.err == nil && a.wait.Pending() && a.results.pending() {
		return // the snapshot is held back for other watches, and is built when the last of them responds
	}
	if a.patchSnapshot(dep, next) {
		return
	}
	if next.err == nil || next.value == nil || tokenIsGone(next.err) {
		a.change(ctx)
	}
}

// patchSnapshot is the fast path for an intention change: it delivers the last snapshot with only that result replaced. It
// returns false if a full rebuild is needed.
func (a *proxyActor) patchSnapshot(dep dependency, next watchResult) bool {
	if a.due || a.wait.Pending() || next.err != nil || a.latest.Err != nil || a.latest.Partial {
		return false
	}
	snap := withIntentions(a.latest.Snapshot, dep, next.value)
	if snap == nil {
		return false
	}
	a.latest.Snapshot = snap
	a.deliver()
	return true
}

func (a *proxyActor) deliver() {
	for f := range a.subscribers {
		f.Deliver(a.latest)
	}
}

// change schedules a rebuild after the results that are already in the mailbox.
func (a *proxyActor) change(ctx actor.Context) {
	if !a.due {
		a.due = true
		ctx.Send(ctx.Self(), &update{})
	}
}

// update builds a snapshot, watches its dependencies, and delivers it unless a watch is still pending.
func (a *proxyActor) update(ctx actor.Context) {
	own := settings{datacenter: a.cfg.Datacenter, defaultDeny: a.cfg.DefaultDeny, inheritsDefault: a.cfg.Inherited != nil, domains: a.cfg.Domains}
	next := proxy.Update{Snapshot: a.results.buildSnapshot(own, a.key)}
	a.syncWatches(ctx, next.Snapshot != nil)
	if a.latest.Snapshot == nil && next.Snapshot != nil && a.results.awaitsAddresses(next.Snapshot) {
		next.Snapshot = nil // later snapshots do not wait, because they may revoke an intention
	}
	if next.Err = a.results.fatalError(next.Snapshot); next.Err == nil {
		if a.results.pending() || a.undecided(next.Snapshot) {
			a.startWaiting(ctx)
			return
		}
		next.Unknown, next.Partial, next.Denied = a.results.unknown(next.Snapshot)
		a.unbuilt = next.Snapshot == nil
		if a.unbuilt { // the proxy keeps its last snapshot
			next.Snapshot, next.Partial = a.latest.Snapshot, true
		}
	}
	a.wait.Stop()
	a.latest = next
	a.deliver()
}

func (a *proxyActor) startWaiting(ctx actor.Context) {
	if !a.wait.Pending() {
		a.wait.Set(ctx, watchTimeout, &watchTimedOut{})
	}
}

// syncWatches starts a watch for each new dependency. With forget, it also stops the unused watches. That is safe only after a
// successful build, because a failed one may not have reached every dependency.
func (a *proxyActor) syncWatches(ctx actor.Context, forget bool) {
	self := mailbox.Self(ctx)
	for dep := range a.results.needed {
		if a.watches[dep] != nil {
			continue
		}
		w := &activeWatch{dependency: dep}
		var until context.Context
		until, w.cancel = context.WithCancel(a.ctx)
		a.watches[dep] = w
		dep.watch(until, a.source, func(value any, err error) { self.Tell(&resultReceived{w, watchResult{value: value, err: err}}) })
	}
	for dep, w := range a.watches {
		if _, ok := a.results.needed[dep]; !ok && forget {
			w.cancel()
			delete(a.watches, dep)
			delete(a.results.results, dep)
		}
	}
}
