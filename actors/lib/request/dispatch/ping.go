package dispatch

import (
	"cmp"
	"context"
	"time"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// pingTimeout limits DatacenterResponds, because a relayed ping arrives without a deadline.
const pingTimeout = time.Second

// DatacenterResponds pings a datacenter's servers concurrently, and reports whether at least half of them respond. A minority does not
// count: it cannot elect a leader, and after a restart it may be unable to serve even stale reads. A client agent knows no servers of
// other datacenters, so its own servers relay the ping. An empty dc means the primary datacenter.
func (inv *Invoker) DatacenterResponds(ctx context.Context, dc string) bool {
	ctx, cancel := context.WithTimeout(ctx, pingTimeout)
	defer cancel()
	dc = cmp.Or(dc, inv.PrimaryDatacenter())
	relayTo := ""
	if inv.cfg.Client {
		dc, relayTo = inv.cfg.Datacenter, inv.OtherDatacenter(dc)
	}
	routes := inv.routes()
	servers := routes.Servers[dc]
	needed := (len(servers) + len(routes.Failed[dc]) + 1) / 2
	results := make(chan bool, len(servers))
	for _, s := range servers {
		go func() {
			var pong wire.PingResponse
			err := inv.cfg.Call(ctx, inv.locate(dc, s.Addr.String()), "Status.Ping", &wire.ProbeRequest{RelayTo: relayTo}, &pong)
			results <- err == nil && pong.Problem != messages.ProblemStarting && (relayTo == "" || pong.Relayed)
		}()
	}
	for range servers {
		responded := <-results
		if responded {
			needed--
		}
		if needed == 0 {
			return true
		}
	}
	return false
}
