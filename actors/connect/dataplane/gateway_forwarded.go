package dataplane

import (
	"net/netip"
	"strings"

	"github.com/actor-consul/consul/messages/mesh/proxy"
)

// setForwarded appends the client's address to X-Forwarded-For. It first replaces the forwarded headers of a client that is not trusted.
func (x *exchange) setForwarded() {
	if x.plan.Forwarding == nil {
		return
	}
	remote, _ := netip.ParseAddrPort(x.r.RemoteAddr) // gateways listen only on TCP
	h, client := x.r.Header, remote.Addr().Unmap().WithZone("")
	trusted := x.plan.Forwarding.Trusts(client)
	for _, name := range proxy.RemovedHeaders(trusted) {
		delete(h, name)
	}
	if !trusted {
		if h.Set("X-Forwarded-Proto", "http"); x.from.secure {
			h.Set("X-Forwarded-Proto", "https")
		}
	}
	addresses := client.String()
	if claimed := strings.Join(h["X-Forwarded-For"], ","); claimed != "" {
		addresses = claimed + "," + addresses
	}
	h["X-Forwarded-For"] = []string{addresses}
}
