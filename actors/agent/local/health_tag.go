package local

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/actor-consul/consul/actors/lib/rules/healthtag"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/secret"
)

// tagInterval is the time between two evaluations of the health tag, while the catalog may be out of date.
const tagInterval = time.Second

// tagDue ends that interval.
type tagDue struct{}

func (a *localActor) scheduleTag(ctx actor.Context) {
	if !a.tagTimer.Pending() && !a.shared.writer.withdrawn.Load() {
		a.tagTimer.Set(ctx, tagInterval, &tagDue{})
	}
}

func (a *localActor) tagDue(ctx actor.Context) {
	a.updateTag()
	if d := a.shared.delivery; a.syncing || !a.inSync || d.tag != "" || len(d.behind) > 0 {
		a.scheduleTag(ctx)
	}
}

// updateTag sends the health tag to the LAN pool if it has changed.
func (a *localActor) updateTag() {
	d := a.shared.delivery
	before, omitted := d.tag, d.omits
	d.updateTag(a.state, time.Now())
	if d.omits != omitted {
		a.reportConditions()
	}
	switch d.tag {
	case before:
	case "":
		a.cfg.LAN.Tell(&messages.SetTags{Delete: []string{healthtag.Name}})
	default:
		a.cfg.LAN.Tell(&messages.SetTags{Set: map[string]string{healthtag.Name: d.tag}})
	}
}

// checkUpdateDenied accepts a denied TTL update as a sign of life, if its token has registered the check or sent the last accepted update.
func (a *localActor) checkUpdateDenied(ctx actor.Context, msg *messages.CheckUpdateDenied) {
	c, sender := a.state.checks[msg.ID], secret.Digest(msg.Token.Reveal())
	if c == nil || c.run == nil || c.run.TTL <= 0 {
		return
	}
	if own := a.shared.writer.tokenOf(c.token, c.fromConfig); sender != c.heartbeats.Sender && (own == "" || sender != secret.Digest(own)) {
		return
	}
	if msg.Pending && !healthtag.Worse(msg.Status, c.def.Status) {
		a.cfg.Health.Tell(&messages.ExtendTTL{ID: msg.ID})
	}
	h := heartbeats{c.heartbeats.Sender, msg.Status, time.Now().Add(c.run.TTL)}
	a.state.setHeartbeats(msg.ID, h)
	a.nextResultBatch(ctx).records[msg.ID] = record{
		recordKey: recordKey{kindResult, msg.ID}, result: &reportedResult{c.def.Status, c.def.Output, c.expires, h, &c.def.ServiceID},
	}
	a.startNextChange(ctx)
}
