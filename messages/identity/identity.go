// Package identity defines when two names mean the same service, and how a service is named in certificates and TLS handshakes.
//
//	identity.go  Service, its comparable Key, and case folding
//	spiffe.go    SPIFFE IDs
//	sni.go       SNIs, and the names of clusters and discovery chain targets
//	tenancy.go   namespaces and admin partitions, of which only "default" exists
//
// No other package builds or parses these names; see TestIdentityHasOneOwner.
package identity

import "strings"

// Fold returns the form in which the catalog compares the names and IDs of services, nodes, checks and peers. Table keys depend on it,
// so changing it would change how stored log entries apply.
func Fold(name string) string { return strings.ToLower(name) }

// Equal reports whether the catalog treats two names as the same. strings.EqualFold disagrees in both directions: it equates s with
// U+017F, and does not equate i with U+0130.
func Equal(a, b string) bool { return a == b || Fold(a) == Fold(b) }

// Service is a service of this cluster, or of a cluster peer. Comparing two values with == is case-sensitive, as certificates and
// intention sources are. Use Key to compare them as the catalog does.
type Service struct{ Peer, Name string }

// Local returns a service of this cluster.
func Local(name string) Service { return Service{Name: name} }

// PeerPrefix begins the text form of a peer's service.
const PeerPrefix = "peer:"

// String returns SERVICE or peer:PEER/SERVICE.
func (s Service) String() string {
	if s.Peer == "" {
		return s.Name
	}
	return PeerPrefix + s.Peer + "/" + s.Name
}

// Key identifies a service in the catalog. All spellings of a service have the same key.
type Key struct{ peer, name string }

// Key returns the service's key.
func (s Service) Key() Key { return Key{Fold(s.Peer), Fold(s.Name)} }

// KeyOf returns the key of a service of this cluster.
func KeyOf(name string) Key { return Local(name).Key() }
