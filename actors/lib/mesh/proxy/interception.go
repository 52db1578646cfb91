package proxy

import (
	"cmp"
	"fmt"
	"math"
	"net/netip"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/routecheck"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// Interception says which service receives a transparent proxy's connections to each address. Any service can claim any address, so
// the proxy decides between them: an address that the servers or an operator assigned comes first, and then the oldest claim.
type Interception struct {
	// Addresses holds the virtual IPs of each implicit upstream, and the addresses of each destination.
	Addresses map[*Upstream][]string
	Direct    []*Direct // sorted by SNI
	Problems  []error   // the claims that are ignored
	// Pending holds the known addresses of the upstreams that have no discovery chain. Unless an address has an owner, the proxy closes
	// connections to it, because passing them through would bypass mTLS.
	Pending []string
}

// claim is a service's request for the connections to an address.
type claim struct {
	service  identity.Service
	address  string
	port     int    // 0: all ports
	assigned bool   // the service's owner cannot have chosen the address
	index    uint64 // the Raft index of the write that made the claim

	// One of these receives the connections.
	upstream *Upstream
	direct   *wire.DiscoveryTarget
}

func (c *claim) rank() uint64 {
	if c.assigned {
		return 0
	}
	return max(c.index, 1)
}

// Interception returns the owners of the addresses. It is empty unless the proxy is transparent.
func (snap *Snapshot) Interception() *Interception {
	in := &Interception{Addresses: map[*Upstream][]string{}}
	if snap.Service.Proxy.Mode != string(api.ProxyModeTransparent) {
		return in
	}
	var claims, direct []claim
	for _, u := range snap.Upstreams {
		claims = append(claims, u.claims()...)
	}
	claims = append(claims, snap.directClaims()...)
	slices.SortStableFunc(claims, func(a, b claim) int { return cmp.Compare(a.rank(), b.rank()) })
	granted, ipv6 := map[string][]claim{}, snap.hasIPv6()
	for _, c := range claims {
		key := wire.CanonicalAddress(c.address)
		if reason := c.conflict(key, granted[key]); reason != "" {
			in.Problems = append(in.Problems, fmt.Errorf("the address %.100q of the service %q is ignored: %s", c.address, c.service, reason))
			continue
		}
		if slices.ContainsFunc(granted[key], func(have claim) bool { return have.upstream == c.upstream }) {
			continue
		}
		granted[key] = append(granted[key], c)
		switch u := c.upstream; {
		case u == nil:
			direct = append(direct, c)
		case u.Destination != nil: // its spelling is part of the SNI
			in.Addresses[u] = append(in.Addresses[u], c.address)
		case u.Implicit:
			in.Addresses[u] = append(in.Addresses[u], interceptedIPs(key, ipv6)...)
		}
	}
	in.Direct, in.Pending = snap.groupDirect(direct), snap.pendingAddresses(ipv6)
	return in
}

// pendingAddresses returns the addresses that the registrations of the pending upstreams claim.
func (snap *Snapshot) pendingAddresses(ipv6 bool) (all []string) {
	for _, u := range snap.Pending {
		if u.Addressed == nil {
			continue
		}
		for _, c := range u.claims() {
			all = append(all, interceptedIPs(wire.CanonicalAddress(c.address), ipv6)...)
		}
		for _, n := range directly(u.Addressed, false) {
			if address, _ := AddressOf(n, snap.Datacenter); IsIP(address) {
				all = append(all, wire.CanonicalAddress(address))
			}
		}
	}
	return all
}

// conflict returns why a claim cannot be granted, or "". earlier holds the granted claims to the same address.
func (c *claim) conflict(address string, earlier []claim) string {
	if err := routecheck.Line("it", address); err != nil { // stored by an earlier release; Envoy would NACK all destinations on the port
		return err.Error()
	}
	for _, have := range earlier {
		if have.service.Key() != c.service.Key() && (have.port == 0 || have.port == c.port) {
			return fmt.Sprintf("it belongs to the service %q", have.service)
		}
	}
	if !c.assigned && len(earlier) == 0 && wire.IsReservedVirtualIP(address) { // its owner need not be an upstream of this proxy
		return "only the servers assign addresses in this range"
	}
	return ""
}

// interceptedIPs returns a valid virtual IP, plus its IPv6 counterpart if the proxy accepts IPv6 connections.
func interceptedIPs(address string, ipv6 bool) []string {
	ip, err := netip.ParseAddr(address)
	if err != nil {
		return nil
	}
	if v6, ok := wire.VirtualIPv6(ip); ok && ipv6 {
		return []string{address, v6.String()}
	}
	return []string{address}
}

// claims returns the addresses that an upstream's chain, instances or destination ask for.
func (u *Upstream) claims() (all []claim) {
	service, automatic := identity.Service{Peer: u.Settings.DestinationPeer, Name: u.Settings.DestinationName}, false
	if d := u.Destination; d != nil {
		index := d.ModifyIndex
		if t := u.Targets[""]; t == nil || t.Instances == nil || len(t.Instances.Nodes) == 0 { // no gateway serves it
			index = math.MaxUint64
		}
		for _, address := range d.Addresses {
			all = append(all, claim{service: service, address: address, port: d.Port, index: index, upstream: u})
		}
	}
	if u.Chain != nil {
		service.Name, automatic = u.Chain.ServiceName, len(u.Chain.AutoVirtualIPs) > 0
		for _, address := range slices.Concat(u.Chain.AutoVirtualIPs, u.Chain.ManualVirtualIPs) {
			all = append(all, claim{service: service, address: address, assigned: true, upstream: u})
		}
	}
	for _, c := range taggedClaims(u.Addressed, service.Name) {
		if c.service, c.upstream = service, u; !c.assigned || !automatic { // the chain is more reliable than a copy in a registration
			all = append(all, c)
		}
	}
	return all
}

// taggedClaims returns the oldest claim to each virtual IP in the instances' tagged addresses. found may be nil.
func taggedClaims(found *Instances, service string) []claim {
	if found == nil {
		return nil
	}
	type key struct{ service string }
	return Derive(&found.Derived, key{service}, func() (all []claim) {
		for i := range found.Nodes {
			s := found.Nodes[i].Service
			tags := []string{wire.TaggedAddressVirtualIP, wire.TaggedAddressClusterIP}
			switch {
			case s.PeerName != "": // an address in the peer's Kubernetes means nothing here
				tags = tags[:1]
			case s.Kind == wire.ServiceKindTerminatingGateway:
				tags = []string{wire.TaggedAddressVirtualIP + ":" + service}
			}
			for _, tag := range tags {
				if a := s.TaggedAddresses[tag].Address; IsIP(a) {
					all = append(all, claim{address: a, assigned: tag != wire.TaggedAddressClusterIP, index: s.ModifyIndex})
				}
			}
		}
		slices.SortFunc(all, func(a, b claim) int {
			return cmp.Or(strings.Compare(a.address, b.address), cmp.Compare(a.rank(), b.rank()))
		})
		return slices.CompactFunc(all, func(a, b claim) bool { return a.address == b.address })
	})
}
