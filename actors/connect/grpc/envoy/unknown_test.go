package envoy

import (
	"slices"
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// withStandby returns a sidecar whose upstream db fails over from a target to a healthy standby.
func withStandby(primary *proxy.Target) *proxy.Snapshot {
	const id, standby = "db.default.default.dc1", "standby"
	u := upstreamTo("db", 9191)
	u.Chain.Targets[standby] = &wire.DiscoveryTarget{ID: standby, Service: standby, Datacenter: "dc1", Name: standby}
	u.Chain.Nodes[u.Chain.StartNode].Resolver.Failover = &wire.DiscoveryFailover{Targets: []string{standby}}
	u.Targets[id], u.Targets[standby] = primary, u.Targets[id]
	return sidecarOf(u)
}

func TestUnknownTarget(t *testing.T) {
	snap := withStandby(&proxy.Target{LastResort: true})
	snap.Pending = []*proxy.Upstream{{ID: "cache", Settings: &wire.Upstream{LocalBindPort: 9192}}}
	built, err := new(Builder).Build(snap)
	if err != nil {
		t.Fatal(err)
	}
	unknown, standby := failoverName(0, dbCluster), failoverName(1, dbCluster)
	if got := textOf(t, built.Of[Cluster][dbCluster]); !strings.Contains(got, standby+`","`+unknown) {
		t.Errorf("the standby does not come first: %s", got)
	}
	if !built.Of[Endpoint][unknown].Placeholder || built.Of[Endpoint][standby].Placeholder {
		t.Error("only the unknown target's endpoints must be a placeholder")
	}
	if !slices.Equal(built.Pending, []string{"cache:127.0.0.1:9192"}) {
		t.Errorf("pending listeners: %q", built.Pending)
	}
}

func TestNoSpilloverToFailoverTarget(t *testing.T) {
	// Each letter is an instance in that zone, and is healthy if it is a capital.
	for zones, want := range map[string]string{"Aa": "1000000", "aaBbb": "1000000", "AaB": "140", "AaaaBbbb": "200"} {
		target := &proxy.Target{Instances: instancesOf(), Near: wire.Locality{Region: "r", Zone: "a"}}
		for i, zone := range zones {
			n := instanceOf("db", "dc1", "10.0.0.2", i+1, map[bool]string{true: "passing", false: "critical"}[zone < 'a'])
			n.Service.Locality = &wire.Locality{Region: "r", Zone: strings.ToLower(string(zone))}
			target.Instances.Nodes = append(target.Instances.Nodes, n)
		}
		if got := outgoing(t, withStandby(target), Endpoint)[failoverName(0, dbCluster)]; !strings.Contains(got, `"overprovisioningFactor":`+want+"}") {
			t.Errorf("%s: the factor is not %s: %s", zones, want, got)
		}
	}
}

func TestFailedMeshGatewayIsAvoided(t *testing.T) {
	got := outgoing(t, withStandby(&proxy.Target{
		Instances: instancesOf(instanceOf("db", "dc2", "10.2.0.1", 1, "passing")),
		Gateways:  instancesOf(instanceOf("gateway", "dc1", "10.0.0.5", 1, "passing"), instanceOf("gateway", "dc1", "10.0.0.6", 1, "critical")),
	}), Endpoint)[failoverName(0, dbCluster)]
	if strings.Count(got, `"HEALTHY"`) != 1 {
		t.Errorf("want one healthy gateway: %s", got)
	}
}

func TestOnlyItsOwnServiceUsesAPortsClusterName(t *testing.T) {
	u := withStandby(&proxy.Target{}).Upstreams[0]
	u.Port, u.Chain.CustomizationHash = &proxy.NamedPort{Name: "sql"}, "port~sql"
	if own, other := startCluster(u), clusterOf(u)("standby"); own != "port~sql~"+dbCluster || other == "port~sql~standby" {
		t.Errorf("the clusters are %s and %s", own, other)
	}
}

func TestQueryKeepsOnlyEndpointsOfUnansweredDatacenters(t *testing.T) {
	endpointsOf := func(found *proxy.Instances, unanswered ...string) *Resource {
		settings := &wire.Upstream{DestinationName: "q", DestinationType: preparedQuery, LocalBindPort: 9191}
		snap := sidecarOf(&proxy.Upstream{ID: "prepared_query:q", Settings: settings, Targets: map[string]*proxy.Target{"": {Instances: found}}, Unanswered: unanswered})
		built, err := new(Builder).Build(snap)
		if err != nil {
			t.Fatal(err)
		}
		return built.Of[Endpoint][queryName(snap, snap.Upstreams[0])]
	}
	brought := endpointsOf(instancesOf(instanceOf("db", "dc2", "10.2.0.1", 1, "passing"))).Version
	if !endpointsOf(nil).Spares(brought) || !endpointsOf(nil, "dc2").Spares(brought) || !endpointsOf(nil, "dc3").Spares("of-an-earlier-release") {
		t.Error("Envoy loses instances that may still work")
	}
	if endpointsOf(nil, "dc3").Spares(brought) {
		t.Error("Envoy keeps the instances of a datacenter that has answered without any")
	}
}
