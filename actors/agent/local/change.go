package local

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/actors/lib/actorkit/work"
	"github.com/actor-consul/consul/actors/lib/rules/definition"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/secret"
	"github.com/actor-consul/consul/messages/wire"
)

// maxSaveTime is how long a save may take before further changes are rejected instead of queued.
const maxSaveTime = 30 * time.Second

// A change is a request that changes registrations, in three steps. First it is turned
// into records, based on the state after all earlier changes. Then a goroutine saves
// the records to disk. Last, the records are applied to the state, and the requester
// gets its answer.
type change struct {
	records func() ([]record, error)
	apply   func(actor.Context, []record)
	answer  func(messages.Unit, error)

	inherited []int // see state.inheritedResults
}

func (a *localActor) registerService(ctx actor.Context, msg *messages.RegisterService) {
	if a.leaving(msg) {
		return
	}
	a.change(ctx, msg.Settle, func() ([]record, error) { return a.state.registerService(msg) })
}

func (a *localActor) updateService(ctx actor.Context, msg *messages.UpdateService) {
	if a.leaving(msg) {
		return
	}
	a.change(ctx, msg.Settle, func() ([]record, error) { return a.state.updateService(msg) })
}

func (a *localActor) deregisterService(ctx actor.Context, msg *messages.DeregisterService) {
	if !a.inSync && a.state.mayBeRunning(msg.OverdueCheck, time.Now()) {
		msg.Refuse(errors.New("its check fails only because of a token or a server outage; run `consul status`"))
		return
	}
	a.change(ctx, msg.Settle, func() ([]record, error) { return a.state.deregisterServiceFor(msg.Authorizer, msg.ID) })
}

func (a *localActor) registerCheck(ctx actor.Context, msg *messages.RegisterCheck) {
	if a.leaving(msg) {
		return
	}
	a.change(ctx, msg.Settle, func() ([]record, error) { return a.state.registerCheck(msg) })
}

func (a *localActor) deregisterCheck(ctx actor.Context, msg *messages.DeregisterCheck) {
	a.change(ctx, msg.Settle, func() ([]record, error) { return a.state.deregisterCheckFor(msg.Authorizer, msg.ID) })
}

// leaving refuses a registration if the node has been withdrawn from the catalog.
func (a *localActor) leaving(msg messages.Refuser) bool {
	withdrawn := a.shared.writer.withdrawn.Load()
	if withdrawn {
		msg.Refuse(messages.ErrLeaving)
	}
	return withdrawn
}

func (a *localActor) change(ctx actor.Context, answer func(messages.Unit, error), records func() ([]record, error)) {
	if stalled := time.Since(a.savingSince); a.saving != nil && stalled > maxSaveTime {
		answer(messages.Unit{}, fmt.Errorf("cannot change registrations: a write to %s has not finished in %v; check the disk", a.cfg.DataDir, stalled.Round(time.Second)))
		return
	}
	a.queue = append(a.queue, &change{records: records, apply: a.applyRegistration, answer: answer})
	a.startNextChange(ctx)
}

// applyRegistration applies the records of registrations and deregistrations.
func (a *localActor) applyRegistration(ctx actor.Context, records []record) {
	changed, known := a.state.changes(records)
	a.shared.delivery.changed(a.state, records)
	applied := a.state.apply(records)
	for _, r := range records {
		if r.kind != kindService {
			continue
		}
		isNew := a.central[r.id] == nil
		a.followCentral(ctx, r.id)
		if w := a.central[r.id]; w != nil && isNew {
			w.holds = known
		}
		a.prepareLeaf(r)
	}
	if len(a.tokenFaults) > 0 {
		a.tokenFaults = a.tokens.faults(a.state.tokenUses(a.shared.writer.tokenOf), time.Now())
	}
	a.publish()
	a.logOddNames(records)
	a.cfg.Health.Tell(&applied)
	if known {
		a.syncChanges(ctx, changed...)
	} else {
		a.sync(ctx)
	}
}

// prepareLeaf has the certificate for a sidecar proxy issued before the proxy asks for it.
func (a *localActor) prepareLeaf(r record) {
	if r.service != nil && r.service.Kind == wire.ServiceKindConnectProxy {
		a.cfg.Certs.Tell(&messages.PrepareLeaf{Service: r.service.Proxy.DestinationServiceName, Datacenter: a.state.node.Datacenter, Token: secret.Text(r.token)})
	}
}

// logOddNames logs a warning for service names and tags that cause trouble in DNS, and for renamed checks.
func (a *localActor) logOddNames(records []record) {
	for _, r := range records {
		if r.movedFrom != "" {
			a.log.Warn("renamed a check whose ID belongs to a different service; deregister it, and register it with another ID",
				zap.String("service", r.check.ServiceID), zap.String("from", r.movedFrom), zap.String("to", r.id),
				logfield.ServiceName(r.check.ServiceName), logfield.Check(r.id))
		}
		if r.service == nil {
			continue
		}
		for _, odd := range definition.NameWarnings(r.service) {
			a.log.Warn(odd, logfield.Service(r.service.ID), logfield.ServiceName(r.service.Service))
		}
	}
}

// replaceDefinitions replaces the definitions from configuration files.
func (a *localActor) replaceDefinitions(ctx actor.Context, msg *messages.ReplaceDefinitions) {
	if a.leaving(msg) {
		return
	}
	answer := func(_ messages.Unit, err error) {
		if err == nil {
			a.shared.skippedFiles = msg.SkippedFiles
		}
		msg.Settle(messages.Unit{}, err)
	}
	a.change(ctx, answer, func() ([]record, error) { return a.state.replaceDefinitions(msg) })
}

// startNextChange starts the next change in the queue, unless one is being saved.
func (a *localActor) startNextChange(ctx actor.Context) {
	a.state.claims.dropUnneeded()
	if !a.claimsQueued && len(a.state.claims.unsaved) > 0 {
		a.queue, a.claimsQueued = append(a.queue, a.saveClaims(ctx)), true
	}
	for a.saving == nil && len(a.queue) > 0 {
		c := a.queue[0]
		a.queue = a.queue[1:]
		records, err := c.records()
		if err != nil {
			c.answer(messages.Unit{}, err)
			continue
		}
		c.inherited = a.state.inheritedResults(records)
		a.saving, a.savingSince = c, time.Now()
		send, persister := a.selfSender(ctx), a.shared.persister
		work.Of(ctx).Queue(savingState, func() { send(&saved{records, persister.save(records)}) })
	}
}

// saveRemaining saves the TTL results and port claims that are in effect, but were still waiting for the disk when the instance ended.
func (a *localActor) saveRemaining(ctx actor.Context) {
	records := a.takeUnsavedResults()
	for len(a.state.claims.unsaved) > 0 {
		records = append(records, a.state.claims.takeUnsaved()...)
	}
	if !a.ready || len(records) == 0 {
		return
	}
	persister, log := a.shared.persister, a.log
	deregistered := func(r record) bool { // by the save that was running
		return r.kind == kindResult && persister.records[recordKey{kindCheck, r.id}].check == nil
	}
	work.Of(ctx).Queue(savingState, func() {
		if err := persister.save(slices.DeleteFunc(records, deregistered)); err != nil {
			log.Error("cannot save the latest TTL results and port claims", zap.Error(err))
		}
	})
}

// A file lists all claims to its port, so a bulk job on one port must not rewrite it for each registration. After a save of more than
// manyClaims, the next one waits for claimPause per claim. If the agent crashes meanwhile, the newest claims are restored by file age.
const (
	manyClaims = 64
	claimPause = time.Millisecond
)

// claimsDue ends that pause.
type claimsDue struct{}

// saveClaims returns the change that persists the claims, which are already in the state.
func (a *localActor) saveClaims(ctx actor.Context) *change {
	n := 0
	return &change{
		records: func() ([]record, error) {
			all := a.state.claims.takeUnsaved()
			for _, r := range all {
				n = max(n, len(r.claims))
			}
			return all, nil
		},
		apply: func(actor.Context, []record) {},
		answer: func(_ messages.Unit, err error) {
			a.claimsQueued = n > manyClaims
			if a.claimsQueued {
				mailbox.After(ctx, time.Duration(n)*claimPause, &claimsDue{})
			}
			if err != nil && !errors.Is(err, messages.ErrUnavailable) {
				a.log.Error("cannot save which service owns a contested port; a restart may give it to a different service", zap.Error(err))
			}
		},
	}
}

func (a *localActor) saved(ctx actor.Context, msg *saved) {
	c := a.saving
	a.saving = nil
	if msg.err == nil {
		a.state.refreshResults(msg.records, c.inherited)
		c.apply(ctx, msg.records)
	}
	c.answer(messages.Unit{}, msg.err)
	a.reportConditions()
	a.startNextChange(ctx)
}

// setCheckStatus takes over the result of a check. The result of a TTL check is
// persisted, see ttlResults. Other results are not: after a restart of the
// agent, the checks run again.
func (a *localActor) setCheckStatus(ctx actor.Context, msg *messages.SetCheckStatus) {
	if a.shared.discardOutput {
		msg.Output = ""
	}
	if msg.Expires.IsZero() {
		msg.Settle(messages.Unit{}, a.applyResult(ctx, msg.ID, reportedResult{status: msg.Status, output: msg.Output}))
		return
	}
	a.receiveResult(ctx, msg)
}

// applyResult sets the result of a check.
func (a *localActor) applyResult(ctx actor.Context, id string, r reportedResult) error {
	return a.applyResults(ctx, []record{{recordKey: recordKey{kindResult, id}, result: &r}})
}

// applyResults sets the results of several checks, and then publishes them.
func (a *localActor) applyResults(ctx actor.Context, records []record) error {
	var errs []error
	var toSync []recordKey
	var newStatus []string
	publish, failedLate := false, false
	for _, record := range records {
		id, r := record.id, record.result
		before := a.state.checks[id]
		at, hold := time.Now(), outputDelay(a.cfg.CheckUpdateInterval, rand.Float64())
		urgency, err := a.state.setResult(id, r.status, r.output, at, hold)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		if a.state.setExpiry(id, r.expires) || urgency != syncNone {
			publish = true
		}
		if before.def.Status != r.status {
			newStatus = append(newStatus, id)
		}
		failedLate = failedLate || before.held(at) && r.status == wire.HealthCritical && !at.Before(a.state.startupEnds)
		switch urgency {
		case syncNow:
			toSync = append(toSync, recordKey{kindCheck, id})
		case syncLater:
			a.setTimerBy(ctx, at.Add(hold))
		}
	}
	if publish {
		a.publish()
	}
	for _, id := range newStatus {
		a.cfg.Health.Tell(&messages.CheckStatusChanged{ID: id})
	}
	switch {
	case failedLate: // that ends the hold of the check and its aliases
		a.sync(ctx)
	case len(toSync) > 0:
		a.syncChanges(ctx, toSync...)
	}
	return errors.Join(errs...)
}
