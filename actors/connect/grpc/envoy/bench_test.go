package envoy

import (
	"fmt"
	"testing"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// manyProxies is the number of proxies with the same upstreams in both benchmarks.
const manyProxies = 5000

// tenUpstreams returns upstreams with a hundred instances each.
func tenUpstreams() (all []*proxy.Upstream) {
	for i := range 10 {
		u := upstreamTo(fmt.Sprintf("service-%d", i), 9000+i)
		for _, t := range u.Targets {
			for n := range 99 {
				t.Instances.Nodes = append(t.Instances.Nodes, instanceOf(u.ID, "dc1", fmt.Sprintf("10.0.%d.%d", i, n), 21000, "passing"))
			}
		}
		all = append(all, u)
	}
	return all
}

// snapshotFor returns the snapshot of the ith proxy. Shared values are the same pointers.
func snapshotFor(i int, upstreams []*proxy.Upstream) *proxy.Snapshot {
	snap := sidecarOf()
	snap.Service.Port = 10000 + i
	for _, u := range upstreams {
		own := *u
		own.Settings = &wire.Upstream{DestinationName: u.Settings.DestinationName, LocalBindPort: u.Settings.LocalBindPort}
		snap.Upstreams = append(snap.Upstreams, &own)
	}
	return snap
}

// BenchmarkSameUpstreams builds the configuration of 5,000 proxies with the same ten upstreams.
func BenchmarkSameUpstreams(b *testing.B) {
	b.ReportAllocs()
	for b.Loop() {
		upstreams := tenUpstreams()
		for i := range manyProxies {
			if _, err := new(Builder).Build(snapshotFor(i, upstreams)); err != nil {
				b.Fatal(err)
			}
		}
	}
	b.ReportMetric(float64(b.Elapsed().Microseconds())/float64(b.N*manyProxies), "µs/proxy")
}

// BenchmarkChangedInstance changes one instance of one of those upstreams.
func BenchmarkChangedInstance(b *testing.B) {
	upstreams := tenUpstreams()
	makers, descriptions := make([]Builder, manyProxies), make([]*proxy.Snapshot, manyProxies)
	for i := range makers {
		descriptions[i] = snapshotFor(i, upstreams)
		if _, err := makers[i].Build(descriptions[i]); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportAllocs()
	for b.Loop() {
		next := map[string]*proxy.Target{}
		for id, t := range upstreams[0].Targets {
			next[id] = &proxy.Target{Instances: &proxy.Instances{Nodes: t.Instances.Nodes}}
		}
		for i := range makers {
			newer, changed := *descriptions[i], *descriptions[i].Upstreams[0]
			changed.Targets = next
			newer.Upstreams = append([]*proxy.Upstream{&changed}, newer.Upstreams[1:]...)
			if _, err := makers[i].Build(&newer); err != nil {
				b.Fatal(err)
			}
		}
	}
	b.ReportMetric(float64(b.Elapsed().Microseconds())/float64(b.N*manyProxies), "µs/proxy")
}

// BenchmarkTerminatingGateway changes an instance of one of a gateway's 1,000 linked services.
func BenchmarkTerminatingGateway(b *testing.B) {
	snap := gatewayOf(wire.ServiceKindTerminatingGateway, nil)
	for i := range 1000 {
		name := fmt.Sprintf("service-%d", i)
		snap.Inbound = append(snap.Inbound, outsider(name, &wire.GatewayService{}, "tcp", instanceOf(name, "dc1", "10.0.0.1", i, "passing")))
	}
	var builder Builder
	b.ReportAllocs()
	for b.Loop() {
		changed := *snap.Inbound[0]
		changed.Behind = &proxy.LinkedService{Link: changed.Behind.Link, Settings: changed.Behind.Settings, Backend: proxy.Backend{Instances: instancesOf(changed.Behind.Instances.Nodes...)}}
		snap.Inbound[0] = &changed
		if _, err := builder.Build(snap); err != nil {
			b.Fatal(err)
		}
	}
}
