package enroll

import (
	"crypto/x509"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/actor-consul/consul/actors/lib/pki/agentca"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/lazyregexp"
)

// maxNames limits the names that a certificate has in addition to its role's.
const maxNames = 100

// ServicePrefix precedes the cluster's domain in the servers' DNS name.
const ServicePrefix = "consul.service."

// ServerNames has one record, with an empty key. It maps each server's node name to the names that the server has reported.
var ServerNames = Table[map[string][]string]{Prefix + "server-names"}

// Firefox rejects a whole certificate for one malformed name, such as one that ends in a number.
var (
	validDNSName = lazyregexp.New(`^(\w([\w-]{0,61}\w)?\.)+$`)
	endsInNumber = lazyregexp.New(`(^|\.)\d+$`)
)

// Names are the DNS names and IP addresses that an agent wants in its certificate.
type Names struct {
	Configured, Detected []string
	HostLocal            []string // like 127.0.0.1, these addresses lead to a different agent on each machine
}

// CertName returns the canonical form of a DNS name or IP address, or "" if a certificate cannot have it. Wildcards are not valid.
func CertName(name string) string {
	if ip, err := netip.ParseAddr(name); err == nil {
		if ip = ip.Unmap(); ip.IsUnspecified() || ip.Zone() != "" {
			return ""
		}
		return ip.String()
	}
	if name = strings.TrimSuffix(name, "."); len(name) > 253 || !validDNSName().MatchString(name+".") || endsInNumber().MatchString(name) {
		return ""
	}
	return strings.ToLower(name)
}

// canonical returns the first maxNames distinct, valid names.
func canonical(lists ...[]string) (names []string) {
	for _, name := range slices.Concat(lists...) {
		if name = CertName(name); name != "" && !slices.Contains(names, name) {
			if names = append(names, name); len(names) == maxNames {
				break
			}
		}
	}
	return names
}

func (n Names) all() []string { return canonical(n.Configured, n.Detected, n.HostLocal) }

// request returns the names that a client agent wants, or that a server reserves.
func (n Names) request(server bool) []string {
	if server {
		return canonical(n.Configured, n.Detected)
	}
	return n.all()
}

// outdated reports whether a certificate lacks a granted name, or has one that the agent no longer wants. A name that the leader no
// longer grants stays until the next renewal, because a change of servers suspends all grants for a moment.
func (n Names) outdated(leaf *x509.Certificate, granted []string) bool {
	has, wanted := slices.Clone(leaf.DNSNames), n.all()
	for _, ip := range leaf.IPAddresses {
		has = append(has, ip.String())
	}
	return slices.ContainsFunc(granted, func(name string) bool { return !slices.Contains(has, name) }) ||
		slices.ContainsFunc(has, func(name string) bool {
			return !slices.Contains(wanted, name) && name != leaf.Subject.CommonName && !isLocalhost(name)
		})
}

// isLocalhost reports whether a name is one of the two that every agent's certificate has.
func isLocalhost(name string) bool { return name == "localhost" || name == "127.0.0.1" }

// Grant returns the names in a client agent's request that the leader may certify. It returns none while a Raft peer has not reported
// its names, as a server of version 0.5.0 never does. See docs/design/threat-model.md.
func (c *Cluster) Grant(node, domain string, requested []string, servers map[string][]string, peers []messages.RaftServer) []string {
	reserved, zones := map[string]bool{}, []string{agentca.DefaultDomain, strings.ToLower(strings.TrimSuffix(domain, "."))}
	for _, names := range servers {
		for _, name := range names {
			reserved[name] = true
			if zone, ok := strings.CutPrefix(name, ServicePrefix); ok { // also alt_domain
				zones = append(zones, zone)
			}
		}
	}
	for _, p := range peers {
		if host, _, _ := net.SplitHostPort(p.Address); !reserved[CertName(host)] {
			return nil
		}
	}
	return permitted(slices.Concat(c.Roots, c.Chain), slices.DeleteFunc(canonical(requested), func(name string) bool {
		if net.ParseIP(name) != nil {
			return reserved[name]
		}
		host, _, qualified := strings.Cut(name, ".")
		public := qualified && !inZone(name, "internal") && name != CertName(node) // a browser that trusts the CA would accept any site's name
		return public || reserved[name] || reserved[host] || slices.ContainsFunc(zones, func(zone string) bool { return inZone(name, zone) })
	}))
}

// inZone matches a name as an X.509 name constraint does: a zone with a leading dot excludes the zone's own name.
func inZone(name, zone string) bool {
	zone = strings.ToLower(zone)
	return name == zone || strings.HasSuffix(name, "."+strings.TrimPrefix(zone, "."))
}

// permitted deletes the names that a CA's name constraints forbid. One such name would invalidate the whole certificate.
func permitted(cas, names []string) []string {
	if len(names) == 0 {
		return nil
	}
	all, _ := agentca.ParseAll([]byte(strings.Join(cas, ""))) // signing reports a damaged CA
	for _, ca := range all {
		names = slices.DeleteFunc(names, func(name string) bool {
			if ip := net.ParseIP(name); ip != nil {
				return forbids(ca.PermittedIPRanges, ca.ExcludedIPRanges, func(n *net.IPNet) bool { return n.Contains(ip) })
			}
			return forbids(ca.PermittedDNSDomains, ca.ExcludedDNSDomains, func(zone string) bool { return zone == "" || inZone(name, zone) })
		})
	}
	return names
}

func forbids[C *net.IPNet | string](permitted, excluded []C, matches func(C) bool) bool {
	return len(permitted) > 0 && !slices.ContainsFunc(permitted, matches) || slices.ContainsFunc(excluded, matches)
}

// SplitNames separates canonical names for an agentca.Template.
func SplitNames(names []string) (dns []string, ips []net.IP) {
	for _, name := range names {
		switch ip := net.ParseIP(name); {
		case isLocalhost(name):
		case ip != nil:
			ips = append(ips, ip)
		default:
			dns = append(dns, name)
		}
	}
	return dns, ips
}
