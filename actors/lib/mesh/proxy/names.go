package proxy

import (
	"errors"
	"net/netip"

	"github.com/actor-consul/consul/messages/identity"
)

// ServiceSNI returns the SNI of a service in this datacenter, or of one of its subsets.
func (snap *Snapshot) ServiceSNI(subset, service string) string {
	return identity.Local(service).SNI(subset, snap.Datacenter, snap.Roots.TrustDomain)
}

// DestinationSNI returns the SNI for one of a destination's addresses.
func (snap *Snapshot) DestinationSNI(address, service string) string {
	return identity.Local(service).DestinationSNI(address, snap.Datacenter, snap.Roots.TrustDomain)
}

// TakenNames holds the server names that have a filter chain in a gateway's listener.
type TakenNames map[string]bool

// Take adds a server name. It returns a Refusal if the name is already taken, regardless of letter case.
func (taken TakenNames) Take(name string) error {
	key := identity.Fold(name)
	if taken[key] {
		return Refusal("the server name "+name, errors.New("two services, subsets or addresses have this server name, so one of them cannot be reached: rename it"))
	}
	taken[key] = true
	return nil
}

// IsIP reports whether an address is an IP address rather than a host name. An address with a zone does not count: the zone names
// an interface of another machine, and Envoy rejects a whole update if it has no such interface.
func IsIP(address string) bool {
	ip, err := netip.ParseAddr(address)
	return err == nil && ip.Zone() == ""
}
