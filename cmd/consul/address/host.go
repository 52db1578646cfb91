// Package address chooses the address that an agent advertises if none is configured. [Choose] holds the rules, and the other
// functions read its inputs from the host.
package address

import (
	"fmt"
	"net"
	"net/netip"
)

// Locals lists the addresses of the interfaces that are up.
func Locals() ([]Local, error) {
	interfaces, err := net.Interfaces()
	if err != nil {
		return nil, fmt.Errorf("list the network interfaces: %w", err)
	}
	var all []Local
	for _, i := range interfaces {
		if i.Flags&net.FlagUp == 0 {
			continue
		}
		addrs, err := i.Addrs()
		if err != nil {
			return nil, fmt.Errorf("list the addresses of interface %s: %w", i.Name, err)
		}
		for _, a := range addrs {
			if p, err := netip.ParsePrefix(a.String()); err == nil {
				all = append(all, Local{
					Addr: p.Addr().Unmap(), Subnet: p.Masked(), Interface: i.Name,
					Loopback: i.Flags&net.FlagLoopback != 0, Tunnel: i.Flags&net.FlagPointToPoint != 0, NoCarrier: i.Flags&net.FlagRunning == 0,
				})
			}
		}
	}
	return all, nil
}

// Source returns the source address of the route to a destination, or the zero Addr. It sends no packet.
func Source(to netip.Addr) netip.Addr {
	const discardPort = 9
	conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(to, discardPort)))
	if err != nil {
		return netip.Addr{}
	}
	defer conn.Close()
	return conn.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap()
}

// DefaultSources returns the source addresses of the IPv4 and IPv6 default routes. It looks up reserved destinations, which no more
// specific route is likely to cover.
func DefaultSources() []netip.Addr {
	return []netip.Addr{Source(netip.MustParseAddr("192.88.99.1")), Source(netip.MustParseAddr("2001:2::1"))}
}
