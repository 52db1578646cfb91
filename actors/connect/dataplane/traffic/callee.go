package traffic

import (
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/telemetry"
	"github.com/actor-consul/consul/messages/wire"
)

// Callee names a destination in traffic figures. It has no name if the destination is unknown.
type Callee struct {
	telemetry.Service
	Subset string
}

// ServiceIn names a service as the proxy's own datacenter sees it.
func ServiceIn(snap *proxy.Snapshot, name, datacenter, peer string) telemetry.Service {
	if peer != "" || datacenter == snap.Datacenter {
		datacenter = ""
	}
	return telemetry.Service{Name: name, Datacenter: datacenter, Peer: peer}
}

// upstreamCallee returns the callee for traffic that fails before it has a target. A prepared query's name is not a service.
func upstreamCallee(snap *proxy.Snapshot, u *wire.Upstream) Callee {
	if u.DestinationType == "prepared_query" {
		return Callee{}
	}
	return Callee{Service: ServiceIn(snap, u.DestinationName, u.Datacenter, u.DestinationPeer)}
}

// targetCallee returns the service that a target leads to. A prepared query without results keeps its last one.
func targetCallee(snap *proxy.Snapshot, u *proxy.Upstream, id string, target *Target, last Callee) Callee {
	switch nodes := nodesOf(u.Targets[id].Instances); {
	case u.Chain != nil:
		to := u.Chain.Targets[id]
		return Callee{ServiceIn(snap, to.Service, to.Datacenter, target.Peer), to.ServiceSubset}
	case target.Peer != "", u.Destination != nil:
		return Callee{Service: ServiceIn(snap, target.Service, "", target.Peer)}
	case len(nodes) > 0:
		return Callee{Service: ServiceIn(snap, serviceOf(nodes[0].Service), nodes[0].Node.Datacenter, nodes[0].Service.PeerName)}
	}
	return last
}
