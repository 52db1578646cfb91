package mesh

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/watch"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/util/metric"
	"github.com/actor-consul/consul/messages/wire"
)

// Messages that the actor sends to itself on a server.
type (
	proxiesCounted struct{ proxies int }
	serversCounted struct{ servers int }
	drainNext      struct{} // it is time to move a proxy to another server
)

// countAll watches the numbers of proxies and servers, which determine this server's share. While a watch fails, its last value applies.
func (a *meshActor) countAll(ctx actor.Context) {
	if !a.cfg.Server || a.cfg.NoBalancing {
		return
	}
	self, caller := mailbox.Self(ctx), acl.Agent(Name)
	watch.Read(a.until, a.cfg.Watches, caller, endpoint.ProxyCount, &wire.DCSpecificRequest{Datacenter: a.cfg.Datacenter}, func(u watch.Update[wire.ProxyCount]) {
		if u.Err == nil {
			self.Tell(&proxiesCounted{u.Reply.Proxies})
		}
	})
	servers := &wire.ServiceSpecificRequest{Datacenter: a.cfg.Datacenter, ServiceName: wire.ConsulServiceName, HealthFilterType: wire.HealthFilterNotCritical}
	watch.Read(a.until, a.cfg.Watches, caller, endpoint.HealthServiceNodes, servers, func(u watch.Update[wire.IndexedCheckServiceNodes]) {
		if u.Err == nil {
			self.Tell(&serversCounted{len(u.Reply.Nodes)})
		}
	})
}

// countProxy takes or releases a proxy's slot on this server.
func (a *meshActor) countProxy(c *child, here bool) {
	if c.key.node == "" || c.counted == here {
		return
	}
	c.counted = here
	if here {
		a.balance.here++
	} else {
		a.balance.here--
	}
}

// takesSlot reports whether a stream counts towards this server's share: it belongs to an Envoy that is authorized.
func takesSlot(f *proxy.WatchProxy) bool { return f.Stream != nil && !f.Provisional }

func (c *child) hasStream() bool {
	for f := range c.subscribers {
		if takesSlot(f) {
			return true
		}
	}
	return false
}

// updateShare handles a change in either number. If this server now has more than its share, it starts draining.
func (a *meshActor) updateShare(ctx actor.Context) {
	metric.XDSStreamsMax.Set(float64(a.balance.limit()))
	if !a.drain.Pending() {
		a.drainAfter(ctx, settleTime)
	}
}

// drainAfter schedules the next drain step, if there are too many proxies.
func (a *meshActor) drainAfter(ctx actor.Context, delay time.Duration) {
	if a.balance.excess() > 0 {
		a.drain.Set(ctx, delay, &drainNext{})
	}
}

// drainOne moves an arbitrary proxy to another server.
func (a *meshActor) drainOne(ctx actor.Context) {
	if a.balance.excess() > 0 {
		for _, c := range a.children { // in random order
			if c.counted {
				a.countProxy(c, false)
				ctx.Request(c.pid, &rebalance{})
				metric.XDSDrained.Add(1)
				break
			}
		}
	}
	a.drainAfter(ctx, a.balance.drainInterval())
}
