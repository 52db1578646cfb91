package envoy

import (
	"fmt"
	"sort"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	"google.golang.org/protobuf/proto"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// maxWeight is the highest endpoint weight that Envoy accepts.
const maxWeight = 128

// endpoints adds a cluster's EDS resource. With onlyPassing, a warning counts as unhealthy.
func (c *draft) endpoints(cluster string, t *proxy.Target, onlyPassing bool) {
	type inputs struct {
		datacenter  string
		onlyPassing bool
		health      corev3.HealthStatus
		near        wire.Locality
		gateways    *proxy.Instances
		generation  string
	}
	switch {
	case t == nil || t.Instances == nil: // without a response, Envoy would keep waiting
		c.add(Endpoint, cluster, assignment(cluster, &endpointv3.LocalityLbEndpoints{}))
		c.markPlaceholder(Endpoint, cluster)
	case t.Gateways == nil:
		c.warn(cluster, unreachable(t.Instances, c.Datacenter))
		c.addShared(&t.Instances.Derived, Endpoint, cluster, inputs{datacenter: c.Datacenter, onlyPassing: onlyPassing, near: t.Near}, func() proto.Message {
			if t.Prioritized() {
				return withoutSpillover(byPriority(cluster, t, c.Datacenter, onlyPassing))
			}
			return withoutSpillover(assignment(cluster, instances(t.Instances, c.Datacenter, onlyPassing, corev3.HealthStatus_UNKNOWN)))
		})
	default:
		health := corev3.HealthStatus_UNKNOWN // the gateways' own health counts
		if !t.Instances.AnyHealthy(onlyPassing) {
			health = corev3.HealthStatus_UNHEALTHY
		} else if !t.Gateways.AnyHealthy(false) { // their own health would leave none
			health = corev3.HealthStatus_HEALTHY
		}
		c.warn(cluster, unreachable(t.Gateways, c.Datacenter))
		generation := t.Generation(onlyPassing) // in the gateways' shared cache, its past values would accumulate
		c.addCached(Endpoint, cluster, inputs{datacenter: c.Datacenter, health: health, gateways: t.Gateways, generation: generation}, func() proto.Message {
			gateways := instances(t.Gateways, c.Datacenter, false, health)
			if generation != "" { // Envoy drains the connection pools of hosts whose locality changes
				gateways.Locality = &corev3.Locality{SubZone: generation}
			}
			return withoutSpillover(assignment(cluster, gateways))
		})
	}
}

// maxOverprovisioning makes one healthy instance in 10,000 take all of its priority's traffic.
const maxOverprovisioning = 1_000_000

// withoutSpillover makes a failover target keep all traffic while it has a healthy instance. Envoy passes on the share that the
// target's priorities lack the capacity for, so the overprovisioning factor is raised until they have enough. With healthy instances
// at several priorities, the lowest such factor preserves their proportions.
func withoutSpillover(a *endpointv3.ClusterLoadAssignment) *endpointv3.ClusterLoadAssignment {
	if !strings.HasPrefix(a.GetClusterName(), failoverPrefix) {
		return a
	}
	healthy := map[*endpointv3.LocalityLbEndpoints]int64{}
	for _, group := range a.GetEndpoints() {
		for _, e := range group.GetLbEndpoints() {
			if e.GetHealthStatus() == corev3.HealthStatus_HEALTHY {
				healthy[group]++
			}
		}
	}
	factor := maxOverprovisioning
	if len(healthy) > 1 {
		factor = max(proxy.Overprovisioning, sort.Search(maxOverprovisioning, func(factor int) bool {
			var capacity int64
			for group, n := range healthy {
				capacity += int64(factor) * n / int64(len(group.GetLbEndpoints()))
			}
			return capacity >= 100
		}))
	}
	a.Policy = &endpointv3.ClusterLoadAssignment_Policy{OverprovisioningFactor: number(factor)}
	return a
}

func assignment(cluster string, instances *endpointv3.LocalityLbEndpoints) *endpointv3.ClusterLoadAssignment {
	return &endpointv3.ClusterLoadAssignment{ClusterName: cluster, Endpoints: []*endpointv3.LocalityLbEndpoints{instances}}
}

// byPriority returns a target's endpoints, grouped by their distance from the proxy. Empty groups stay, because priorities must be contiguous.
func byPriority(cluster string, t *proxy.Target, datacenter string, onlyPassing bool) *endpointv3.ClusterLoadAssignment {
	groups := make([]*endpointv3.LocalityLbEndpoints, wire.Distances)
	for i := range groups {
		groups[i] = &endpointv3.LocalityLbEndpoints{Priority: uint32(i)}
	}
	for i := range t.Instances.Nodes {
		n := &t.Instances.Nodes[i]
		if address, _ := proxy.AddressOf(n, datacenter); proxy.IsIP(address) {
			group := groups[t.Priority(n)]
			group.LbEndpoints = append(group.LbEndpoints, endpoint(n, datacenter, onlyPassing))
		}
	}
	policy := &endpointv3.ClusterLoadAssignment_Policy{OverprovisioningFactor: number(proxy.Overprovisioning)}
	return &endpointv3.ClusterLoadAssignment{ClusterName: cluster, Endpoints: groups, Policy: policy}
}

// unreachable returns an error for an instance whose address is a host name. Envoy would NACK all of the cluster's endpoints
// because of it.
func unreachable(found *proxy.Instances, datacenter string) error {
	type key struct{ datacenter string }
	return proxy.Derive(&found.Derived, key{datacenter}, func() hostNamed {
		for i := range found.Nodes {
			n := &found.Nodes[i]
			if address, _ := proxy.AddressOf(n, datacenter); !proxy.IsIP(address) {
				return hostNamed{fmt.Errorf("the instance %q on the node %q is omitted: its address is the host name %q. Register it with an IP address", n.Service.ID, n.Node.Node, address)}
			}
		}
		return hostNamed{}
	}).error
}

// hostNamed holds the error for an omitted instance, if there is one.
type hostNamed struct{ error }

// instances returns the endpoints as seen from a datacenter, omitting instances without an IP address. Unless health is UNKNOWN,
// it overrides their own.
func instances(found *proxy.Instances, datacenter string, onlyPassing bool, health corev3.HealthStatus) *endpointv3.LocalityLbEndpoints {
	all := &endpointv3.LocalityLbEndpoints{}
	for i := range found.Nodes {
		if address, _ := proxy.AddressOf(&found.Nodes[i], datacenter); !proxy.IsIP(address) {
			continue // see unreachable
		}
		one := endpoint(&found.Nodes[i], datacenter, onlyPassing)
		if health != corev3.HealthStatus_UNKNOWN {
			one.HealthStatus = health
		}
		all.LbEndpoints = append(all.LbEndpoints, one)
	}
	return all
}

func endpoint(n *wire.CheckServiceNode, datacenter string, onlyPassing bool) *endpointv3.LbEndpoint {
	address, port := proxy.AddressOf(n, datacenter)
	health, weight := healthOf(n, onlyPassing)
	return &endpointv3.LbEndpoint{
		HostIdentifier: &endpointv3.LbEndpoint_Endpoint{Endpoint: &endpointv3.Endpoint{Address: tcpAddress(address, port)}},
		HealthStatus:   health, LoadBalancingWeight: number(weight),
	}
}

// healthOf returns an instance's health status and load balancing weight.
func healthOf(n *wire.CheckServiceNode, onlyPassing bool) (corev3.HealthStatus, int) {
	healthy, weight := proxy.HealthOf(n, onlyPassing)
	if !healthy {
		return corev3.HealthStatus_UNHEALTHY, min(weight, maxWeight)
	}
	return corev3.HealthStatus_HEALTHY, min(weight, maxWeight)
}
