package address

import (
	"fmt"
	"net/netip"
	"slices"
)

// Listen returns the addresses that a cluster port binds in place of the wildcard: the advertised addresses, and the host's private and
// loopback addresses. Gossip packets are sent from the first. defaults holds the source addresses of the default routes.
//
// An advertised address that the host lacks belongs to a NAT, or is assigned later, like a floating IP. Only the wildcard covers both
// cases, so Listen returns nil if the host has no public address. Otherwise it takes only a public address for a NAT's, because a private
// one may belong to a VPN that is not up yet. A host without any network, as early in its boot, may still get a public address.
func Listen(locals []Local, defaults []netip.Addr, advertised ...netip.Addr) ([]netip.Addr, error) {
	var first []Local
	for _, a := range advertised {
		if _, ok := find(locals, a); ok || a.IsLoopback() {
			first = append(first, Local{Addr: a})
			continue
		}
		target, ok := natTarget(locals, defaults, a)
		online := ok && target.Addr.Is4() == a.Is4()
		if !slices.ContainsFunc(locals, Local.isPublic) && (online || IsPublic(a)) {
			return nil, nil
		}
		if !ok || !IsPublic(a) {
			return nil, fmt.Errorf("this host does not have the advertised address %s, and opening the cluster ports on all addresses could "+
				`make them public; correct the address, start the agent once its network is up, or protect the ports with a firewall and add bind_addr = "0.0.0.0"`, a)
		}
		first = append(first, target)
	}
	private := filter(locals, func(l Local) bool { return isPrivate(l.Addr) || l.Addr.IsLoopback() })
	var addrs []netip.Addr
	for _, l := range slices.Concat(first, private) {
		if !slices.Contains(addrs, l.Addr) {
			addrs = append(addrs, l.Addr)
		}
	}
	return addrs, nil
}

// natTarget returns the private address that a NAT most likely translates the advertised address to.
func natTarget(locals []Local, defaults []netip.Addr, advertised netip.Addr) (Local, bool) {
	private := filter(locals, func(l Local) bool { return l.isUsable() && !l.isPublic() && !l.isConfined() })
	private = prefer(private, func(l Local) bool { return l.Addr.Is4() == advertised.Is4() })
	private = prefer(private, func(l Local) bool { return slices.Contains(defaults, l.Addr) })
	if len(private) == 0 {
		return Local{}, false
	}
	return private[0], true
}
