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
