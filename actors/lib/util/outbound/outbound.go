// Package outbound opens connections to servers from the agent's bind address, so that firewall rules and routes for that
// address also apply on a machine with several addresses.
package outbound

import (
	"context"
	"errors"
	"net"
	"net/netip"
)

// Dial opens a TCP connection to address (host:port) from source. The system chooses the source address if source is unset or a
// wildcard, or if it could not reach address: the address families differ, or only one of the two is a loopback address.
func Dial(ctx context.Context, d net.Dialer, source netip.Addr, address string) (net.Conn, error) {
	if source = source.Unmap(); usable(source, address) {
		bound := d
		bound.LocalAddr = net.TCPAddrFromAddrPort(netip.AddrPortFrom(source, 0))
		conn, err := bound.DialContext(ctx, "tcp", address)
		if !errors.As(err, new(*net.AddrError)) { // a host name without an address of that family
			return conn, err
		}
	}
	return d.DialContext(ctx, "tcp", address)
}

func usable(source netip.Addr, address string) bool {
	if !source.IsValid() || source.IsUnspecified() {
		return false
	}
	to, err := netip.ParseAddrPort(address)
	if err != nil { // a host name, which may be another machine
		return !source.IsLoopback()
	}
	ip := to.Addr().Unmap()
	return ip.Is4() == source.Is4() && ip.IsLoopback() == source.IsLoopback()
}
