package leader

import (
	"context"
	"errors"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/leading"
	"github.com/actor-consul/consul/actors/lib/util/metric"
	"github.com/actor-consul/consul/messages/wire"
)

// Messages that the actor sends to itself.
type (
	sweep  struct{}
	reaped struct {
		leadership *leadership
		upTo       uint64
		err        error
	}
)

// sweep observes the tombstones of the key-value store and reaps those that are old
// enough.
func (a *leaderActor) sweep() {
	l, now := a.leadership, time.Now()
	l.tombstones.observe(a.cfg.Catalog().NewestTombstone(), now)
	upTo := l.tombstones.reapable(now)
	if upTo == 0 {
		a.armSweep()
		return
	}
	go func() { a.self.Tell(&reaped{l, upTo, reap(l.Term, a.cfg.Datacenter, upTo)}) }()
}

func (a *leaderActor) reaped(msg *reaped) {
	a.cfg.Conditions.Attempted(msg.leadership.Context(), "reap KV tombstones", msg.err)
	switch {
	case msg.leadership != a.leadership:
		return
	case msg.err == nil:
		a.leadership.tombstones.reaped(msg.upTo)
	case !errors.Is(msg.err, context.Canceled):
		a.log.Warn("could not reap old KV tombstones; retrying", zap.Uint64("up_to", msg.upTo), zap.Error(msg.err))
	}
	a.armSweep()
}

func (a *leaderActor) armSweep() {
	a.leadership.sweepTimer.Set(a.owner, tombstoneGranularity, &sweep{})
}

// reap proposes the removal of all tombstones up to an index. It runs on its own
// goroutine.
func reap(term *leading.Term, datacenter string, upTo uint64) error {
	defer metric.LeaderReapTombstones.Since(time.Now())
	_, err := term.Propose(term.Context(), wire.TombstoneRequestType, &wire.TombstoneRequest{
		Datacenter: datacenter, Op: wire.TombstoneReap, ReapIndex: upTo,
	})
	return err
}
