package proxy

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/actor-consul/consul/messages/lib/identity"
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

// InterceptedAddresses returns an upstream's virtual IPs, plus their IPv6 counterparts if the proxy accepts IPv6 connections.
func (snap *Snapshot) InterceptedAddresses(u *Upstream) []string {
	all := u.VirtualAddresses()
	if !snap.hasIPv6() {
		return all
	}
	for _, address := range slices.Clone(all) {
		ip, _ := netip.ParseAddr(address) // an invalid address has no counterpart
		if v6, ok := wire.VirtualIPv6(ip); ok && !slices.Contains(all, v6.String()) {
			all = append(all, v6.String())
		}
	}
	return all
}

// kubernetesAddress is the tagged address that holds a service's Kubernetes cluster IP.
const kubernetesAddress = "virtual"

// VirtualAddresses returns an upstream's virtual IPs.
func (u *Upstream) VirtualAddresses() []string {
	var all []string
	service := u.Settings.DestinationName
	if u.Chain != nil {
		all, service = slices.Concat(u.Chain.AutoVirtualIPs, u.Chain.ManualVirtualIPs), u.Chain.ServiceName
	}
	if u.Addressed == nil {
		return all
	}
	type key struct{ service string }
	return append(all, Derive(&u.Addressed.Derived, key{service}, func() (tagged []string) {
		for i := range u.Addressed.Nodes {
			s := u.Addressed.Nodes[i].Service
			tags := []string{wire.TaggedAddressVirtualIP, kubernetesAddress}
			switch {
			case s.PeerName != "": // an address in the peer's Kubernetes means nothing here
				tags = tags[:1]
			case s.Kind == wire.ServiceKindTerminatingGateway:
				tags = []string{wire.TaggedAddressVirtualIP + ":" + service}
			}
			for _, tag := range tags {
				if a := s.TaggedAddresses[tag].Address; a != "" {
					tagged = append(tagged, a)
				}
			}
		}
		slices.Sort(tagged)
		return slices.Compact(tagged)
	})...)
}

// Direct is a service whose instances are dialed directly, by their own addresses.
type Direct struct {
	Service, Datacenter, SNI string
	Addresses                []string
	ConnectTimeout           time.Duration // 0: the default
}

// DialedDirectly returns the services whose instances a transparent proxy dials directly, sorted by SNI.
func (snap *Snapshot) DialedDirectly() (all []*Direct) {
	type owner struct {
		*wire.DiscoveryTarget
		index uint64
	}
	owners := map[string]owner{} // by address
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
				if have, ok := owners[address]; !ok || have.index < i.Service.ModifyIndex {
					owners[address] = owner{to, i.Service.ModifyIndex}
				}
			}
		}
	}
	services := map[string]*Direct{}
	for _, address := range slices.Sorted(maps.Keys(owners)) {
		to := owners[address]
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
