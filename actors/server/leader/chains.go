package leader

import (
	"context"
	"time"

	"github.com/hashicorp/go-memdb"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/request/watch"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/statusrpc"
)

// chainRecheck is how often invalid chains are checked again. Only proxy-defaults can break a chain, but any entry can repair it.
const chainRecheck = 5 * time.Second

// reportChains logs and reports the services that cannot be reached because config entries are inconsistent, until ctx is done. It runs
// on its own goroutine.
func reportChains(ctx context.Context, cfg Config, log *zap.Logger) {
	logged, invalid := "", statusrpc.Condition{Cause: condition.ChainInvalid}
	defer cfg.Conditions.Clear(invalid)
	watch.State(ctx, cfg.View, gatewayPause, func(view *state.View, ws memdb.WatchSet) watch.Rerun {
		names, err := cfg.InvalidChains(view, ws)
		if err != nil && names != logged {
			log.Warn("config entries are inconsistent: requests to some services will fail", zap.String("services", names), zap.Error(err))
		}
		logged = names
		if err == nil {
			cfg.Conditions.Clear(invalid)
			return watch.OnChange()
		}
		invalid.Detail = err.Error() + "; this affects " + names
		cfg.Conditions.Observe(invalid, 6*chainRecheck)
		return watch.OnChangeOrAfter(chainRecheck)
	})
}
