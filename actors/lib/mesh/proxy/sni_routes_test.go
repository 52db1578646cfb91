package proxy

import (
	"fmt"
	"slices"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/wire"
)

func offering(sni string, identities ...string) *Target {
	service := &wire.NodeService{Connect: wire.ServiceConnect{PeerMeta: &wire.PeeringServiceMeta{SNI: []string{sni}, SpiffeID: identities}}}
	return &Target{Peer: &Peer{Name: "p", TrustDomain: "far"}, Instances: &Instances{Nodes: wire.CheckServiceNodes{{Service: service}}}}
}

func TestOffer(t *testing.T) {
	got := offering("db.external.far", "spiffe://td/svc/db", "spiffe://far/svc/db", "spiffe://farther/svc/db").Offer()
	if got.SNI != "db.external.far" || !slices.Equal(got.Identities, []string{"spiffe://far/svc/db"}) {
		t.Errorf("%+v, want only the identity in the peer's trust domain", got)
	}
	if got := offering("db.default.dc1.internal.td", "spiffe://far/svc/db").Offer(); got.SNI != "" || got.Identities != nil {
		t.Errorf("%+v for the name of one of our services", got)
	}
}

func TestSNIRoutes(t *testing.T) {
	server := func(name, address string, meta map[string]string) wire.CheckServiceNode {
		return wire.CheckServiceNode{Node: &wire.Node{Node: name, Address: address, Datacenter: "dc1"}, Service: &wire.NodeService{Port: 8300, Meta: meta}}
	}
	snap := &Snapshot{Datacenter: "dc1", Roots: &wire.IndexedCARoots{TrustDomain: "td"}, Service: &wire.NodeService{}, Mesher: &MeshGateway{
		Domain: "consul", Datacenters: []*MeshDatacenter{{Name: "dc2", Gateways: &Instances{}}},
		Servers: &Instances{Nodes: wire.CheckServiceNodes{
			server("a", "10.0.0.1", map[string]string{"grpc_tls_port": "8503"}), server("b", "10.0.0.2", map[string]string{"grpc_tls_port": "8503", "read_replica": "true"}),
		}},
	}}
	expect := func(want ...string) {
		t.Helper()
		var got []string
		for _, p := range snap.SNIRoutes() {
			got = append(got, fmt.Sprint(p.SNI, p.Names, p.Hosts))
		}
		if !slices.Equal(got, want) {
			t.Errorf("%q, want %q", got, want)
		}
	}
	const services = "dc2.internal.td[*.dc2.internal.td] []"
	expect(services)

	snap.Service.Meta = map[string]string{wire.MetaWANFederationKey: "1"}
	expect(services, "server.dc2.consul[*.server.dc2.consul] []", "a.server.dc1.consul[a.server.dc1.consul] [{10.0.0.1 8300}]",
		"b.server.dc1.consul[b.server.dc1.consul] [{10.0.0.2 8300}]", "server.dc1.consul[] [{10.0.0.1 8300} {10.0.0.2 8300}]")

	snap.Service.Meta, snap.Mesh = nil, &api.MeshConfigEntry{Peering: &api.PeeringMeshConfig{PeerThroughMeshGateways: true}}
	snap.Mesher.Imports = []*Target{{}, offering("db.external.far")}
	snap.Mesher.PeerServers = []PeerServers{{"s.far", []Host{{"one", 1}}}, {"s.far", []Host{{"two", 2}}}}
	expect(services, "server.dc1.peering.td[server.dc1.peering.td] [{10.0.0.1 8503}]", "db.external.far[] []", "s.far[s.far] [{one 1}]")
}
