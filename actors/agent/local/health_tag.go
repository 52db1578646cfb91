package local

import (
	"crypto/subtle"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/actor-consul/consul/actors/lib/healthtag"
	"github.com/actor-consul/consul/messages"
)

// tagInterval is the time between two evaluations of the health tag, while the catalog may be out of date.
const tagInterval = time.Second

// tagDue is the selfMessage that ends that interval.
type tagDue struct{}

func (a *localActor) scheduleTag(ctx actor.Context) {
	if a.tagTimer == nil && !a.shared.writer.withdrawn.Load() {
		send := a.selfSender(ctx)
		a.tagTimer = time.AfterFunc(tagInterval, func() { send(&tagDue{}) })
	}
}

func (a *localActor) tagDue(ctx actor.Context) {
	a.tagTimer = nil
	a.updateTag()
	if d := a.shared.delivery; a.syncing || !a.inSync || d.tag != "" || len(d.behind) > 0 {
		a.scheduleTag(ctx)
	}
}

// updateTag sends the health tag to the LAN pool if it has changed.
func (a *localActor) updateTag() {
	d := a.shared.delivery
	before := d.tag
	switch d.updateTag(a.state, time.Now()); d.tag {
	case before:
	case "":
		a.cfg.LAN.Tell(&messages.SetTags{Delete: []string{healthtag.Name}})
	default:
		a.cfg.LAN.Tell(&messages.SetTags{Set: map[string]string{healthtag.Name: d.tag}})
	}
}

// checkUpdateDenied accepts a denied TTL update as a sign of life, if it carries the token that registered the check. An agent
// without a server denies valid tokens too, so any update then counts.
func (a *localActor) checkUpdateDenied(msg *messages.CheckUpdateDenied) {
	c := a.state.checks[msg.ID]
	if c != nil && (!a.reachable || subtle.ConstantTimeCompare([]byte(a.tokenOf(c.token, c.fromConfig)), []byte(msg.Token)) == 1) {
		a.state.recordDeniedUpdate(c, msg.Status, time.Now())
	}
}

// tokenOf returns the token of a registration. It is empty for the agent's default token.
func (a *localActor) tokenOf(own string, fromConfig bool) string {
	if own == "" && fromConfig && a.cfg.DefinitionToken != nil {
		return a.cfg.DefinitionToken()
	}
	return own
}
