package dispatch

import (
	"context"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// AnyServerResponds pings a datacenter's servers concurrently, and returns at the first response. Unlike the router's probes, it does
// not wait for a silent server if the others are impaired. A client agent knows no servers of other datacenters.
func (inv *Invoker) AnyServerResponds(ctx context.Context, dc string) bool {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	servers := inv.servers(dc)
	results := make(chan bool, len(servers))
	for _, s := range servers {
		go func() {
			var pong wire.PingResponse
			err := inv.cfg.Call(ctx, inv.locate(dc, s.Addr.String()), "Status.Ping", wire.NewProbeRequest(false), &pong)
			results <- err == nil && pong.Problem != messages.ProblemStarting
		}()
	}
	for range servers {
		responded := <-results
		if responded {
			return true
		}
	}
	return false
}
