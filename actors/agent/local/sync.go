package local

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/actors/lib/rules/healthtag"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

func (a *localActor) newLeader(ctx actor.Context, msg *messages.NewLeader) {
	if msg.ID != "" {
		a.failures = 0
		a.sync(ctx)
	}
}

// reconfigure applies the node metadata and discard_check_output.
func (a *localActor) reconfigure(ctx actor.Context, msg *messages.Reconfigure) {
	if msg.Overrides != nil {
		a.shared.discardOutput = msg.Overrides.DiscardCheckOutput
	}
	a.state.setMeta(msg.NodeMeta)
	a.shared.node = a.state.node
	a.sync(ctx)
}

// sync starts a sync: a goroutine reads what the catalog has of this node. If a sync is
// running, another one follows it.
func (a *localActor) sync(ctx actor.Context) {
	if !a.ready || a.shared.writer.withdrawn.Load() {
		return
	}
	a.scheduleTag(ctx)
	if a.syncing {
		a.syncAgain = true
		return
	}
	a.syncing, a.syncAgain, a.due = true, false, nil // it compares everything
	send, base, name, read := a.selfSender(ctx), a.ctx, a.state.node.Node, a.cfg.Read
	restarted, hides := a.cfg.Restarted, a.cfg.HidesServices
	go func() {
		has, err := fetch(base, name, read)
		has.partial = err == nil && restarted && hides != nil && hides()
		send(&fetched{has, err})
	}()
}

// syncChanges writes changes to the catalog, without a comparison of everything that is registered. If there are differences
// that the last sync could not remove, another one is needed.
func (a *localActor) syncChanges(ctx actor.Context, changed ...recordKey) {
	if !a.inSync || !a.ready {
		a.sync(ctx)
		return
	}
	if a.due == nil {
		a.due = map[recordKey]bool{}
	}
	for _, k := range changed {
		if !a.isHeld(k) {
			a.due[k] = true
		}
	}
	a.writeChanges(ctx)
}

// writeChanges writes what is due, unless a sync is running.
func (a *localActor) writeChanges(ctx actor.Context) {
	if a.syncing || a.shared.writer.withdrawn.Load() {
		return
	}
	a.scheduleTag(ctx)
	plan := a.state.planChanges(a.due, time.Now())
	plan.reports = a.planReports(plan.others)
	a.syncing, a.due = true, nil
	a.currentWaiters, a.nextWaiters = append(a.currentWaiters, a.nextWaiters...), nil
	send, base, writer := a.selfSender(ctx), a.ctx, a.shared.writer
	go func() { send(&changesWritten{writer.execute(base, plan)}) }()
}

// changesWritten handles the outcomes of writeChanges. After a failure, a sync finds out what the catalog has.
func (a *localActor) changesWritten(ctx actor.Context, msg *changesWritten) {
	succeeded := a.logOutcomes(msg.done)
	a.noteRefusals(msg.done, false)
	a.endSync(succeeded)
	switch {
	case a.syncAgain:
		a.sync(ctx)
	case !a.inSync:
		a.failures++
		a.setTimerBy(ctx, time.Now().Add(addJitter(retryDelay(a.failures), rand.Float64())))
	case len(a.due) > 0:
		a.writeChanges(ctx)
	}
}

// awaitSync answers when the running sync has ended. If none is running, the catalog is in
// sync, or the last sync has failed.
func (a *localActor) awaitSync(msg *messages.AwaitSync) {
	if !a.syncing {
		a.answerSynced([]*messages.AwaitSync{msg})
		return
	}
	a.nextWaiters = append(a.nextWaiters, msg)
}

// fetched compares the catalog with the state, and writes the differences on a
// goroutine.
func (a *localActor) fetched(ctx actor.Context, msg *fetched) {
	a.currentWaiters, a.nextWaiters = append(a.currentWaiters, a.nextWaiters...), nil
	if msg.err != nil {
		a.fetchFailed(ctx, msg.err)
		return
	}
	if ids := a.state.toDeregister(msg.has); len(ids) > 0 {
		for _, id := range ids {
			a.deregisterMarked(ctx, id)
		}
		a.finishSync(ctx, false) // the deregistration starts the next one
		return
	}
	if len(a.state.takeOrders(msg.has)) > 0 {
		a.followOrders(ctx, msg.has)
		a.finishSync(ctx, false) // the change starts the next one
		return
	}
	if a.state.applyRemote(msg.has) {
		a.publish()
	}
	a.serverFound = true
	if msg.has.markedAlive() && !a.syncAgain {
		a.rechecks = 0
	}
	a.shared.delivery.read(a.state, msg.has)
	if a.shared.delivery.tag != "" { // the leader's checks are still needed
		msg.has.checks = slices.DeleteFunc(slices.Clone(msg.has.checks), func(c *wire.HealthCheck) bool { return healthtag.IsCheck(c.CheckID) })
	}
	a.state.releaseAliases(time.Now())
	plan := a.state.planSync(msg.has, time.Now())
	a.postponed = plan.postponed
	plan.reports = a.planReports(plan.others)
	a.due = nil // it is in the plan
	a.needsNode = plan.nameTaken || len(plan.withoutNode()) < len(plan.others)
	if plan.empty() {
		a.noteRefusals(nil, true)
		a.finishSync(ctx, true)
		return
	}
	send, base, writer := a.selfSender(ctx), a.ctx, a.shared.writer
	go func() { send(&synced{writer.execute(base, plan)}) }()
}

// reportBackoff is how long the agent sends no reports after a server did not know the method. Consul logs each such call.
const reportBackoff = 5 * time.Minute

func (a *localActor) planReports(writes []*write) []*write {
	if time.Now().Before(a.reportsFrom) {
		return nil
	}
	return a.state.planReports(writes, a.shared.delivery.statuses, time.Now())
}

// fetchFailed ends a sync that could not read the catalog. If the agent token is the cause, it first writes the known changes.
func (a *localActor) fetchFailed(ctx actor.Context, err error) {
	a.logSyncFailure(err)
	a.cfg.Conditions.Attempted(a.ctx, syncJob, err)
	if !wire.IsDenied(err) || !a.serverFound && !a.cfg.Restarted && a.failures < tokensCreated && len(a.currentWaiters) == 0 {
		a.finishSync(ctx, false)
		return
	}
	plan := a.state.planUnread(a.shared.delivery, time.Now())
	send, base, writer := a.selfSender(ctx), a.ctx, a.shared.writer
	go func() { send(&unreadWritten{writer.execute(base, plan)}) }()
}

func (a *localActor) unreadWritten(ctx actor.Context, msg *unreadWritten) {
	for _, o := range msg.done {
		a.shared.delivery.written(o)
		if o.err == nil {
			a.state.markSynced(o.write)
		}
	}
	a.noteRefusals(msg.done, false)
	a.finishSync(ctx, false)
}

// deregisterMarked deregisters a service that is marked for that in the catalog.
func (a *localActor) deregisterMarked(ctx actor.Context, id string) {
	a.log.Info("deregistering a service as requested through another agent", zap.String("service", id))
	a.change(ctx, func(_ messages.Unit, err error) {
		if err != nil {
			a.log.Warn("cannot deregister a service", zap.String("service", id), zap.Error(err))
		}
	}, func() ([]record, error) { return a.state.deregisterService(id) })
}

// followOrders begins and ends maintenance as the catalog says.
func (a *localActor) followOrders(ctx actor.Context, has remoteState) {
	a.log.Info("changing maintenance mode as requested through another agent")
	a.change(ctx, func(_ messages.Unit, err error) {
		if err != nil {
			a.log.Warn("cannot change maintenance mode", zap.Error(err))
		}
	}, func() ([]record, error) { return a.state.takeOrders(has), nil })
}

const syncJob = "sync services and checks"

// tokensCreated is the number of failed syncs after which a new cluster has its tokens.
const tokensCreated = 2

// logSyncFailure logs that the catalog could not be read. An agent that has just
// started knows no server until it has joined one, and the first leader of a cluster
// creates the tokens a moment after its election; neither is an error.
func (a *localActor) logSyncFailure(err error) {
	unknownToken := errors.Is(err, wire.ErrACLNotFound)
	switch {
	case unknownToken && !a.serverFound && a.failures < tokensCreated:
		a.log.Debug("the servers do not know this agent's token yet", zap.Error(err))
	case unknownToken:
		a.log.Error("failed to sync remote state: "+err.Error(), zap.String("remedy", agentTokenAdvice(a.cfg.Node, a.cfg.Secure)), logfield.Error(err))
	case errors.Is(err, wire.ErrNoLeader):
		// The text is that of the page "Run the Agent".
		a.log.Error("failed to sync remote state: "+err.Error(), logfield.Error(err), logfield.Cause(string(condition.NoLeader)))
	case !errors.Is(err, wire.ErrNoServers) || a.serverFound: // a server may be restarting
		a.log.Warn("failed to sync remote state: "+err.Error(), logfield.Error(err))
	case a.failures == 0:
		a.log.Info("no server is known yet; services and checks will sync once one is found")
	default:
		a.log.Debug("no server is known yet")
	}
}

// synced handles the outcomes of the writes.
func (a *localActor) synced(ctx actor.Context, msg *synced) {
	succeeded := a.logOutcomes(msg.done)
	a.noteRefusals(msg.done, succeeded)
	a.rewrites = a.state.refusals.hasNode() && slices.ContainsFunc(msg.done, func(o outcome) bool { return o.err == nil })
	a.finishSync(ctx, succeeded)
}

// logOutcomes notes and logs the outcomes of writes. It reports whether all have succeeded or were refused by the ACLs.
func (a *localActor) logOutcomes(done []outcome) (succeeded bool) {
	succeeded = true
	for _, o := range done {
		a.shared.delivery.written(o)
		switch {
		case o.write.byAgent && o.err != nil && wire.IsUnknownMethod(o.err):
			a.reportsFrom = time.Now().Add(reportBackoff)
		case o.write.byAgent:
			a.logOf(o.write).Debug("sent "+o.write.subject+" with the agent token", zap.Error(o.err))
		case o.err == nil:
			a.state.markSynced(o.write)
			verb, status := "Synced ", "synced"
			if o.write.deregister != nil {
				verb, status = "Deregistered ", "deregistered"
			}
			a.logOf(o.write).Info(verb+o.write.subject, logfield.Status(status))
		case errors.Is(o.err, messages.ErrLeaving): // expected: the node is withdrawn
		case overQuota(o.err): // logged by noteRefusals
		case wire.IsDenied(o.err): // logged below
			o.write.blocked().Add(1)
		default:
			a.logOf(o.write).Warn("could not sync "+o.write.subject, zap.Error(o.err))
			if _, specific := a.state.rejection(o); !specific {
				a.cfg.Conditions.Attempted(a.ctx, syncJob, o.err)
			}
			succeeded = false
		}
	}
	return succeeded
}

// logOf returns a logger with the node, service or check that a write is about.
func (a *localActor) logOf(w *write) *zap.Logger {
	if w.subject == nodeSubject {
		return a.log.With(logfield.Node(w.register.Node))
	}
	return a.log.With(logfield.Service(w.about.service), logfield.ServiceName(w.about.serviceName), logfield.Check(w.about.check))
}

// noteRefusals publishes which services and checks the ACLs keep out of the catalog, and logs each
// refusal once.
func (a *localActor) noteRefusals(done []outcome, complete bool) {
	a.rejections.record(a.state, done, complete)
	a.reportConditions()
	next, news := a.state.refusals.after(done, complete)
	for _, o := range news {
		if overQuota(o.err) {
			a.logOf(o.write).Warn("the servers have rejected "+o.write.subject, zap.Error(o.err))
			continue
		}
		a.logOf(o.write).Warn("ACLs prevent this agent from syncing "+o.write.subject, zap.Error(o.err), zap.String("remedy", o.write.tokenAdvice(a.cfg.Node, a.cfg.Secure, o.err)))
	}
	changed := !maps.Equal(next, a.state.refusals)
	if a.state.refusals = next; changed {
		a.publish()
	}
}

// finishSync ends a sync and sets the timer for the next one. If something has changed
// during the sync, the next one starts at once.
func (a *localActor) finishSync(ctx actor.Context, succeeded bool) {
	a.endSync(succeeded)
	var wait time.Duration
	if succeeded {
		a.failures = 0
		a.cfg.Conditions.Attempted(a.ctx, syncJob, nil)
		wait = syncIntervalFor(a.members())
		if len(a.state.refusals) > 0 {
			a.refused++
			wait = refusedDelay(a.refused, a.members(), a.rewrites)
		} else {
			a.refused = 0
		}
		wait = a.recheckWithin(wait)
	} else {
		a.failures++
		wait = retryDelay(a.failures)
	}
	if a.syncAgain {
		a.sync(ctx)
		return
	}
	at := time.Now()
	a.stopTimer()
	a.setTimerBy(ctx, at.Add(addJitter(wait, rand.Float64())))
	if due, ok := a.state.nextOutputDue(at); ok {
		a.setTimerBy(ctx, due)
	}
	if len(a.due) > 0 {
		a.writeChanges(ctx)
	}
}

// endSync notes whether the catalog has everything, and answers those that wait for the sync that has ended. If more has to be
// written, the others wait for that.
func (a *localActor) endSync(succeeded bool) {
	onlyNode := len(a.state.refusals) == 1 && a.state.refusals.hasNode() && !a.needsNode
	a.syncing, a.inSync = false, succeeded && !a.postponed && (len(a.state.refusals) == 0 || onlyNode)
	if a.inSync && a.shared.delivery.tag != "" {
		a.updateTag()
	}
	if !a.inSync && len(a.due) > 0 { // only a comparison says what else is missing
		a.syncAgain, a.due = true, nil
	}
	if !a.syncAgain && len(a.due) == 0 {
		a.currentWaiters, a.nextWaiters = append(a.currentWaiters, a.nextWaiters...), nil
	}
	a.answerSynced(a.currentWaiters)
	a.currentWaiters = nil
}

func (a *localActor) members() int {
	if pool := a.cfg.Pool.Load(); pool != nil {
		return len(pool.Members)
	}
	return 1
}

// withdraw deregisters this node and stops all further writes to the catalog.
func (a *localActor) withdraw(ctx actor.Context, msg *messages.Withdraw) {
	writer, node := a.shared.writer, a.state.node
	writer.withdrawn.Store(true)
	a.publish()
	a.stopTimer()
	done := &messages.StepDone{
		Step: msg.Step,
		Note: fmt.Sprintf("node '%s', services: %d, checks: %d", node.Node, len(a.state.services), len(a.state.checks)),
	}
	leave, budget := mailbox.Requester(ctx), msg.Budget
	go func() {
		// This goes on even if this instance of the actor fails.
		if err := writer.withdraw(&wire.DeregisterRequest{Datacenter: node.Datacenter, Node: node.Node}, budget); err != nil {
			done = msg.Failed(fmt.Errorf("deregister node '%s' from the catalog: %w", node.Node, err))
		}
		leave.Tell(done)
	}()
}

// setTimerBy makes sure that the next sync starts at the given time or earlier.
func (a *localActor) setTimerBy(ctx actor.Context, at time.Time) {
	if a.shared.writer.withdrawn.Load() || !a.timerAt.IsZero() && !at.Before(a.timerAt) {
		return
	}
	a.timerAt = at
	a.timer.Set(ctx, time.Until(at), &syncDue{})
}

func (a *localActor) stopTimer() {
	a.timer.Stop()
	a.timerAt = time.Time{}
}
