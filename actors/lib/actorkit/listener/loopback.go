package listener

import (
	"net"
	"net/netip"
)

// OtherHosts lists the additional IP addresses of a listener with the AlsoLoopback and AlsoBind settings. It skips addresses that cannot be
// bound now, such as the address of a deleted bridge or a tentative IPv6 address.
func OtherHosts(alsoLoopback bool, alsoBind []netip.Addr) (hosts []string) {
	if alsoLoopback {
		hosts = append(hosts, "127.0.0.1")
	}
	for _, addr := range alsoBind {
		if probe, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(addr, 0))); err == nil {
			_ = probe.Close() // it was never used
			hosts = append(hosts, addr.String())
		}
	}
	return hosts
}

// Addrs returns a valid host:port, followed by each of the OtherHosts with the same port.
func Addrs(addr string, alsoLoopback bool, alsoBind []netip.Addr) []string {
	_, port, _ := net.SplitHostPort(addr)
	all := []string{addr}
	for _, host := range OtherHosts(alsoLoopback, alsoBind) {
		all = append(all, net.JoinHostPort(host, port))
	}
	return all
}
