package proxy

import (
	"testing"

	"github.com/actor-consul/consul/messages/wire"
)

func TestWithLastKnown(t *testing.T) {
	old, gateways, empty := &Instances{}, &Instances{}, &Instances{}
	with := func(target Target, filter string) *Snapshot {
		to := &wire.DiscoveryTarget{}
		to.Subset.Filter = filter
		chain := &Chain{DiscoveryChain: &wire.DiscoveryChain{Targets: map[string]*wire.DiscoveryTarget{"t": to}}}
		return &Snapshot{Upstreams: []*Upstream{{ID: "db", Chain: chain, Targets: map[string]*Target{"t": &target}}}}
	}
	for name, tt := range map[string]struct {
		last, next, want Target
		filter           string
	}{
		"unknown":          {last: Target{Instances: old}, next: Target{LastResort: true}, want: Target{Instances: old, LastResort: true}},
		"empty":            {last: Target{Instances: old}, next: Target{Instances: empty}, want: Target{Instances: empty}},
		"unknown gateways": {last: Target{Instances: old, Gateways: gateways}, next: Target{Gateways: empty}, want: Target{Instances: old, Gateways: gateways}},
		"new gateways":     {last: Target{Instances: old}, next: Target{Gateways: empty}, want: Target{Instances: old, Gateways: empty}},
		"new filter":       {last: Target{Instances: old}, filter: "v2"},
		"deleted peer":     {last: Target{Instances: old, Peer: &Peer{}}},
	} {
		if got := *with(tt.next, tt.filter).WithLastKnown(with(tt.last, "")).Upstreams[0].Targets["t"]; got != tt.want {
			t.Errorf("%s: %+v, want %+v", name, got, tt.want)
		}
	}
	for pending, want := range map[string]int{"db": 1, "other": 0} {
		next := &Snapshot{Pending: []*Upstream{{ID: pending}}}
		if got := len(next.WithLastKnown(with(Target{}, "")).Upstreams); got != want {
			t.Errorf("%d upstreams while %s is pending, want %d", got, pending, want)
		}
	}
}

func TestQueryKeepsOnlyInstancesOfUnansweredDatacenters(t *testing.T) {
	for _, tt := range []struct {
		node       wire.Node
		unanswered []string
		want       int
	}{
		{wire.Node{Datacenter: "dc2"}, nil, 1},
		{wire.Node{Datacenter: "dc2"}, []string{"dc2", "dc3"}, 1},
		{wire.Node{Datacenter: "dc2"}, []string{"dc3"}, 0},
		{wire.Node{Datacenter: "dc2", PeerName: "east"}, []string{"dc2"}, 0},
	} {
		last := &Snapshot{Upstreams: []*Upstream{{ID: "q", Targets: map[string]*Target{"": {Instances: &Instances{Nodes: wire.CheckServiceNodes{{Node: &tt.node}}}}}}}}
		next := &Snapshot{Upstreams: []*Upstream{{ID: "q", Targets: map[string]*Target{"": {}}, Unanswered: tt.unanswered}}}
		if got := len(next.WithLastKnown(last).Upstreams[0].Targets[""].Instances.Nodes); got != tt.want {
			t.Errorf("%+v: %d instances", tt, got)
		}
	}
}
