package supervisor

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/actors/lib/util/metric"
	"github.com/actor-consul/consul/actors/raft"
	"github.com/actor-consul/consul/actors/server/leader"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/statusrpc"
)

// queueReload runs one reload at a time. Otherwise a slow one could overwrite the settings of a later one.
func (r *root) queueReload(ctx actor.Context, msg *messages.Reload) {
	if r.reload == nil {
		msg.Refuse(errors.New("this agent has no configuration to reload"))
		return
	}
	r.reloads = append(r.reloads, msg)
	if len(r.reloads) == 1 {
		r.loadConfiguration(ctx, msg)
	}
	r.limitReload()
}

// supersedeTimeout is how long a reload may keep reading while a later one waits. The latest reload has no limit, so it takes effect
// when a hung disk recovers.
const supersedeTimeout = 10 * time.Second

// limitReload starts the running reload's timeout, if a later reload is waiting.
func (r *root) limitReload() {
	if len(r.reloads) > 1 {
		time.AfterFunc(supersedeTimeout, r.cancelReload)
	}
}

// nextReload removes the finished reload from the queue, and starts the next.
func (r *root) nextReload(ctx actor.Context) {
	r.reloads = r.reloads[1:]
	if len(r.reloads) > 0 {
		r.loadConfiguration(ctx, r.reloads[0])
	}
	r.limitReload()
}

// loadConfiguration reads the configuration on a goroutine, because reading files takes
// time.
func (r *root) loadConfiguration(ctx actor.Context, msg *messages.Reload) {
	r.log.Info("reloading the configuration")
	read, self := r.reload, mailbox.Self(ctx)
	reading, cancel := context.WithCancel(context.Background())
	r.cancelReload = cancel
	go func() {
		defer cancel()
		settings, report, err := read(reading)
		self.Tell(&configurationLoaded{msg, settings, report, err})
	}()
}

func (r *root) reconfigure(ctx actor.Context, msg *configurationLoaded) {
	if msg.err != nil {
		r.log.Error("cannot reload the configuration; keeping the current one", zap.Error(msg.err), logfield.Cause(string(condition.ReloadRejected)))
		r.setReloadConditions(statusrpc.Condition{Cause: condition.ReloadRejected})
		msg.request.Settle(msg.report, msg.err)
		return
	}
	r.setReloadConditions()
	var receivers []ask.Own
	for i, c := range r.children {
		if c.reconfigure && r.lifecycle.started[i] {
			ctx.Send(r.states[i].pid, msg.settings)
			receivers = append(receivers, ask.At[any](ctx.ActorSystem(), r.states[i].pid))
		}
	}
	log := r.log
	go func() {
		err := awaitHandled(receivers)
		if err != nil {
			err = fmt.Errorf("the configuration is valid, but not yet fully applied: %w", err)
			log.Error("the reload is incomplete; the remaining settings take effect when the actor responds", zap.Error(err))
		} else {
			logReload(log, msg.report)
		}
		msg.request.Settle(msg.report, err)
	}()
}

func (r *root) setReloadConditions(all ...statusrpc.Condition) {
	r.conditions.set(&statusrpc.SetConditions{Actor: Name, Topic: "reload", Conditions: all}, time.Now())
}

// reconfigureTimeout limits how long a reload waits for the actors to apply the new settings.
const reconfigureTimeout = 30 * time.Second

// awaitHandled waits until the actors have handled every message that was sent to them before. An actor that has stopped has
// nothing left to handle.
func awaitHandled(actors []ask.Own) error {
	ctx, cancel := context.WithTimeout(context.Background(), reconfigureTimeout)
	defer cancel()
	for _, address := range actors {
		if _, err := ask.Do(ctx, address, &checkResponsive{}); err != nil && !errors.Is(err, messages.ErrUnavailable) {
			return err
		}
	}
	return nil
}

// logReload logs what a reload has changed.
func logReload(log *zap.Logger, report messages.ReloadReport) {
	for _, key := range report.Applied {
		log.Info("reload: applied "+key, logfield.Setting(key))
	}
	for _, key := range report.NeedsRestart {
		log.Warn("reload: needs a restart: "+key, logfield.Setting(key))
	}
	for _, key := range report.NoEffect {
		log.Warn("reload: has no effect: "+key, logfield.Setting(key))
	}
	for _, file := range report.Certificates {
		log.Info("reload: loaded the certificates in "+file+" anew", logfield.Path(file))
	}
	for _, file := range report.LeftOut {
		log.Warn("reload: " + file)
	}
	log.Info("reloaded the configuration", zap.Int("unchanged", report.Unchanged))
}

// override applies the reloaded settings that no actor owns, and reports what takes no effect.
func (b *builder) override(ctx context.Context, o *messages.Overrides, report *messages.ReloadReport) {
	if o == nil {
		return
	}
	b.overrides.Publish(o)
	metric.SetFilter(o.AllowedMetrics, o.BlockedMetrics)
	if b.cfg.Server && raft.TrailingNeedsRestart(b.cfg.Raft, o.Raft) {
		report.NeedsRestart = append(report.NeedsRestart, "raft_trailing_logs")
	}
	if !b.cfg.Server || !b.raft.Load().Leads() || b.fsm.View().AwaitsRestore() {
		return
	}
	skip := func(err error) { report.LeftOut = append(report.LeftOut, err.Error()) }
	d := leader.Defaults{Datacenter: b.cfg.Node.Datacenter, ConfigEntries: b.bootstrapEntries(), Rejected: b.recordRejections(skip)}
	if err := leader.InitializeEntries(ctx, b.access(leader.Name), b.fsm.View(), d); err != nil {
		skip(err)
	}
}
