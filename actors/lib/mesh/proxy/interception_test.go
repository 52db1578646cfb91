package proxy

import (
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/wire"
)

// claimant returns an implicit upstream whose instance has an address as a tagged address or, with the tag "direct", is dialed directly.
func claimant(name, tag, address string, index uint64) *Upstream {
	s := &wire.NodeService{Address: address, TaggedAddresses: map[string]wire.ServiceAddress{tag: {Address: address}}}
	s.ModifyIndex, s.Proxy.TransparentProxy.DialedDirectly = index, tag == "direct"
	found := &Instances{Nodes: wire.CheckServiceNodes{{Node: &wire.Node{}, Service: s}}}
	u := &Upstream{ID: name, Implicit: true, Settings: &wire.Upstream{DestinationName: name}, Targets: map[string]*Target{"": {Instances: found}}}
	if tag == "destination" {
		u.Destination = &Destination{ModifyIndex: index, DestinationConfig: &api.DestinationConfig{Addresses: []string{address}, Port: 80}}
		return u
	}
	u.Addressed, u.Chain = found, &Chain{DiscoveryChain: &wire.DiscoveryChain{ServiceName: name, Targets: map[string]*wire.DiscoveryTarget{"": {Service: name}}}}
	return u
}

func TestStoredClaimsDoNotTakeAddresses(t *testing.T) {
	db, imported := claimant("db", "virtual", "10.96.0.1", 5), claimant("db", "consul-virtual", "240.0.0.2", 9)
	db.Chain.AutoVirtualIPs, db.Chain.ManualVirtualIPs = []string{"240.0.0.1"}, []string{"10.97.0.1"}
	imported.Chain, imported.Settings.DestinationPeer = nil, "peer"
	for _, tag := range []string{"virtual", "direct", "destination"} {
		for address, index := range map[string]uint64{
			"240.0.0.1": 1, "::ffff:240.0.0.1": 1, "FD63:6f6e:7375:6c00::f000:1": 1, "10.97.0.1": 1, "240.0.0.2": 1, "240.0.0.99": 1, "10.96.0.1": 6,
			"10.96.0.2": 6, "250.0.0.1": 6,
		} {
			batch := claimant("batch", tag, address, index)
			snap := &Snapshot{
				Service: &wire.NodeService{Proxy: wire.ConnectProxyConfig{Mode: "transparent"}}, Roots: &wire.IndexedCARoots{},
				Upstreams: []*Upstream{batch, db, imported},
			}
			in, free := snap.Interception(), address == "10.96.0.2" || address == "250.0.0.1"
			if granted := len(in.Addresses[batch])+len(in.Direct) > 0; granted != free || (in.Problems == nil) != free {
				t.Errorf("%s as %s: granted: %v, problems: %v", address, tag, granted, in.Problems)
			}
			if got := slices.Concat(in.Addresses[db], in.Addresses[imported]); !slices.Equal(got, []string{"240.0.0.1", "10.97.0.1", "10.96.0.1", "240.0.0.2"}) {
				t.Errorf("%s as %s: the owners have %q", address, tag, got)
			}
		}
	}
}

func TestRoutesDoNotChangeDirectIdentities(t *testing.T) {
	for _, to := range []*wire.DiscoveryTarget{{Service: "DB"}, {Service: "db", Datacenter: "dc2"}, {Service: "other", Peer: "peer"}} {
		db, batch := claimant("db", "direct", "10.1.0.2", 5), claimant("batch", "direct", "10.1.0.2", 6)
		db.Addressed.Nodes[0].Service.Service, batch.Addressed.Nodes[0].Service.Service = "db", strings.ToLower(to.Service)
		batch.Chain.Targets[""] = to
		snap := &Snapshot{
			Service: &wire.NodeService{Proxy: wire.ConnectProxyConfig{Mode: "transparent"}}, Roots: &wire.IndexedCARoots{},
			Upstreams: []*Upstream{batch, db},
		}
		if got := snap.Interception().Direct[0]; got.Service != "db" || got.Datacenter != "" {
			t.Errorf("with a route to %+v, the address belongs to %+v", to, got)
		}
	}
}

func TestStoredDestinationWithLineBreak(t *testing.T) {
	snap := &Snapshot{Node: &wire.Node{}, Service: &wire.NodeService{}, Upstreams: []*Upstream{claimant("a", "destination", "a\nb", 1), claimant("b", "destination", "b", 2)}}
	snap.Service.Proxy.Mode = string(api.ProxyModeTransparent)
	if in := snap.Interception(); len(in.Addresses) != 1 || len(in.Addresses[snap.Upstreams[1]]) != 1 || len(in.Problems) != 1 {
		t.Errorf("the addresses are %v, and the problems are %v", in.Addresses, in.Problems)
	}
}
