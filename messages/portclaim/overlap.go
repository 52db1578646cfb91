package portclaim

import (
	"net/netip"
	"strings"
)

// Overlaps reports whether two uses can be the same socket. isLocal reports whether an address may be the machine's. Symbolic links
// are not resolved.
func (u Use) Overlaps(other Use, isLocal func(netip.Addr) bool) bool {
	if same := u.SameSocket(other); !same || u.Port == 0 {
		return same
	}
	for _, x := range u.Addresses() {
		for _, y := range other.Addresses() {
			if x == y || x.IsUnspecified() && isLocal(y) || y.IsUnspecified() && isLocal(x) {
				return true
			}
		}
	}
	return false
}

// Addresses returns the IP addresses of a use without a DNS query. A listener's host name counts as every local address.
func (u Use) Addresses() []netip.Addr {
	host, _, _ := strings.Cut(u.Host, "%") // package net also leaves a zone on a mapped IPv4 address
	switch ip, err := netip.ParseAddr(host); {
	case err == nil:
		return []netip.Addr{ip.Unmap()}
	case u.Host == "localhost":
		return []netip.Addr{netip.AddrFrom4([4]byte{127, 0, 0, 1}), netip.IPv6Loopback()}
	case u.Role == Listens || u.Host == "":
		return []netip.Addr{netip.IPv4Unspecified()}
	}
	return nil
}
