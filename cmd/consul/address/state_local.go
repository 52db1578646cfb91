package address

import (
	"net/netip"
	"slices"

	"github.com/actor-consul/consul/messages/lazyregexp"
)

// Local is an address of an interface that is up.
type Local struct {
	Addr      netip.Addr
	Subnet    netip.Prefix
	Interface string

	Loopback, Tunnel, NoCarrier bool // properties of the interface
}

// String returns the address with its interface, if that is known.
func (l Local) String() string {
	if l.Interface == "" {
		return l.Addr.String()
	}
	return l.Addr.String() + " (" + l.Interface + ")"
}

var (
	carrierGrade = netip.MustParsePrefix("100.64.0.0/10")
	// reserved lists the other ranges that count as private, as in Consul.
	reserved = []netip.Prefix{
		netip.MustParsePrefix("169.254.0.0/16"), netip.MustParsePrefix("192.0.0.0/24"), netip.MustParsePrefix("192.0.2.0/24"),
		netip.MustParsePrefix("fec0::/10"),
	}
	bridgeName = lazyregexp.New(`^((docker|podman|cni-podman|cni|virbr|lxcbr|lxdbr|incusbr)\d+|docker_gwbridge|br-[0-9a-f]{12}|nomad)$`)
)

func isPrivate(a netip.Addr) bool {
	return a.IsPrivate() || carrierGrade.Contains(a) || slices.ContainsFunc(reserved, func(p netip.Prefix) bool { return p.Contains(a) })
}

// IsPublic reports whether an address may be reachable from the internet.
func IsPublic(a netip.Addr) bool { return a.IsGlobalUnicast() && !isPrivate(a) }

func (l Local) isPublic() bool { return IsPublic(l.Addr) }

// IsBridge reports whether the interface has the default name of a bridge for containers or virtual machines.
func (l Local) IsBridge() bool { return bridgeName().MatchString(l.Interface) }

// isConfined reports whether the address is reachable only from its own subnet.
func (l Local) isConfined() bool { return l.IsBridge() || l.Addr.IsLinkLocalUnicast() }

// isUsable excludes the loopback interface, and IPv6 link-local addresses, whose zone cannot be advertised.
func (l Local) isUsable() bool { return !l.Loopback && (l.Addr.IsGlobalUnicast() || isPrivate(l.Addr)) }

// OfInterface returns an interface's first address, in the given family if it has one.
func OfInterface(locals []Local, name string, ipv6 bool) (netip.Addr, bool) {
	own := filter(locals, func(l Local) bool { return l.Interface == name && (l.Addr.Is4() || !l.Addr.IsLinkLocalUnicast()) })
	own = prefer(own, func(l Local) bool { return !l.Addr.IsLinkLocalUnicast() })
	own = prefer(own, func(l Local) bool { return l.Addr.Is6() == ipv6 })
	if len(own) == 0 {
		return netip.Addr{}, false
	}
	return own[0].Addr, true
}

// filter returns the matching addresses, each once even if several interfaces have it.
func filter(locals []Local, match func(Local) bool) (kept []Local) {
	for _, l := range locals {
		if _, seen := find(kept, l.Addr); match(l) && !seen {
			kept = append(kept, l)
		}
	}
	return kept
}

// prefer returns the matching addresses, or all of them if none matches.
func prefer(locals []Local, match func(Local) bool) []Local {
	if kept := filter(locals, match); len(kept) > 0 {
		return kept
	}
	return locals
}

// find returns the first of the wanted addresses that is among locals.
func find(locals []Local, wanted ...netip.Addr) (Local, bool) {
	for _, a := range wanted {
		if i := slices.IndexFunc(locals, func(l Local) bool { return l.Addr == a }); i >= 0 {
			return locals[i], true
		}
	}
	return Local{}, false
}
