package leader

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-memdb"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/request/watch"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	// maintenancePause is the time between two looks at the critical checks: many changes in a row cost one.
	maintenancePause = time.Second
	// maxEnding is how many maintenances are ended at the same time. Each waits for an agent.
	maxEnding = 32
)

// dueMaintenance returns the checks that mark a maintenance whose end has come, and the time until the next end.
func dueMaintenance(critical wire.HealthChecks, now time.Time) (due wire.HealthChecks, next time.Duration) {
	next = time.Hour // the clock may be set meanwhile
	for _, c := range critical {
		if !c.MarksMaintenance() {
			continue
		}
		switch end := wire.ParseMaintenanceTerms(c.Output).End; {
		case end.IsZero():
		case end.After(now):
			next = min(next, end.Sub(now))
		default:
			due = append(due, c)
		}
	}
	return due, next
}

// endMaintenance ends each maintenance when its end has come, until ctx is done. It runs on its own goroutine.
func endMaintenance(ctx context.Context, cfg Config, log *zap.Logger) {
	watch.State(ctx, cfg.View, maintenancePause, func(view *state.View, ws memdb.WatchSet) watch.Rerun {
		_, critical := view.ChecksInState(ws, wire.HealthCritical, nil)
		due, next := dueMaintenance(critical, time.Now())
		var failure error
		for some := range slices.Chunk(due, maxEnding) {
			var ending sync.WaitGroup
			errs := make([]error, len(some))
			for i, c := range some {
				ending.Go(func() {
					log := log.With(zap.String("node", c.Node), zap.String("check", c.CheckID))
					errs[i] = cfg.Maintain(ctx, &wire.MaintenanceRequest{Datacenter: cfg.Datacenter, Node: c.Node, ServiceID: c.ServiceID})
					if errs[i] == nil {
						log.Info("a maintenance window expired")
					} else if ctx.Err() == nil {
						log.Warn("could not disable expired maintenance; retrying", zap.Error(errs[i]))
					}
				})
			}
			ending.Wait()
			failure = cmp.Or(failure, cmp.Or(errs...))
		}
		cfg.Conditions.Attempted(ctx, "disable expired maintenance", failure)
		if len(due) > 0 {
			return watch.After(maintenancePause)
		}
		return watch.OnChangeOrAfter(next)
	})
}
