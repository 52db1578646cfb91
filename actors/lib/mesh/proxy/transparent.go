package proxy

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// outboundPort is the default of OutboundListenerPort.
const outboundPort = 15001

// OutboundPort returns the port that a transparent proxy's outbound connections are redirected to.
func (snap *Snapshot) OutboundPort() int {
	return cmp.Or(snap.Service.Proxy.TransparentProxy.OutboundListenerPort, outboundPort)
}

// OutboundHosts returns the loopback addresses on which a transparent proxy accepts redirected connections. ::1 is included only if
// the proxy has an IPv6 address, because binding it fails on a host without IPv6. Otherwise redirected IPv6 connections are refused.
func (snap *Snapshot) OutboundHosts() []string {
	if snap.hasIPv6() {
		return []string{"127.0.0.1", "::1"}
	}
	return []string{"127.0.0.1"}
}

func (snap *Snapshot) hasIPv6() bool {
	own := []string{snap.Service.Address, snap.Service.TaggedAddresses[wire.TaggedAddressLANIPv6].Address}
	if snap.Service.Address == "" && snap.Node != nil { // a proxy with its own address may be in another network namespace than its node
		own = append(own, snap.Node.Address, snap.Node.TaggedAddresses[wire.TaggedAddressLANIPv6])
	}
	return wire.HasIPv6(own...)
}

// Direct is a service whose instances are dialed directly, by their own addresses.
type Direct struct {
	Service, Datacenter, SNI string
	Addresses                []string
	ConnectTimeout           time.Duration // 0: the default
}

// directClaims returns the addresses of the instances that are dialed directly.
func (snap *Snapshot) directClaims() []claim {
	owners, others := map[string]claim{}, map[string]claim{} // by address
	for _, u := range snap.Upstreams {
		if u.Chain == nil {
			continue
		}
		for _, id := range slices.Sorted(maps.Keys(u.Targets)) {
			to, found := u.Chain.Targets[id], u.Targets[id].Instances
			if to == nil || found == nil {
				continue
			}
			for _, i := range directly(found, to.TransparentProxy.DialedDirectly) {
				// An address may have been reused by another service. It belongs to the most recent registration.
				address, _ := AddressOf(i, snap.Datacenter)
				address = wire.CanonicalAddress(address)
				into := owners
				if !snap.isLocalTarget(to, i.Service) {
					into = others
				}
				if have, ok := into[address]; IsIP(address) && (!ok || have.index < i.Service.ModifyIndex) {
					into[address] = claim{service: identity.Local(to.Service), address: address, index: i.Service.ModifyIndex, direct: to}
				}
			}
		}
	}
	maps.Copy(others, owners)
	return slices.SortedFunc(maps.Values(others), compareAddresses)
}

// isLocalTarget reports whether a target is in the proxy's datacenter, and spells the name as the instance's certificate does. Any
// service can route to "DB", or to a datacenter with overlapping addresses. That must not change the identity expected at db's address.
func (snap *Snapshot) isLocalTarget(to *wire.DiscoveryTarget, s *wire.NodeService) bool {
	return to.Peer == "" && to.Datacenter == snap.Datacenter && to.Service == cmp.Or(s.Proxy.DestinationServiceName, s.Service)
}

func compareAddresses(a, b claim) int { return strings.Compare(a.address, b.address) }

// groupDirect returns the services of the granted direct claims, sorted by SNI.
func (snap *Snapshot) groupDirect(granted []claim) (all []*Direct) {
	services := map[string]*Direct{}
	slices.SortFunc(granted, compareAddresses)
	for _, c := range granted {
		to, address := c.direct, c.address
		sni := identity.Local(to.Service).SNI("", to.Datacenter, snap.Roots.TrustDomain)
		s := services[sni]
		if s == nil {
			s = &Direct{Service: to.Service, Datacenter: to.Datacenter, SNI: sni}
			services[sni] = s
			all = append(all, s)
		}
		s.Addresses, s.ConnectTimeout = append(s.Addresses, address), max(s.ConnectTimeout, to.ConnectTimeout)
	}
	slices.SortFunc(all, func(a, b *Direct) int { return strings.Compare(a.SNI, b.SNI) })
	return all
}

// directly returns the instances that are dialed directly: all of them, or those whose proxy enables it.
func directly(found *Instances, all bool) []*wire.CheckServiceNode {
	type key struct{ all bool }
	return Derive(&found.Derived, key{all}, func() (some []*wire.CheckServiceNode) {
		for i := range found.Nodes {
			if n := &found.Nodes[i]; all || n.Service.Proxy.TransparentProxy.DialedDirectly {
				some = append(some, n)
			}
		}
		return some
	})
}
