package dispatch

import (
	"context"
	"net/netip"
	"testing"
	"testing/synctest"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

func TestDatacenterResponds(t *testing.T) {
	// Each letter is a server: e sends an empty response like Consul, r has relayed the ping, h hangs, s is starting, f has failed.
	for _, tt := range []struct {
		dc, servers string
		want        bool
	}{
		{"dc1", "", false},
		{"dc1", "e", true},
		{"dc1", "he", true},
		{"dc1", "hee", true},
		{"dc1", "heef", true},
		{"dc1", "hhe", false},
		{"dc1", "ffe", false},
		{"dc1", "hse", false},
		{"dc1", "hhhee", false},
		{"", "hee", true},
		{"dc2", "hrr", true},
		{"dc2", "eee", false},
	} {
		synctest.Test(t, func(t *testing.T) {
			routes := &messages.Routes{Servers: map[string][]messages.Server{}, Failed: map[string][]messages.Server{}}
			for i, kind := range tt.servers {
				list := routes.Servers
				if kind == 'f' {
					list = routes.Failed
				}
				list["dc1"] = append(list["dc1"], messages.Server{Addr: netip.AddrPortFrom(netip.IPv6Loopback(), uint16(i))})
			}
			cfg := Config{Client: true, Datacenter: "dc1", Routes: new(messages.Published[messages.Routes])}
			cfg.Routes.Publish(routes)
			cfg.Call = func(ctx context.Context, address, _ string, args wire.Request, reply any) error {
				pong := reply.(*wire.PingResponse)
				switch tt.servers[netip.MustParseAddrPort(address).Port()] {
				case 'h':
					<-ctx.Done()
				case 's':
					pong.Problem = messages.ProblemStarting
				case 'r':
					pong.Relayed = args.(*wire.ProbeRequest).RelayTo == tt.dc
				}
				return ctx.Err()
			}
			got := (&Invoker{cfg: cfg}).DatacenterResponds(t.Context(), tt.dc)
			if got != tt.want {
				t.Errorf("%+v: got %t", tt, got)
			}
		})
	}
}
