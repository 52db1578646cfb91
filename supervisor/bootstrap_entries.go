package supervisor

import (
	"cmp"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/actors/server/leader"
	"github.com/actor-consul/consul/messages/statusrpc"
	"github.com/actor-consul/consul/messages/wire"
)

// bootstrapEntries returns config_entries.bootstrap as last loaded. Other datacenters replicate the primary's entries.
func (b *builder) bootstrapEntries() []wire.ConfigEntry {
	if !b.primary() {
		return nil
	}
	if o := b.overrides.Load(); o != nil {
		return o.ConfigEntries
	}
	return b.cfg.ConfigEntries
}

// rejectedEntries is the result of this server's last attempt to create the bootstrap entries.
type rejectedEntries struct {
	all []leader.Rejection
	at  time.Time
}

// recordRejections returns a leader.Defaults.Rejected that also passes each error to report.
func (b *builder) recordRejections(report func(error)) func([]leader.Rejection) {
	return func(all []leader.Rejection) {
		b.rejected.Publish(&rejectedEntries{all, time.Now()})
		for _, r := range all {
			report(r.Err)
		}
	}
}

// missingEntries returns a condition for each rejected bootstrap entry that still does not exist.
func (b *builder) missingEntries(view *state.View) (all []statusrpc.Condition) {
	rejected := cmp.Or(b.rejected.Load(), new(rejectedEntries))
	for _, r := range rejected.all {
		kind, name := r.Entry.GetKind(), r.Entry.GetName()
		_, stored := view.ConfigEntry(nil, kind, name)
		if stored == nil {
			all = append(all, statusrpc.Condition{Cause: condition.BootstrapEntryRejected, Subject: kind + "/" + name, Detail: r.Err.Error(), Since: rejected.at})
		}
	}
	return all
}
