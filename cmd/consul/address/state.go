package address

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// Inputs describes the host, and an agent that binds 0.0.0.0 or :: and has no advertise_addr.
type Inputs struct {
	Locals   []Local
	Defaults []netip.Addr // the source addresses of the default routes
	Routes   []Route      // to the join addresses and known peers, most important first
	Last     netip.Addr   // advertised at the previous start

	Tagged netip.Addr // advertise_addr_ipv4, or else advertise_addr_ipv6
	Gossip netip.Addr // serf_lan, if it is a specific address

	IPv6     bool // bind_addr is ::
	KeepBind bool // bind_addr is set, so the agent listens on all interfaces
	Alone    bool // the agent is a server that bootstraps, and knows of no agent on another host
	Secure   bool // the agent authenticates its peers, so it may use a public address
}

// Route holds a peer's address and the local address that leads to it. From is zero if there is no route.
type Route struct{ To, From netip.Addr }

// Reason names the rule that chose an address.
type Reason string

// The reasons.
const (
	Configured   Reason = "the configured address"
	OnlyAddress  Reason = "this host's only suitable address"
	UsedLast     Reason = "the address that this agent used before"
	LeadsToPeers Reason = "the address that leads to the other agents"
	DefaultRoute Reason = "the address of the default route"
	LocalNetwork Reason = "the address on this host's private network"
	NoNetwork    Reason = "which other machines cannot reach, because this host is not on a private network"
)

// Choice is the result of [Choose].
type Choice struct {
	Local
	Reason  Reason
	Exposed bool // the agent is not secure, and its wildcard bind address includes a public address
	Final   bool // Inputs.Routes and Inputs.Defaults cannot change the choice
}

// String tells the operator what was chosen, and how to change it.
func (c Choice) String() string {
	verb, caveat := "Advertising", ""
	if c.Reason == NoNetwork {
		verb = "Binding only"
	}
	if c.IsBridge() {
		caveat = ", but it belongs to a container bridge that other machines probably cannot reach"
	}
	if c.Exposed {
		caveat += ". The agent also listens on this host's public address"
	}
	return fmt.Sprintf("%s %s, %s%s. To change that, pass -bind with an address or an interface name", verb, c.Local, c.Reason, caveat)
}

// Choose returns the address to advertise. Its error lists the flags that the operator can choose from.
func Choose(in Inputs) (Choice, error) {
	exposed := !in.Secure && slices.ContainsFunc(in.Locals, Local.isPublic)
	allowed := filter(in.Locals, func(l Local) bool {
		return l.isUsable() && (l.Addr.Is6() || !in.IPv6) && (in.Secure || !l.isPublic())
	})
	last, hasLast := find(allowed, in.Last)
	keepsLast := hasLast && !last.isConfined()

	// Installing Docker must neither move an agent to the bridge, nor expose a server that has been listening on loopback.
	avoidsBridge := keepsLast || in.Alone && exposed && in.Last.IsLoopback()
	switch usual := filter(in.Locals, in.isUsual); {
	case len(usual) == 1 && (!usual[0].IsBridge() || !avoidsBridge):
		return Choice{Local: usual[0], Reason: OnlyAddress, Exposed: exposed && in.KeepBind, Final: true}, nil
	case in.Tagged.IsValid():
		return Choice{Local: Local{Addr: in.Tagged}, Reason: Configured, Final: true}, nil
	case in.Gossip.IsValid():
		return Choice{Local: Local{Addr: in.Gossip}, Reason: Configured, Final: true}, nil
	case keepsLast:
		return Choice{Local: last, Reason: UsedLast, Final: true}, nil
	}
	for _, route := range in.Routes {
		if l, ok := find(allowed, route.From); ok && reachableFrom(l, route.To) {
			return Choice{Local: l, Reason: LeadsToPeers}, nil
		}
	}

	private := filter(allowed, func(l Local) bool { return !l.isPublic() && !l.isConfined() && in.hasPeersFamily(l) })
	private = prefer(private, func(l Local) bool { return !l.NoCarrier })
	private = prefer(private, func(l Local) bool { return l.Addr.Is4() })
	lan := prefer(private, func(l Local) bool { return !l.Tunnel })
	oneLAN := len(lan) > 0 && !slices.ContainsFunc(lan, func(l Local) bool { return l.Interface != lan[0].Interface })
	switch routed, ok := find(private, in.Defaults...); {
	case ok && (slices.Contains(lan, routed) || !oneLAN): // a VPN may have taken over the default route
		return Choice{Local: routed, Reason: DefaultRoute}, nil
	case oneLAN:
		return Choice{Local: lan[0], Reason: LocalNetwork}, nil
	case hasLast:
		return Choice{Local: last, Reason: UsedLast}, nil
	case len(private) == 0 && in.Alone:
		return Choice{Local: Local{Addr: in.loopback()}, Reason: NoNetwork}, nil
	}
	return Choice{}, in.cannotChoose(private)
}

// isUsual matches the addresses that need no other rule if the host has exactly one. Changing this set would move running
// installations to a different address.
func (in Inputs) isUsual(l Local) bool {
	if in.IPv6 {
		return !l.Loopback && l.Addr.Is6() && l.Addr.IsGlobalUnicast()
	}
	return !l.Loopback && l.Addr.Is4() && (l.Addr.IsPrivate() || carrierGrade.Contains(l.Addr))
}

// reachableFrom rejects the source addresses that the kernel falls back to while the peer's network is not up yet.
func reachableFrom(l Local, peer netip.Addr) bool {
	if l.isConfined() {
		return l.Subnet.Contains(peer)
	}
	return !l.isPublic() || !isPrivate(peer)
}

func (in Inputs) hasPeersFamily(l Local) bool {
	return len(in.Routes) == 0 || slices.ContainsFunc(in.Routes, func(r Route) bool { return r.To.Is4() == l.Addr.Is4() })
}

func (in Inputs) loopback() netip.Addr {
	if in.IPv6 {
		return netip.IPv6Loopback()
	}
	return netip.AddrFrom4([4]byte{127, 0, 0, 1})
}

func (in Inputs) cannotChoose(candidates []Local) error {
	scope := "private IPv4"
	if in.IPv6 || len(candidates) > 0 && candidates[0].Addr.Is6() {
		scope = "private IPv6"
	}
	lines := []string{"no " + scope + " address found that other agents can reach; wait until the network is up, or add one of these flags:"}
	if len(candidates) > 0 {
		lines[0] = "multiple " + scope + " addresses found; add the flag for the one that other agents can reach:"
	}
	const option = "      -bind %-15s  # %s"
	for _, l := range filter(in.Locals, Local.isUsable) {
		note := l.Interface
		if l.isPublic() && !in.Secure {
			note += ", public: protect the cluster with -secure or a firewall"
		} else if l.IsBridge() {
			note += ", a container bridge"
		}
		lines = append(lines, fmt.Sprintf(option, l.Addr, note))
	}
	lines = append(lines, fmt.Sprintf(option, in.loopback(), "only for a cluster on this machine"))
	return errors.New(strings.Join(lines, "\n"))
}
