package handler

import (
	"os"

	"github.com/hashicorp/consul/api"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/request/statuswatch"
	"github.com/actor-consul/consul/actors/lib/rules/watchplan"
	"github.com/actor-consul/consul/messages/statusrpc"
)

// followStatus runs a status watch until the run is stopped. Unlike other watches, it does not wait for its token file, because the
// handler must learn that nothing is being watched.
func (r *run) followStatus(plan *watchplan.Plan, cfg *Config, log *zap.Logger) {
	read := func() (statusrpc.Status, error) {
		token, err := tokenOf(plan)
		if err != nil && os.Getenv(api.HTTPTokenEnvName) == "" && !r.lacksACLs(cfg) {
			return statusrpc.Status{}, err
		}
		client, err := cfg.Client(plan.Datacenter, token)
		if err != nil {
			return statusrpc.Status{}, err
		}
		return statuswatch.Read(r.ctx, client)
	}
	failed := false
	r.status = r.status.Run(r.ctx, plan.Hold, read, func(events []statuswatch.Event) bool {
		if failed {
			select {
			case <-r.rerun.C: // the backoff has passed
			default:
				return false
			}
		}
		r.handle(0, events, r.named(log))
		failed = r.failures > 0 || r.handlers.Err() != nil
		return !failed
	})
}
