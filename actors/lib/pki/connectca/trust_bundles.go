package connectca

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// A trust domain is part of every identity, so the roots that are trusted for it decide who can speak for its services. Two peers
// share a trust domain only if they are datacenters of one mesh, and then they also share their roots.

// OwnDomains returns this cluster's current trust domain, and the trust domain of each root that is still trusted.
func OwnDomains(roots []*wire.CARoot, config *wire.CAConfiguration) []string {
	if config == nil {
		return nil
	}
	return (&wire.IndexedCARoots{TrustDomain: config.TrustDomain(), Roots: roots}).TrustDomains()
}

func checkPeerDomain(domain string, own []string) error {
	switch {
	case !IsHostName(domain):
		return fmt.Errorf("the trust domain %.100q is not a valid host name", domain)
	case slices.ContainsFunc(own, func(d string) bool { return identity.Equal(d, domain) }):
		return fmt.Errorf("the trust domain %q belongs to this cluster", domain)
	}
	return nil
}

// CheckClaim returns an error if a peer may not claim the trust domain in its bundle. own lists this cluster's trust domains, and stored
// is the bundles that peers have sent so far.
func CheckClaim(claim *wire.TrustBundle, own []string, stored []*wire.TrustBundle) error {
	if err := checkPeerDomain(claim.TrustDomain, own); err != nil {
		return err
	}
	previous := slices.IndexFunc(stored, func(b *wire.TrustBundle) bool { return b.PeerName == claim.PeerName })
	if previous >= 0 && stored[previous].TrustDomain == claim.TrustDomain {
		return nil // a root rotation; BindBundles keeps it from adding a root to a shared trust domain
	}
	for _, other := range stored {
		if other.PeerName == claim.PeerName || !identity.Equal(other.TrustDomain, claim.TrustDomain) {
			continue
		}
		// An existing peer never moves into an occupied trust domain: BindBundles would take its older bundle for the first claim.
		if previous >= 0 || len(commonRoots(claim.RootPEMs, other.RootPEMs)) < len(claim.RootPEMs) {
			return fmt.Errorf("the trust domain %q belongs to another peer; only datacenters with the same CA roots can share one", claim.TrustDomain)
		}
	}
	return nil
}

// BindBundles returns the bundles that proxies may trust, in their given order. A shared trust domain gets only the roots that all its
// peers have sent. A peer that has no root in common with the earlier claims is omitted, as is one with an invalid or local trust domain.
// This also covers bundles that were stored without CheckClaim, or concurrently.
func BindBundles(own []string, stored []*wire.TrustBundle) (trusted []*wire.TrustBundle) {
	roots, accepted := map[string][]string{}, map[string]bool{}
	byAge := func(a, b *wire.TrustBundle) int { return cmp.Compare(a.CreateIndex, b.CreateIndex) }
	for _, b := range slices.SortedStableFunc(slices.Values(stored), byAge) {
		domain, common := identity.Fold(b.TrustDomain), b.RootPEMs
		if earlier, claimed := roots[domain]; claimed {
			common = commonRoots(earlier, common)
		}
		if len(common) > 0 && checkPeerDomain(domain, own) == nil {
			roots[domain], accepted[b.PeerName] = common, true
		}
	}
	for _, b := range stored {
		if accepted[b.PeerName] {
			bound := *b
			bound.RootPEMs = roots[identity.Fold(b.TrustDomain)]
			trusted = append(trusted, &bound)
		}
	}
	return trusted
}

// commonRoots returns the certificates of a that are also in b.
func commonRoots(a, b []string) []string {
	inB := map[string]bool{}
	for _, root := range b {
		inB[strings.TrimSpace(root)] = true
	}
	return slices.DeleteFunc(slices.Clone(a), func(root string) bool { return !inB[strings.TrimSpace(root)] })
}
