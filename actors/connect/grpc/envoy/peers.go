package envoy

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/identity"
)

// importedName returns the cluster name for a service imported from a peer.
func importedName(service string, peer *proxy.Peer) string {
	return identity.Service{Peer: peer.Name, Name: service}.ImportedCluster(peer.TrustDomain)
}

// peerDomains returns the trust domains of the peers that an upstream targets. Its cluster names depend on them.
func peerDomains(u *proxy.Upstream) string {
	var all []string
	for id, t := range u.Targets {
		if t != nil && t.Peer != nil {
			all = append(all, id+" "+t.Peer.TrustDomain)
		}
	}
	slices.Sort(all)
	return strings.Join(all, " ")
}

// peerUpstream adds the cluster of an upstream that is imported from a peer.
func (c *draft) peerUpstream(u *upstream) {
	t := u.Targets[""]
	offer := t.Offer()
	u.cluster, u.offered = importedName(u.Settings.DestinationName, t.Peer), offer.Protocol
	if !c.rawCluster(u, t, offer.SNI, offer.Identities...) {
		timeout := time.Duration(cmp.Or(u.own.ConnectTimeoutMs, defaultConnectTimeoutMs)) * time.Millisecond
		c.peerCluster(u.cluster, "", t, u.own, timeout, u.protocol(), false)
	}
}

// peerCluster adds a cluster, with endpoints, for a peer's mesh gateways or the local ones. statName may be empty.
func (c *draft) peerCluster(name, statName string, t *proxy.Target, s *upstreamSettings, timeout time.Duration, protocol string, failsOver bool) {
	cluster := c.instanceCluster(name, timeout, s.ToUpstream)
	cluster.AltStatName, cluster.CommonLbConfig, cluster.TransportSocket = statName, noPanicMode(), c.toPeer(t)
	// A gateway's health says little about the instances behind it, so ejections start a failover. Without a usable next target, the
	// last gateway stays, or the errors of one route would block all others.
	cluster.OutlierDetection.MaxEjectionPercent = number(99)
	if failsOver {
		cluster.OutlierDetection.MaxEjectionPercent = number(100)
	}
	setHTTPOptions(cluster, protocol, t.ConnectionAge(c.variant.connectionAge))
	c.trustPeer(t.Peer)
	if t.Gateways == nil && t.Instances != nil {
		if hosts := c.namedHosts(proxy.Pool{Instances: t.Instances}); hosts != nil {
			c.resolve(cluster, static(name, hosts[0]), true)
			c.add(Cluster, name, cluster)
			return
		}
	}
	c.add(Cluster, name, cluster, name)
	c.endpoints(name, renewedIfHTTP2(t, protocol), false)
}

// peerSecret returns the name of the SDS secret with a peer's CA roots.
func peerSecret(peer *proxy.Peer) string { return rootsSecret + "?peer=" + peer.Name }

// trustPeer adds that secret.
func (c *draft) trustPeer(peer *proxy.Peer) {
	c.addRootsSecret(peerSecret(peer), &tlsv3.CertificateValidationContext{TrustedCa: inline(bundle(peer.Roots))})
}

// toPeer returns the upstream TLS for a peer's service.
func (c *draft) toPeer(t *proxy.Target) *corev3.TransportSocket {
	offer := t.Offer()
	if len(offer.Identities) == 0 {
		offer.Identities = []string{identity.DomainURI(t.Peer.TrustDomain).String()} // matches no service; an empty list would accept all
	}
	return c.outgoingTLS(offer.SNI, c.meshTLS(leafSecret, peerSecret(t.Peer), offer.Identities...))
}

// fromPeers returns the downstream TLS for a service that both this mesh and some peers may call, and adds the secret with their
// CA roots. Each root is valid only for its own trust domain.
func (c *draft) fromPeers(leaf, service, protocol string, peers []*proxy.Peer) *corev3.TransportSocket {
	if len(peers) == 0 {
		return c.fromMesh(leaf, protocol)
	}
	return c.incomingTLS(protocol, c.meshTLS(leaf, c.exportedRoots(service, peers)))
}

// exportedRoots adds the secret that binds the trust domains of this mesh and of some peers to their roots, and returns its name.
func (c *draft) exportedRoots(service string, peers []*proxy.Peer) string {
	roots := map[string]string{}
	for _, p := range peers {
		roots[p.TrustDomain] += bundle(p.Roots) // two datacenters of one mesh may both be peers
	}
	for _, domain := range c.Roots.TrustDomains() {
		roots[domain] = c.ownRoots()
	}
	var domains []fields
	for _, name := range slices.Sorted(maps.Keys(roots)) {
		domains = append(domains, fields{"name": name, "trust_bundle": fields{"inline_string": roots[name]}})
	}
	validator, err := typedConfig("transport_sockets.tls.v3.SPIFFECertValidatorConfig", fields{"trust_domains": domains})
	c.problem("the CA roots of the peers of "+service, err)
	secret := rootsSecret + "?exported=" + service
	c.addRootsSecret(secret, &tlsv3.CertificateValidationContext{
		CustomValidatorConfig: &corev3.TypedExtensionConfig{Name: "envoy.tls.cert_validator.spiffe", TypedConfig: validator},
	})
	return secret
}
