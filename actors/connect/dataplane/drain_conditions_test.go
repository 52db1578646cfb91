package dataplane

import (
	"net/netip"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/connect/dataplane/traffic"
	"github.com/actor-consul/consul/actors/lib/mesh/extension"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

func TestAddsChecks(t *testing.T) {
	authz := func(failOpen bool) *proxy.Checks {
		return &proxy.Checks{Authz: []*proxy.Authz{{AuthzConfig: &extension.AuthzConfig{GrpcService: &extension.AuthzGRPC{}}, FailOpen: failOpen}}}
	}
	byStrictness := func() []*proxy.Checks { return []*proxy.Checks{{}, authz(true), authz(false)} }
	for i, passed := range byStrictness() {
		for j, next := range byStrictness() {
			if got := addsChecks(passed, next); got != (j > i) {
				t.Errorf("from strictness %d to %d: %t", i, j, got)
			}
		}
	}
}

// TestRedirectedConnectionsDrain checks that a transparent proxy keeps a connection only while its address is served in the same way.
func TestRedirectedConnectionsDrain(t *testing.T) {
	plan := func(way string) *activePlan {
		snap := *apiPlan().Snapshot
		snap.Service = &wire.NodeService{Proxy: wire.ConnectProxyConfig{Mode: string(api.ProxyModeTransparent)}}
		snap.Upstreams, snap.Mesh = nil, &api.MeshConfigEntry{TransparentProxy: api.TransparentProxyMeshConfig{MeshDestinationsOnly: way == "rejected"}}
		if way == "tcp" || way == "http" {
			d := &proxy.Destination{DestinationConfig: &api.DestinationConfig{}}
			d.Addresses, d.Port, d.Protocol = []string{"192.0.2.1"}, 80, way
			snap.Upstreams = []*proxy.Upstream{{ID: "db", Settings: &wire.Upstream{DestinationName: "db"}, Destination: d, Targets: map[string]*proxy.Target{"": {}}}}
		}
		return &activePlan{Plan: traffic.New(&snap, nil)}
	}
	dialed, ways := dialedAddress{address: netip.MustParseAddrPort("192.0.2.1:80")}, []string{"rejected", "passthrough", "tcp", "http"}
	for _, before := range ways[1:] {
		for _, after := range ways {
			want := before == after || before == "passthrough" && after == "http" // its Host header is unknown
			if got := dialed.servedAs(dialed.redirect(plan(before)))(plan(after)); got != want {
				t.Errorf("from %s to %s: kept %t, want %t", before, after, got, want)
			}
		}
	}
}
