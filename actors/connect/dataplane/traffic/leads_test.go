package traffic

import (
	"testing"

	"github.com/actor-consul/consul/messages/wire"
)

func TestLeadsToIgnoresTargetIDs(t *testing.T) {
	leading := func(to *wire.DiscoveryTarget) *Upstream {
		return &Upstream{chain: newChain(&wire.DiscoveryChain{
			StartNode: "start", Nodes: map[string]*wire.DiscoveryNode{"start": {Resolver: &wire.DiscoveryResolver{Target: to.ID}}},
			Targets: map[string]*wire.DiscoveryTarget{to.ID: to},
		})}
	}
	before := leading(&wire.DiscoveryTarget{ID: "db?port=sql", Service: "db"}).NameOf("db?port=sql")
	for _, to := range []*wire.DiscoveryTarget{
		{ID: "same", Service: "db"}, {ID: "service", Service: "cache"}, {ID: "subset", Service: "db", ServiceSubset: "v1"},
		{ID: "datacenter", Service: "db", Datacenter: "dc2"}, {ID: "peer", Service: "db", Peer: "east"},
	} {
		if got := leading(to).LeadsTo(before); got != (to.ID == "same") {
			t.Errorf("%s: LeadsTo = %t", to.ID, got)
		}
	}
}
