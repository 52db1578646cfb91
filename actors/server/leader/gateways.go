package leader

import (
	"time"

	"github.com/hashicorp/go-memdb"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/leading"
	"github.com/actor-consul/consul/actors/lib/request/watch"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// gatewayPause is the time between two looks at the API gateways: many changes in a row cost one.
const gatewayPause = 100 * time.Millisecond

// reconcileGateways writes what API gateways serve whenever that changes, until the term ends. It runs on its own goroutine.
func reconcileGateways(term *leading.Term, cfg Config, log *zap.Logger) {
	ctx, failure := term.Context(), ""
	watch.State(ctx, cfg.View, gatewayPause, func(view *state.View, ws memdb.WatchSet) watch.Rerun {
		updates, err := cfg.Gateways(view, ws, time.Now())
		for _, u := range updates {
			if err == nil {
				err = view.AdmitConfigEntry(u, len(cfg.LAN.Load().ConsulVersions()) > 0)
			}
			if err == nil {
				u.Datacenter = cfg.Datacenter
				_, err = term.Propose(ctx, wire.ConfigEntryRequestType, u)
			}
		}
		cfg.Conditions.Attempted(ctx, "write the status of API gateway routes", err)
		switch {
		case err != nil:
			if ctx.Err() == nil && err.Error() != failure {
				failure = err.Error()
				log.Warn("could not write the API gateway route status; retrying", zap.Error(err))
			}
			return watch.After(retryInterval)
		case len(updates) > 0:
			return watch.After(gatewayPause)
		}
		failure = ""
		return watch.OnChange()
	})
}
