package mesh

import (
	"slices"
	"testing"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// TestImplicitImports gives a transparent proxy the services of peers, without those that have a listener or whose peer is unknown.
func TestImplicitImports(t *testing.T) {
	of := func(service, peer string) wire.PeeredServiceName {
		return wire.PeeredServiceName{ServiceName: wire.ServiceName{Name: service}, Peer: peer}
	}
	theirs := &proxy.Instances{Nodes: wire.CheckServiceNodes{{Node: &wire.Node{}, Service: &wire.NodeService{PeerName: "p", TaggedAddresses: map[string]wire.ServiceAddress{
		wire.TaggedAddressVirtualIP: {Address: "240.0.0.1"}, "virtual": {Address: "10.96.0.1"},
	}}}}}
	ours := &proxy.Instances{}
	res := resultsOf(map[dependency]any{
		imports{}: &wire.IndexedPeeredServiceList{Services: []wire.PeeredServiceName{of("bound", "p"), of("db", "p"), of("db", "unknown")}},
		peersOf{}: &[]*proxy.Peer{{Name: "p"}}, importedInstancesOf{"db", "p"}: theirs, gatewaysOf{"dc1"}: ours,
	})
	found := res.implicitImports(sidecarWith(
		wire.Upstream{DestinationName: "bound", DestinationPeer: "p", LocalBindPort: 1}, wire.Upstream{DestinationName: "db", LocalBindPort: 2},
		wire.Upstream{DestinationName: "*", MeshGateway: wire.MeshGatewayConfig{Mode: "local"}},
	))
	if len(found) != 1 || found[0].ID != "db?peer=p" || found[0].Targets[""].Gateways != ours {
		t.Fatalf("the upstreams are %+v", found)
	}
	snap := &proxy.Snapshot{Service: &wire.NodeService{Proxy: wire.ConnectProxyConfig{Mode: "transparent"}}, Upstreams: found}
	if got := snap.Interception().Addresses[found[0]]; !slices.Equal(got, []string{"240.0.0.1"}) {
		t.Errorf("the addresses are %q", got)
	}
}

func TestImportsAreNotReexported(t *testing.T) {
	some := &proxy.Instances{Nodes: wire.CheckServiceNodes{{Service: &wire.NodeService{}}}}
	res := resultsOf(map[dependency]any{
		chainOf{service: "db", in: "dc1"}: chainWith(&wire.DiscoveryTarget{ID: "ours", Service: "db"}, &wire.DiscoveryTarget{ID: "theirs", Service: "db", Peer: "p"}),
		peersOf{}:                         &[]*proxy.Peer{{Name: "p"}}, importedInstancesOf{"db", "p"}: some, instancesOf{service: "db", datacenter: "dc1"}: some,
	})
	snap := sidecarWith()
	snap.Mesher = &proxy.MeshGateway{}
	res.export(snap, "db", nil)
	if all := snap.Upstreams[0].Targets; all["ours"].Instances != some || all["theirs"].Peer != nil || len(all["theirs"].Instances.Nodes) > 0 {
		t.Errorf("the targets are %+v and %+v", all["ours"], all["theirs"])
	}
}

// TestLatestGateways makes a federating gateway choose between a datacenter's direct response and its federation state.
func TestLatestGateways(t *testing.T) {
	at := func(index uint64) *proxy.Instances {
		return &proxy.Instances{Nodes: wire.CheckServiceNodes{{Node: &wire.Node{}, Service: &wire.NodeService{RaftIndex: wire.RaftIndex{ModifyIndex: index}}}}}
	}
	res := resultsOf(map[dependency]any{
		federatedGateways{}: &map[string]*proxy.Instances{"dc1": at(1), "dc2": at(2), "dc3": at(7), "dc4": at(4)},
		datacenters{}:       &[]string{"dc1", "dc2", "dc3"}, gatewaysOf{"dc2"}: at(6), gatewaysOf{"dc3"}: at(3),
	})
	var got []uint64
	for _, other := range res.otherDatacenters(&proxy.Snapshot{Datacenter: "dc1", Service: &wire.NodeService{Meta: map[string]string{wire.MetaWANFederationKey: "1"}}}) {
		got = append(got, lastChange(other.Gateways))
	}
	if want := []uint64{6, 7, 4}; !slices.Equal(got, want) {
		t.Errorf("the gateways have the indexes %v, want %v", got, want)
	}
}
