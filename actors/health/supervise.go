package health

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/url"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// syncAll calls syncRunners for all checks, and notifies all local aliases.
func (a *healthActor) syncAll(ctx actor.Context, resuming bool) {
	var ids []string
	for id := range a.view().Checks.All() {
		ids = append(ids, id)
	}
	a.syncRunners(ctx, slices.AppendSeq(slices.AppendSeq(ids, maps.Keys(a.runners)), maps.Keys(a.criticalSince)), resuming)
	a.reevaluateAliases(ctx, "")
}

// syncRunners starts and stops runners so that each of the checks has one if it is registered.
// A check that was registered again without a change keeps its runner, and with it its
// counters and its schedule. resuming is true after a restart of the agent or of this
// actor: the checks are not new then.
func (a *healthActor) syncRunners(ctx actor.Context, ids []string, resuming bool) {
	view, have, want := a.view(), map[string]*wire.CheckType{}, map[string]*wire.CheckType{}
	for _, id := range ids {
		a.criticalSince.update(view, id, time.Now())
		if h := a.runners[id]; h != nil {
			have[id] = h.run
		}
		if run := view.Runs.Get(id); run != nil {
			want[id] = run
		}
	}
	changes := compareRunners(have, want)
	for _, id := range changes.stop {
		a.stop(ctx, id)
	}
	for _, id := range changes.start {
		a.spawn(ctx, id, view.Runs.Get(id), len(changes.start))
	}
	for _, id := range changes.reregistered {
		a.runners[id].run = view.Runs.Get(id)
	}
	if !resuming {
		for _, id := range append(changes.reregistered, changes.start...) {
			ctx.Request(a.runners[id].pid, &registered{})
		}
	}
}

// spawn starts the runner of a check, one of several that start at the same time.
func (a *healthActor) spawn(ctx actor.Context, id string, run *wire.CheckType, together int) {
	h := &handle{id: id, run: run}
	// SpawnPrefix makes the name unique: a runner that is stopping may still have it.
	h.pid = ctx.SpawnPrefix(mailbox.Props(a.cfg.Guard(a.produce(id, run, together))), url.PathEscape(id))
	h.backoff.started(time.Now())
	a.runners[id], a.byPID[h.pid.Id] = h, h
	if isLocalAlias(run, a.cfg.NodeName) {
		a.localAliases[run.AliasService] = append(a.localAliases[run.AliasService], h)
	}
}

// stop stops the runner of a check after it has handled the messages in its mailbox. A
// runner that has failed handles none, and is stopped at once.
func (a *healthActor) stop(ctx actor.Context, id string) {
	h := a.runners[id]
	delete(a.runners, id)
	target := h.run.AliasService
	a.localAliases[target] = slices.DeleteFunc(a.localAliases[target], func(other *handle) bool { return other == h })
	if len(a.localAliases[target]) == 0 {
		delete(a.localAliases, target)
	}
	if h.failed {
		h.restart.Stop()
		ctx.Stop(h.pid)
		return
	}
	ctx.Poison(h.pid)
}

// produce returns the producer of a check's runner.
func (a *healthActor) produce(id string, run *wire.CheckType, together int) actor.Producer {
	cfg, log := &a.cfg, a.log.With(zap.String("check", id))
	if run.Interval > 0 && run.Interval < minInterval {
		log.Warn("check has interval below minimum", zap.Duration("minimum_interval", minInterval))
	}
	if probed := probeType(run); probed != run.Type() {
		log.Warn("check has several targets, but only one is probed; define a check for each", zap.String("probed", probed))
	}
	debouncer := newDebouncer(run)
	if a.restarting {
		debouncer = debouncer.resumed()
	}
	return func() actor.Actor {
		c := runner{cfg: cfg, log: log, id: id, run: run}
		switch run.Type() {
		case "ttl":
			return &ttlActor{runner: c}
		case "alias":
			return &aliasActor{runner: c}
		default:
			return &probeActor{runner: c, probe: cfg.newProbe(cfg, run), debouncer: debouncer, schedule: newSchedule(run, together)}
		}
	}
}

// HandleFailure implements actor.SupervisorStrategy. It runs on this actor's goroutine
// when a runner has panicked. The check is critical until its runner is restarted. A
// TTL check is the exception: its last report counts until the deadline. Other checks
// are not affected.
func (a *healthActor) HandleFailure(_ *actor.ActorSystem, sup actor.Supervisor, who *actor.PID, _ *actor.RestartStatistics, reason, _ any) {
	h := a.byPID[who.Id]
	if h == nil || a.runners[h.id] != h {
		sup.StopChildren(who) // its check is deregistered
		return
	}
	h.failed = true
	wait := h.backoff.failed(time.Now(), rand.Float64())
	a.log.Error("a check runner failed; restarting it", zap.String("check", h.id), zap.Any("reason", reason), zap.Duration("restart_in", wait))
	if h.run.TTL == 0 {
		sendResult(a.cfg.Local, h.id, result{wire.HealthCritical, fmt.Sprintf("The check failed with an internal error: %v", reason)})
	}
	h.restart.Set(a.owner, wait, &restartDue{h})
}

// restart restarts a runner that has failed.
func (a *healthActor) restart(ctx actor.Context, h *handle) {
	if sup, ok := ctx.(actor.Supervisor); ok {
		h.failed = false
		h.backoff.started(time.Now())
		sup.RestartChildren(h.pid)
	}
}

// sendResult sends a result to local and does not wait for an answer.
func sendResult(local ask.Address[messages.Local], id string, r result) {
	local.Tell(&messages.SetCheckStatus{ID: id, Status: r.status, Output: r.output})
}
