package identity

import "strings"

// The label before the trust domain says how mesh gateways route an SNI.
const (
	internal = "internal"
	external = "external"
	query    = "query"
	peering  = "peering"
)

func join(labels ...string) string { return strings.Join(labels, ".") }

func withSubset(subset, name string) string {
	if subset == "" {
		return name
	}
	return join(subset, name)
}

// SNI returns the SNI of a service in a datacenter, or of one of its subsets. It is also the cluster name.
func (s Service) SNI(subset, datacenter, trustDomain string) string {
	return withSubset(subset, join(s.Name, Default, DatacenterSNI(datacenter, trustDomain)))
}

// DatacenterSNI returns the suffix of the SNIs of all services in a datacenter.
func DatacenterSNI(datacenter, trustDomain string) string {
	return join(datacenter, internal, trustDomain)
}

// DestinationSNI returns the SNI for one address of a destination behind a terminating gateway.
func (s Service) DestinationSNI(address, datacenter, trustDomain string) string {
	return join("destination", strings.NewReplacer(".", "-", ":", "-").Replace(address), s.SNI("", datacenter, trustDomain))
}

// QuerySNI returns the SNI and cluster name of a prepared query.
func QuerySNI(name, datacenter, trustDomain string) string {
	return join(name, Default, datacenter, query, trustDomain)
}

// ExportedSNI returns the SNI that a peer uses to reach a service of this cluster.
func (s Service) ExportedSNI(peer, trustDomain string) string {
	return join(s.Qualified(), peer, external, trustDomain)
}

// IsExportedSNI reports whether an SNI belongs to a service that the cluster with this trust domain exports.
func IsExportedSNI(sni, trustDomain string) bool {
	return strings.HasSuffix(sni, join("", external, trustDomain))
}

// ImportedCluster returns the cluster name of a peer's service. trustDomain is the peer's.
func (s Service) ImportedCluster(trustDomain string) string {
	return join(s.StatName(""), external, trustDomain)
}

// Qualified returns SERVICE.NAMESPACE.PARTITION, which names routers and splitters in a discovery chain.
func (s Service) Qualified() string { return join(s.Name, Default, Default) }

// Unqualified returns the service name in a result of Qualified.
func Unqualified(name string) string { return strings.TrimSuffix(name, Service{}.Qualified()) }

// TargetID returns the ID of a discovery chain target. A peer's service has neither subset nor datacenter.
func (s Service) TargetID(subset, datacenter string) string {
	if s.Peer != "" {
		return join(s.Qualified(), external, s.Peer)
	}
	return withSubset(subset, join(s.Qualified(), datacenter))
}

// StatName returns the name of an upstream in Envoy's listener metrics. A peer's service has no datacenter.
func (s Service) StatName(datacenter string) string {
	if s.Peer != "" {
		return join(s.Name, Default, s.Peer)
	}
	return join(s.Qualified(), datacenter)
}

// HasCluster reports whether a cluster, named [HASH~][SUBSET.]SERVICE.NAMESPACE.…, belongs to the service. It is for diagnostics only,
// because service names may contain dots.
func (s Service) HasCluster(cluster string) bool {
	return strings.Contains("."+strings.ReplaceAll(cluster, "~", "."), join("", s.Name, Default, ""))
}

// Subset returns the subset in one of the service's SNIs, or "".
func (s Service) Subset(sni string) string {
	if subset, rest, _ := strings.Cut(sni, "."); strings.HasPrefix(rest, join(s.Name, Default, "")) {
		return subset
	}
	return ""
}

// SNIParts holds the parts of an SNI, which is Target.Routing.TrustDomain.
type SNIParts struct {
	Target, Routing, TrustDomain           string
	Subset, Service, Namespace, Datacenter string // the parts of Target
}

// SplitSNI splits an SNI for metric labels. It must not decide routing, because service names may contain dots.
func SplitSNI(sni string) SNIParts {
	p := SNIParts{Target: sni}
	for _, routing := range []string{internal, external, query} {
		if before, after, found := strings.Cut(sni, join("", routing, "")); found {
			p.Target, p.Routing, p.TrustDomain = before, routing, after
		}
	}
	labels := strings.Split(p.Target, ".")
	switch {
	case len(labels) < 4:
		labels = append(labels, "", "")
	case p.Routing == external: // SERVICE.NAMESPACE.PARTITION.PEER
		labels[2] = ""
	default:
		p.Subset, labels = join(labels[:len(labels)-3]...), labels[len(labels)-3:]
	}
	p.Service, p.Namespace, p.Datacenter = labels[0], labels[1], labels[2]
	return p
}

// PeeringSNI returns the name under which cluster peers know a datacenter's servers.
func PeeringSNI(datacenter, trustDomain string) string {
	return join("server", datacenter, peering, trustDomain)
}

// ParsePeeringSNI is the inverse of PeeringSNI.
func ParsePeeringSNI(sni string) (datacenter, trustDomain string, ok bool) {
	const prefix, separator = "server.", "." + peering + "."
	at := strings.LastIndex(sni, separator)
	if at < 0 || !strings.HasPrefix(sni, prefix) {
		return "", "", false
	}
	return sni[min(at, len(prefix)):at], sni[at+len(separator):], true
}

// IsPeeringSNI reports whether ParsePeeringSNI accepts a name.
func IsPeeringSNI(sni string) bool {
	_, _, ok := ParsePeeringSNI(sni)
	return ok
}
