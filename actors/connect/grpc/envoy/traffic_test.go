package envoy

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/telemetry"
	"github.com/actor-consul/consul/messages/wire"
)

func TestEveryOutboundClusterHasACallee(t *testing.T) {
	failover, there := upstreamTo("db", 1), "v2.db.default.default.dc2"
	failover.Chain.Targets[there] = &wire.DiscoveryTarget{ID: there, Service: "db", ServiceSubset: "v2", Datacenter: "dc2", Name: "v2.db.default.dc2.internal.td"}
	failover.Chain.Nodes[failover.Chain.StartNode].Resolver.Failover = &wire.DiscoveryFailover{Targets: []string{there}}
	failover.Targets[there] = &proxy.Target{}
	custom := upstreamTo("cache", 2)
	custom.Settings.Config = map[string]any{"envoy_cluster_json": `{"@type": "type.googleapis.com/envoy.config.cluster.v3.Cluster", "name": "mine"}`}
	snap := transparentOf(failover, custom, destinationTo("bank", "http", 80, "bank.test"), &proxy.Upstream{
		ID: "query", Settings: &wire.Upstream{DestinationType: preparedQuery, DestinationName: "nearest", LocalBindPort: 3},
		Targets: map[string]*proxy.Target{"": {Instances: instancesOf(instanceOf("geo", "dc3", "10.0.0.3", 1, "passing"))}},
	}, &proxy.Upstream{
		ID: "tax", Settings: &wire.Upstream{DestinationName: "tax", DestinationPeer: "partner", LocalBindPort: 4},
		Targets: map[string]*proxy.Target{"": {Peer: &proxy.Peer{Name: "partner", TrustDomain: "other"}}},
	})
	callees, found := CalleesOf(snap), map[telemetry.Service]bool{}
	for name := range outgoing(t, snap, Cluster) {
		if callee := callees[statName(name)]; callee != nil {
			found[callee.Service] = true
		} else if name != originalDestination {
			t.Errorf("cluster %s has no callee", name)
		}
	}
	want := map[telemetry.Service]bool{
		{Name: "db"}: true, {Name: "db", Datacenter: "dc2"}: true, {Name: "cache"}: true, {Name: "bank"}: true, {Name: "geo", Datacenter: "dc3"}: true, {Name: "tax", Peer: "partner"}: true,
	}
	if !maps.Equal(found, want) {
		t.Errorf("the callees are %v, want %v", found, want)
	}
	if members := callees["db.default.dc1.internal.td"].Members; len(members) != 2 || callees[members[1]].Subset != "v2" {
		t.Errorf("the failover targets are %v", members)
	}
}

func TestInboundReportsNeedTheBootstrapCluster(t *testing.T) {
	for kind, snap := range map[string]*proxy.Snapshot{"TcpGrpcAccessLogConfig": sidecarOf(), "HttpGrpcAccessLogConfig": httpSidecar()} {
		snap.Service.Proxy.AccessLogs.Enabled = true
		for _, cluster := range []string{"", "reports"} {
			built, err := (&Builder{ReportsCluster: cluster}).Build(snap)
			if err != nil {
				t.Fatal(err)
			}
			listener := string(slices.Collect(maps.Values(built.Of[Listener]))[0].Body.GetValue())
			if strings.Contains(listener, kind) != (cluster != "") || !strings.Contains(listener, "Consul Listener Filter Log") {
				t.Errorf("with the cluster %q, the public listener is %q", cluster, listener)
			}
		}
	}
}
