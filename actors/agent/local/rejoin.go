package local

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/actor-consul/consul/messages/wire"
)

const (
	// rejoinSpread is the random delay, per member, before the sync that follows a rejoin. If all agents return together, the
	// servers receive 1,250 syncs per second.
	rejoinSpread = 800 * time.Microsecond
	// maxRechecks limits the extra syncs after a rejoin. An agent whose token cannot read its node never sees a confirmation.
	maxRechecks = 5
)

// rejoinDue ends the random delay.
type rejoinDue struct{}

// poolRejoined schedules a sync, because the leader may have deregistered this node during its absence.
func (a *localActor) poolRejoined(ctx actor.Context) {
	if !a.rejoinTimer.Pending() {
		a.rejoinTimer.Set(ctx, a.rejoinDelay(), &rejoinDue{})
	}
}

func (a *localActor) rejoinDelay() time.Duration {
	return rand.N(time.Duration(a.members())*rejoinSpread + 1)
}

func (a *localActor) rejoinDue(ctx actor.Context) {
	a.failures, a.rechecks = 0, maxRechecks
	a.sync(ctx)
}

// recheckWithin shortens the delay before the next sync until the leader has marked this node alive. Until then, the leader may
// still regard the member as left, and deregister the node again.
func (a *localActor) recheckWithin(wait time.Duration) time.Duration {
	if a.rechecks == 0 {
		return wait
	}
	a.rechecks--
	return min(wait, retryDelay(maxRechecks-a.rechecks)+a.rejoinDelay())
}

// markedAlive reports whether the node's serfHealth check passes.
func (r remoteState) markedAlive() bool {
	return slices.ContainsFunc(r.checks, func(c *wire.HealthCheck) bool {
		return c.CheckID == wire.SerfCheckID && c.Status == wire.HealthPassing
	})
}
