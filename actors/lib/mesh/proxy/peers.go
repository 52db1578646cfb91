package proxy

import (
	"cmp"
	"slices"
	"strings"

	"github.com/actor-consul/consul/messages/identity"
)

// Offer holds the connection details that a cluster peer publishes for one of its services.
type Offer struct {
	SNI        string   // "" until the peer has sent them
	Identities []string // the acceptable SPIFFE IDs
	Protocol   string
}

// Offer returns the details published by a target's peer. Names and identities outside the peer's trust domain are dropped, so
// that it cannot impersonate another mesh.
func (t *Target) Offer() Offer {
	if t.Peer == nil || t.Instances == nil {
		return Offer{}
	}
	for i := range t.Instances.Nodes {
		meta := t.Instances.Nodes[i].Service.Connect.PeerMeta
		if meta == nil || len(meta.SNI) == 0 || !identity.IsExportedSNI(meta.SNI[0], t.Peer.TrustDomain) {
			continue
		}
		foreign := func(id string) bool { return !strings.HasPrefix(id, identity.DomainPrefix(t.Peer.TrustDomain)) }
		return Offer{meta.SNI[0], slices.DeleteFunc(slices.Sorted(slices.Values(meta.SpiffeID)), foreign), meta.Protocol}
	}
	return Offer{}
}

// Export is a service that cluster peers reach through a mesh gateway. The gateway forwards TCP connections unchanged. For HTTP
// it terminates TLS, applies the service's local discovery chain, and identifies the caller to the instance.
type Export struct {
	Upstream string   // the ID of one of the gateway's upstreams
	Peers    []*Peer  // sorted by name
	Names    []string // the SNIs that they use
}

// Upstream returns the upstream with an ID, or nil.
func (snap *Snapshot) Upstream(id string) *Upstream {
	if i, found := slices.BinarySearchFunc(snap.Upstreams, id, func(u *Upstream, id string) int { return cmp.Compare(u.ID, id) }); found {
		return snap.Upstreams[i]
	}
	return nil
}

// ExportedSNI returns the SNI that a peer uses to reach a service in this cluster.
func (snap *Snapshot) ExportedSNI(service, peer string) string {
	return identity.Local(service).ExportedSNI(peer, snap.Roots.TrustDomain)
}

// PeerServers lists a peer's servers, which this cluster's servers dial through a mesh gateway.
type PeerServers struct {
	Name  string // the SNI that they use
	Hosts []Host
}

// toPeers returns the routes to peers' services and servers.
func (snap *Snapshot) toPeers() (all []SNIRoute) {
	for _, t := range snap.Mesher.Imports {
		if sni := t.Offer().SNI; sni != "" {
			all = append(all, SNIRoute{Pool: Pool{SNI: sni, Instances: t.Instances}, Remote: true})
		}
	}
	for _, s := range snap.Mesher.PeerServers {
		all = append(all, SNIRoute{Pool: Pool{SNI: s.Name}, Hosts: s.Hosts, Names: []string{s.Name}, Kind: "remote_peering_servers"})
	}
	return all
}
