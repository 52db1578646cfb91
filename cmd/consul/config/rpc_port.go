package config

import (
	"net/netip"
	"slices"

	"github.com/actor-consul/consul/messages"
)

// restrictRPC keeps port 8400 from being an easier way into the agent than plain HTTP. Consul 1.x has no such port, so neither a
// configuration nor a firewall written for it closes the port. Unless ports.rpc or addresses.rpc is set, it opens only on loopback, and
// only if a local process can also reach plain HTTP.
func (r *resolver) restrictRPC() {
	if r.RPCRequired || len(r.RPCListeners) == 0 {
		return
	}
	var allowed []messages.Listener
	for _, http := range tcpAddrs(r.HTTPListeners) {
		addr := http.Addr()
		if !addr.IsLoopback() {
			addr = loopback
		}
		allowed = appendOnce(allowed, messages.Listener{Network: "tcp", Address: hostPort(addr.String(), r.Ports.RPC)})
	}
	switch {
	case len(allowed) == 0:
		r.RPCListeners, r.RPCRestricted = nil, "plain HTTP has no TCP address"
	case r.Audit.Enabled:
		r.RPCListeners, r.RPCRestricted = nil, "its commands would bypass the audit log"
	case !slices.Equal(allowed, r.RPCListeners):
		r.RPCListeners, r.RPCRestricted = allowed, "it has neither TLS nor tokens, so it listens only on loopback"
	}
}

// tcpAddrs returns the addresses of the listeners that are not unix sockets.
func tcpAddrs(listeners []messages.Listener) (all []netip.AddrPort) {
	for _, l := range listeners {
		if addr, err := netip.ParseAddrPort(l.Address); err == nil && l.Network == "tcp" {
			all = append(all, addr)
		}
	}
	return all
}
