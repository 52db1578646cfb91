package envoy

import (
	"maps"
	"slices"

	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/identity"
)

// Envoy picks the roots for a client certificate by its first URI, but matches an RBAC principal against every URI, every DNS name and
// the subject. A peer's CA could therefore add an identity from another trust domain to a certificate that is valid in its own.

// xfccSyntax matches a name that would be read as more than one field of X-Forwarded-Client-Cert.
const xfccSyntax = `(?is).*(?:;|"|uri=spiffe:/).*`

// bindTrustDomains prepends a filter that closes the connection if the client certificate names more than one trust domain, or has a
// name with the syntax of X-Forwarded-Client-Cert. A filter chain that trusts no peer needs none. It returns the chain.
func (c *draft) bindTrustDomains(chain *listenerv3.FilterChain, peers []*proxy.Peer) *listenerv3.FilterChain {
	if len(peers) == 0 {
		return chain
	}
	forged := append(mixedDomains(c.Roots.TrustDomains(), peers), certificateName(fields{"safe_regex": fields{"regex": xfccSyntax}}))
	config, err := typedConfig("filters.network.rbac.v3.RBAC", fields{"stat_prefix": "connect_identity", "rules": fields{
		"action": "DENY", "policies": fields{"consul-forged-identity": fields{"principals": forged, "permissions": []fields{{"any": true}}}},
	}})
	if err != nil {
		c.problem("the trust domains of the peers", err)
		chain.Filters = nil // Envoy closes the connections of an empty chain
		return chain
	}
	filter := &listenerv3.Filter{Name: "consul.filters.network.identity", ConfigType: &listenerv3.Filter_TypedConfig{TypedConfig: config}}
	chain.Filters = append([]*listenerv3.Filter{filter}, chain.Filters...)
	return chain
}

// mixedDomains returns principals of which one matches if a certificate names the trust domains of two meshes. The meshes are numbered,
// and two numbers differ in at least one bit, so one principal per bit replaces one per pair.
func mixedDomains(own []string, peers []*proxy.Peer) (principals []fields) {
	distinct := map[string]bool{}
	for _, p := range peers {
		distinct[p.TrustDomain] = true
	}
	meshes := [][]string{own}
	for _, domain := range slices.Sorted(maps.Keys(distinct)) {
		meshes = append(meshes, []string{domain})
	}
	for bit := 0; 1<<bit < len(meshes); bit++ {
		var sides [2][]fields
		for number, domains := range meshes {
			for _, domain := range domains {
				side := number >> bit & 1
				sides[side] = append(sides[side], certificateName(fields{"prefix": identity.DomainPrefix(domain)}))
			}
		}
		principals = append(principals, fields{"and_ids": fields{"ids": []fields{{"or_ids": fields{"ids": sides[0]}}, {"or_ids": fields{"ids": sides[1]}}}}})
	}
	return principals
}

// certificateName returns the principal that matches if any name in the client certificate does.
func certificateName(match fields) fields {
	return fields{"authenticated": fields{"principal_name": match}}
}
