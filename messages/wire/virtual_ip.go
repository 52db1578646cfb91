package wire

import (
	"errors"
	"net/netip"
	"slices"
	"strings"
)

// PeeredServiceName is the name of a service of this cluster or, if Peer is set, of a peer.
type PeeredServiceName struct {
	ServiceName ServiceName
	Peer        string
}

// VirtualIP is a virtual address, as its distance from 240.0.0.0. It has the 16 bytes of an
// IPv4 address in an IPv6 address.
type VirtualIP []byte

// maxVirtualIPs is the distance of the first address that no service gets.
const maxVirtualIPs = 15<<24 | 255<<16 | 255<<8 | 254

var errVirtualIPs = errors.New("cannot allocate any more unique service virtual IPs")

// number returns the distance as a number.
func (ip VirtualIP) number() (n uint32) {
	if addr, ok := netip.AddrFromSlice(ip); ok && addr.Unmap().Is4() {
		for _, b := range addr.Unmap().AsSlice() {
			n = n<<8 | uint32(b)
		}
	}
	return n
}

// Next returns the address after this one.
func (ip VirtualIP) Next() (VirtualIP, error) {
	n := ip.number() + 1
	if n >= maxVirtualIPs {
		return nil, errVirtualIPs
	}
	next := ipv4(n).As16()
	return next[:], nil
}

// String returns the address itself.
func (ip VirtualIP) String() string { return ipv4(240<<24 + ip.number()).String() }

func ipv4(n uint32) netip.Addr {
	return netip.AddrFrom4([4]byte{byte(n >> 24), byte(n >> 16), byte(n >> 8), byte(n)})
}

// ServiceVirtualIP is the virtual address of a service in the mesh. It is the record of an
// address in a snapshot, and also a log entry of type UpdateVirtualIPRequestType, which sets
// ManualIPs.
type ServiceVirtualIP struct {
	Service   PeeredServiceName
	IP        VirtualIP // the distance from 240.0.0.0
	ManualIPs []string  // further addresses, which a user has chosen
	RaftIndex
}

// FreeVirtualIP is a virtual address that no service has. If IsCounter is set, it is instead
// the last address that was given out for the first time.
type FreeVirtualIP struct {
	IP        VirtualIP
	IsCounter bool
}

// ManualVirtualIPsResponse is the result of setting ManualIPs.
type ManualVirtualIPsResponse struct {
	Found          bool // the service has a virtual address
	UnassignedFrom []PeeredServiceName
}

// ManualVirtualIPsRequest gives a service further virtual addresses.
type ManualVirtualIPsRequest struct {
	Service    string
	ManualVIPs []string
	Datacenter string
	WriteRequest
}

// RequestDatacenter implements Request.
func (r *ManualVirtualIPsRequest) RequestDatacenter() string { return r.Datacenter }

// virtualIPv6Prefix is the unique local /96 network of the virtual IPv6 addresses.
var virtualIPv6Prefix = [16]byte{0xfd, 'c', 'o', 'n', 's', 'u', 'l'}

// VirtualIPv6 returns the IPv6 counterpart of an automatically assigned virtual IP. It is derived and not stored, so all agents
// agree on it, whichever servers they have. ok is false for an address outside 240.0.0.0/4.
func VirtualIPv6(virtual netip.Addr) (addr netip.Addr, ok bool) {
	if !virtual.Is4() || virtual.As4()[0] < 240 {
		return netip.Addr{}, false
	}
	raw := virtualIPv6Prefix
	copy(raw[12:], virtual.AsSlice())
	return netip.AddrFrom16(raw), true
}

// HasIPv6 reports whether one of the addresses is an IPv6 address.
func HasIPv6(addresses ...string) bool {
	return slices.ContainsFunc(addresses, func(address string) bool {
		ip, err := netip.ParseAddr(address)
		return err == nil && ip.Unmap().Is6()
	})
}

// IsReservedVirtualIP reports whether an address is among the first 16 million automatic virtual IPs, or is an IPv6 counterpart. The
// rest of 240.0.0.0/4 is not reserved, because some Kubernetes clusters use it.
func IsReservedVirtualIP(address string) bool {
	ip, _ := netip.ParseAddr(address) // no prefix contains an invalid address
	return netip.PrefixFrom(ipv4(240<<24), 8).Contains(ip) || netip.PrefixFrom(netip.AddrFrom16(virtualIPv6Prefix), 96).Contains(ip)
}

// CanonicalAddress returns the same string for all spellings of an IP address or host name.
func CanonicalAddress(address string) string {
	if ip, err := netip.ParseAddr(address); err == nil {
		return ip.WithZone("").Unmap().String()
	}
	return strings.ToLower(address)
}
