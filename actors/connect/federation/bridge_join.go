package federation

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/util/wallclock"
	"github.com/actor-consul/consul/messages"
)

const (
	// joinInterval is how often to check for datacenters without a live server. Serf itself retries a failed server every 30 seconds at best.
	joinInterval = 2 * time.Second
	// findTimeout limits the lookup at each address source.
	findTimeout = 20 * time.Second
)

// joinDatacenters joins the datacenters that have no known live server, at startup and after a partition.
func (b *bridge) joinDatacenters(ctx context.Context) {
	for wait := time.Duration(0); wallclock.Pause(ctx, wait); wait = joinInterval {
		_, states := b.View().FederationStates(nil)
		var joins sync.WaitGroup
		for _, name := range unjoined(states, b.Routes.Load(), b.Datacenter, b.Primary) {
			joins.Go(func() {
				// Memberlist wants an address after the name. Only the name decides where the connection goes.
				_, err := ask.Do(ctx, b.Pool, &messages.JoinPool{Addresses: []string{messages.AnyServer + "." + name + "/0.0.0.0"}})
				b.sendOutcome(ctx, "join the servers of datacenter "+name+" through mesh gateways", err)
			})
		}
		joins.Wait()
	}
}

// findSeeds periodically queries the sources of primary_gateways, such as a cloud provider. If a source fails, its last result is kept.
func (b *bridge) findSeeds(ctx context.Context) {
	sources := b.PrimaryGateways.Sources
	found := make([][]string, len(sources))
	for wait := time.Duration(0); len(sources) > 0 && wallclock.Pause(ctx, wait); wait = b.Interval {
		for i, source := range sources {
			limited, cancel := context.WithTimeout(ctx, findTimeout)
			addresses, err := source.Find(limited)
			cancel()
			if err == nil {
				found[i] = addresses
			}
			b.sendOutcome(ctx, "find the primary_gateways of "+source.Name, err)
		}
		all := slices.Concat(b.PrimaryGateways.Addresses, slices.Concat(found...))
		b.Seeds.Publish(&all)
	}
}
