package serverrpc

import (
	"context"
	"time"

	"golang.org/x/time/rate"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/util/wallclock"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	// replicaRatePerCPU is how many requests for changes a server begins in a second, for each CPU. They take about a tenth of
	// its time.
	replicaRatePerCPU = 1000
	// minReplicaRate is the rate of a server with one or two CPUs.
	minReplicaRate = 2000
	// maxReplicaPause limits how long a request waits for its turn.
	maxReplicaPause = 5 * time.Second
)

// paceReplicas returns the method.await that limits how often replicas request changes. Each catalog change goes to all client
// agents, so a server's work would grow with the square of their number. A request that has waited for its turn gets several
// changes at once. A change after a quiet period is not delayed: all requests have had their turn, and are waiting for it.
//
// The first request on a connection uses up a turn, but does not wait for it. After an outage, the replicas that are out of date
// thus go before the replicas that have already caught up.
func paceReplicas(cfg Config, turns turns) func(context.Context, *clientInfo, wire.Request) {
	return func(ctx context.Context, client *clientInfo, args wire.Request) {
		if !isBlocking(args) {
			return
		}
		if _, ok := acl.CatalogScope(callerOf(cfg, args).Rights()); !ok {
			return
		}
		opts := args.(wire.Read).Options()
		pause := turns.pause(time.Now(), opts.MaxQueryTime)
		if !client.replicates.Swap(true) {
			return
		}
		wallclock.Pause(ctx, pause) // the method notices a canceled ctx
		if opts.MaxQueryTime > 0 {
			opts.MaxQueryTime = max(opts.MaxQueryTime-pause, 1) // 0 means the default
		}
	}
}

// turns limits the rate of requests for changes.
type turns struct{ *rate.Limiter }

func newTurns(cpus int) turns {
	perSecond := max(minReplicaRate, cpus*replicaRatePerCPU)
	return turns{rate.NewLimiter(rate.Limit(perSecond), perSecond)}
}

// pause returns how long a request waits for its turn. wait is how long it wants to wait for a change; 0: as long as the server likes.
func (t turns) pause(now time.Time, wait time.Duration) time.Duration {
	longest := maxReplicaPause
	if wait > 0 {
		longest = min(longest, wait)
	}
	turn := t.ReserveN(now, 1)
	if pause := turn.DelayFrom(now); pause <= longest {
		return pause
	}
	turn.CancelAt(now)
	return longest
}
