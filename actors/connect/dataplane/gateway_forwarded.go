package dataplane

import (
	"net/http"
	"net/netip"
	"strings"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
)

// removedKeys maps whether a client is trusted to the canonical names of its removed headers.
var removedKeys = map[bool][]string{true: headerKeys(proxy.RemovedHeaders(true)), false: headerKeys(proxy.RemovedHeaders(false))}

func headerKeys(names []string) (keys []string) {
	for _, name := range names {
		keys = append(keys, http.CanonicalHeaderKey(name))
	}
	return keys
}

// setForwarded appends the client's address to X-Forwarded-For. It first replaces the forwarded headers of a client that is not trusted.
func (x *exchange) setForwarded() {
	if x.plan.Forwarding == nil {
		return
	}
	remote, _ := netip.ParseAddrPort(x.r.RemoteAddr) // gateways listen only on TCP
	h, client := x.r.Header, remote.Addr().Unmap().WithZone("")
	trusted := x.plan.Forwarding.Trusts(client)
	for _, name := range removedKeys[trusted] {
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
