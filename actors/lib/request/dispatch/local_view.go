package dispatch

import (
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// LocalView returns the state from which this agent serves stale reads of the catalog, and its contact with the leader. The view
// is nil on a server that is still starting, and on a client agent without a replica. The caller must apply ACLs.
func (inv *Invoker) LocalView() (*state.View, wire.QueryMeta) {
	var meta wire.QueryMeta
	view := inv.cfg.View()
	if view.LastIndex() == 0 || view.AwaitsRestore() || !inv.cfg.Client && inv.cfg.Status.Load().IsReplaying() {
		return nil, meta
	}
	inv.fillIn(&meta, &wire.QueryOptions{AllowStale: true})
	return view, meta
}
