// Package handler runs the handlers of the watches in the configuration
// (https://developer.hashicorp.com/consul/docs/dynamic-app-config/watches).
//
//	supervisor ──Reconfigure──▶ handler ──blocking queries──▶ the HTTP listener of this agent
//	                                    ──the result as JSON──▶ a program, or a URL
//
// Each watch has a goroutine, which waits for a change and then for the handler. A handler
// therefore never runs twice at the same time, and misses intermediate changes while it runs.
// The queries go through the HTTP API and the official client, so a handler reads the JSON
// that handlers of Consul read.
//
// A failed handler runs again with the current result, after a backoff, unless it handles user events.
// A watch whose goroutine has ended is started again. A reload restarts an unchanged watch only if its handler has failed.
// After a restart of the actor, all handlers run again for the present results. A watch that
// replaces another first waits for that watch's handler. A leave or an orderly stop waits for running
// handlers (Drain). When the actor stops, they get another stopGrace, and are then terminated.
package handler

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/hashicorp/consul/api"
	"github.com/hashicorp/go-hclog"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/actors/lib/actorkit/panics"
	"github.com/actor-consul/consul/actors/lib/actorkit/work"
	"github.com/actor-consul/consul/actors/lib/request/statuswatch"
	"github.com/actor-consul/consul/messages"
)

// Name is the name the actor is spawned under.
const Name = "handler"

// Purpose describes the actor to operators.
const Purpose = "the handlers of configured watches"

const (
	// restartDelay is the time until a watch that has ended is started again.
	restartDelay = 5 * time.Second
	// stopGrace is how long a handler may continue after the actor has stopped. With killDelay and the wait for output, it fits into the stop timeout.
	stopGrace = 3 * time.Second
	// drainMargin ends a drain before its step times out, because a slow handler must not make `consul leave` fail.
	drainMargin = time.Second
	// reviveDelay ends the loop of a failing handler that causes a reload, through SIGHUP or auto_reload_config.
	reviveDelay = 5 * time.Second
	// replaceGrace is how long a new watch waits for the handler that it replaces. The reload may be the fix for a handler that hangs.
	replaceGrace = time.Minute
)

// Config is what the actor needs from the rest of the agent.
type Config struct {
	Logger  *zap.Logger  // required
	Library hclog.Logger // required: for the failed queries of the official client

	Watches []*messages.Watch // until the first Reconfigure

	// Tokens holds the agent's tokens. Whenever they are published, which includes every reload, the watches repeat their queries. Required.
	Tokens *messages.Published[messages.AgentTokens]

	// Client returns a client of this agent's HTTP API. It is called on goroutines. Required if
	// there are watches.
	Client func(datacenter, token string) (*api.Client, error)
}

// New returns the producer of a handler actor.
func New(cfg Config) actor.Producer {
	s := &shared{watches: cfg.Watches}
	return func() actor.Actor {
		return &handlerActor{cfg: cfg, log: cfg.Logger.Named("agent").Named(Name), shared: s}
	}
}

// shared survives a restart of the actor.
type shared struct {
	watches   []*messages.Watch
	retired   []*run // stopped, but their handlers may still be running
	restarted []*run // the previous instance's, in the order of watches

	draining bool   // no watch starts any more
	drain    *drain // nil unless the leave actor is waiting
}

// drain is a step of the leave plan that waits for the running handlers.
type drain struct {
	step      messages.StepID
	requester ask.Address[messages.Leave]
	deadline  time.Time
	timer     mailbox.Timer
}

// handlerActor has one run for each watch. All fields belong to the mailbox.
type handlerActor struct {
	cfg Config
	log *zap.Logger
	*shared

	runs []*run
}

var _ actor.Actor = (*handlerActor)(nil)

// run is the goroutine of a watch.
type run struct {
	watch *messages.Watch
	ctx   context.Context // ends when the watch is no longer wanted
	stop  context.CancelFunc
	timer mailbox.Timer // pending until the goroutine is started again

	handlers  context.Context // ends when a running handler must be terminated
	terminate context.CancelFunc
	done      chan struct{} // closed when the latest goroutine has ended

	lastIndex *atomic.Uint64 // of the handler's latest result; a restarted actor must not repeat user events

	// These belong to the goroutine.
	failures int         // of the handler, in a row
	rerun    *time.Timer // fires when a failed handler must run again
	status   statuswatch.State

	position atomic.Int64              // in the configuration's list of watches
	failedAt atomic.Pointer[time.Time] // nil unless the handler's latest run has ended with an error
	revived  atomic.Bool               // a reload has restarted the watch after a failure, and it has not succeeded since
}

// needsRestart reports whether a reload should start an unchanged watch anew.
func (r *run) needsRestart() bool {
	at := r.failedAt.Load()
	return at != nil && (!r.revived.Load() || time.Since(*at) >= reviveDelay)
}

// Messages that the actor sends to itself.
type (
	runEnded struct {
		run *run
		err error
	}
	restartDue   struct{ run *run }
	drainTimeout struct{}
)

// Receive implements actor.Actor.
func (a *handlerActor) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *actor.Started:
		a.reconfigure(ctx, a.watches)
		a.restarted = nil
		if a.drain != nil { // the restart has stopped its timer
			a.drain.timer.Set(ctx, time.Until(a.drain.deadline), &drainTimeout{})
		}
		ctx.Request(ctx.Parent(), &messages.Ready{})
	case *messages.Reconfigure:
		a.reconfigure(ctx, msg.Watches)
	case *messages.Drain:
		a.beginDrain(ctx, msg)
	case *drainTimeout:
		a.endDrain()
	case *runEnded:
		a.ended(ctx, msg)
	case *restartDue:
		a.start(ctx, msg.run)
	case *actor.Restarting:
		if len(a.runs) == len(a.watches) {
			a.restarted = slices.SortedFunc(slices.Values(a.runs), func(x, y *run) int { return cmp.Compare(x.position.Load(), y.position.Load()) })
		}
		a.retire(a.runs)
	case *actor.Stopping:
		a.retire(a.runs)
		for _, r := range a.retired {
			time.AfterFunc(stopGrace, r.terminate)
		}
	default:
		mailbox.Unhandled(a.log, msg)
	}
}

// beginDrain stops all watches. The step ends when their handlers have finished.
func (a *handlerActor) beginDrain(ctx actor.Context, msg *messages.Drain) {
	a.retire(a.runs)
	a.runs, a.draining = nil, true
	if a.drain == nil { // a restarted leave actor repeats the step
		a.drain = &drain{step: msg.Step, requester: mailbox.Requester(ctx), deadline: time.Now().Add(msg.Budget - drainMargin)}
		a.drain.timer.Set(ctx, time.Until(a.drain.deadline), &drainTimeout{})
	}
	if len(a.retired) == 0 {
		a.endDrain()
	}
}

// endDrain lets the leave plan continue. It terminates no handler, because one may be waiting for its own `consul leave`.
func (a *handlerActor) endDrain() {
	if a.drain == nil {
		return
	}
	a.drain.timer.Stop()
	a.drain.requester.Tell(&messages.StepDone{Step: a.drain.step, Note: fmt.Sprintf("%d still running", len(a.retired))})
	a.drain = nil
}

// reconfigure replaces the watches. An unchanged watch keeps running, unless its handler has failed.
func (a *handlerActor) reconfigure(ctx actor.Context, watches []*messages.Watch) {
	if a.draining {
		return
	}
	var added []int
	removed := a.runs
	a.watches, a.runs = watches, nil
	for position, w := range watches {
		i := slices.IndexFunc(removed, func(r *run) bool { return reflect.DeepEqual(r.watch, w) && !r.needsRestart() })
		if i < 0 {
			added = append(added, position)
			continue
		}
		removed[i].position.Store(int64(position))
		if removed[i].failedAt.Load() != nil {
			removed[i].named(a.log).Warn("a watch's handler has just failed again, so this reload does not rerun it; reload later",
				zap.Duration("in", reviveDelay))
		}
		a.runs = append(a.runs, removed[i])
		removed = slices.Delete(removed, i, i+1)
	}
	a.retire(removed)
	for _, position := range added {
		w := watches[position]
		r := &run{watch: w, lastIndex: new(atomic.Uint64)}
		if position < len(a.restarted) {
			r.lastIndex = a.restarted[position].lastIndex
		}
		r.position.Store(int64(position))
		r.revived.Store(slices.ContainsFunc(removed, func(old *run) bool { return reflect.DeepEqual(old.watch, w) }))
		r.ctx, r.stop = context.WithCancel(context.Background())
		r.handlers, r.terminate = context.WithCancel(context.Background())
		a.runs = append(a.runs, r)
		a.start(ctx, r)
	}
}

// retire stops watches, but lets their running handlers finish.
func (a *handlerActor) retire(runs []*run) {
	for _, r := range runs {
		r.stop()
		if r.timer.Pending() {
			r.timer.Stop()
		} else {
			a.retired = append(a.retired, r)
		}
	}
}

// replaces reports whether one watch may be a new version of another. Watches have no names, so it is enough that they have the same
// query or the same handler.
func replaces(next, old messages.Watch) bool {
	sameQuery := reflect.DeepEqual(next.Query, old.Query)
	next.Query, old.Query = nil, nil
	return sameQuery || reflect.DeepEqual(next, old)
}

func withoutToken(w messages.Watch) messages.Watch {
	w.Query = maps.Clone(w.Query)
	delete(w.Query, "token")
	return w
}

// awaitReplaced waits until the handlers that this run replaces have ended, or until the run is stopped.
func (r *run) awaitReplaced(retired []*run) {
	for _, old := range retired {
		if !replaces(*r.watch, *old.watch) {
			continue
		}
		overdue := time.AfterFunc(replaceGrace, old.terminate)
		select {
		case <-old.done:
			if reflect.DeepEqual(withoutToken(*r.watch), withoutToken(*old.watch)) { // after a failed handler, a new token or a restart of the actor
				r.status = old.status
			}
		case <-r.ctx.Done():
		}
		overdue.Stop()
	}
}

// start starts the goroutine of a watch.
func (a *handlerActor) start(ctx actor.Context, r *run) {
	r.done = make(chan struct{})
	self, cfg, log, retired := mailbox.Self(ctx), a.cfg, a.log, slices.Clone(a.retired)
	work.Of(ctx).Go("running a watch's handler", func() {
		ended := &runEnded{run: r}
		defer func() {
			if reason := recover(); reason != nil {
				ended.err = fmt.Errorf("the handler panicked: %v", reason)
				panics.Log(log, "a watch's handler panicked", reason)
			}
			close(r.done)
			self.Tell(ended)
		}()
		r.awaitReplaced(retired)
		ended.err = follow(r, &cfg, log)
	})
}

// ended starts a watch again whose goroutine has ended, unless it was stopped.
func (a *handlerActor) ended(ctx actor.Context, msg *runEnded) {
	if msg.run.ctx.Err() != nil {
		a.retired = slices.DeleteFunc(a.retired, func(r *run) bool { return r == msg.run })
		if len(a.retired) == 0 {
			a.endDrain()
		}
		return
	}
	msg.run.named(a.log).Error("a watch stopped unexpectedly; restarting it", zap.String("type", fmt.Sprint(msg.run.watch.Query["type"])),
		zap.Duration("in", restartDelay), zap.Error(msg.err))
	msg.run.timer.Set(ctx, restartDelay, &restartDue{msg.run})
}
