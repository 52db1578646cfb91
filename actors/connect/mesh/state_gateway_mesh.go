package mesh

import (
	"maps"
	"slices"
	"strings"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// buildMeshGateway fills in a mesh gateway's part of the snapshot. domains lists the DNS domains.
func (res *watchResults) buildMeshGateway(snap *proxy.Snapshot, domains string) bool {
	names := need[wire.IndexedServiceList](res, services{})
	if names == nil {
		return false
	}
	domain, _, _ := strings.Cut(domains, " ")
	snap.Mesher = &proxy.MeshGateway{Domain: strings.TrimSuffix(domain, "."), Datacenters: res.otherDatacenters(snap)}
	for _, s := range names.Services {
		b := res.backend(s.Name, func(filter string) dependency {
			return instancesOf{service: s.Name, datacenter: snap.Datacenter, filter: filter}
		})
		if b.Instances != nil && len(b.Instances.Nodes) > 0 {
			snap.Mesher.Services = append(snap.Mesher.Services, &proxy.MeshService{Name: s.Name, Backend: b})
		}
	}
	if snap.Service.FederatesServers() || snap.PeersThroughGateways() {
		snap.Mesher.Servers = need[proxy.Instances](res, plainInstancesOf{service: wire.ConsulServiceName, datacenter: snap.Datacenter})
	}
	res.addPeering(snap)
	return true
}

// otherDatacenters returns the other datacenters that have mesh gateways. Each is queried directly, and its federation state stands in
// until it responds. If servers federate through this gateway, that query itself depends on the result, so the newer list wins.
func (res *watchResults) otherDatacenters(snap *proxy.Snapshot) (all []*proxy.MeshDatacenter) {
	found := map[string]*proxy.Instances{}
	if reported := need[map[string]*proxy.Instances](res, federatedGateways{}); reported != nil {
		maps.Copy(found, *reported)
	}
	if names := need[[]string](res, datacenters{}); names != nil {
		for _, name := range *names {
			if name == snap.Datacenter {
				continue
			}
			direct := need[proxy.Instances](res, gatewaysOf{name})
			if direct != nil && !snap.Service.FederatesServers() {
				delete(found, name)
			}
			if direct != nil && len(direct.Nodes) > 0 && (found[name] == nil || lastChange(direct) >= lastChange(found[name])) {
				found[name] = direct
			}
		}
	}
	delete(found, snap.Datacenter)
	for _, name := range slices.Sorted(maps.Keys(found)) {
		all = append(all, &proxy.MeshDatacenter{Name: name, Gateways: found[name]})
	}
	return all
}

// lastChange returns the highest modify index among some instances. It is an index in their own datacenter.
func lastChange(found *proxy.Instances) (index uint64) {
	for _, n := range found.Nodes {
		index = max(index, n.Node.ModifyIndex, n.Service.ModifyIndex)
		for _, c := range n.Checks {
			index = max(index, c.ModifyIndex)
		}
	}
	return index
}
