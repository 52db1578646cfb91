package state

import (
	"maps"
	"slices"

	"github.com/hashicorp/consul/api"
	"github.com/hashicorp/go-memdb"

	"github.com/actor-consul/consul/actors/lib/mesh/configentry"
	"github.com/actor-consul/consul/actors/lib/mesh/discoverychain"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// The exported-services config entry lists the services that this cluster shares with its peers.

// exports returns the list in the config entry.
func (q *Queries) exports(ws memdb.WatchSet) []api.ExportedService {
	_, entry := q.ConfigEntry(ws, api.ExportedServices, "default")
	if export, ok := wire.PlainEntry(entry).(*api.ExportedServicesConfigEntry); ok {
		return configentry.Exports(export)
	}
	return nil
}

// exportedNames returns the names that are exported to a peer, sorted. A wildcard stands for all services that have instances or
// config entries of configentry.RoutingKinds.
func (q *Queries) exportedNames(ws memdb.WatchSet, peer string) []string {
	names := map[string]bool{}
	for _, s := range q.exports(ws) {
		if slices.ContainsFunc(s.Consumers, func(c api.ServiceConsumer) bool { return c.Peer == peer }) {
			names[s.Name] = true
		}
	}
	if names[wire.WildcardName] {
		q.maxIndexWatch(ws, tableServices, tableConfigEntries)
		for row := range q.servicesOfKind(wire.ServiceKindTypical) {
			names[row.Service.Service] = true
		}
		for _, kind := range configentry.RoutingKinds {
			for row := range scan[configEntry](q.tx, tableConfigEntries, byKind, kind) {
				names[row.GetName()] = true
			}
		}
	}
	delete(names, wire.WildcardName)
	delete(names, wire.ConsulServiceName)
	return slices.Sorted(maps.Keys(names))
}

// ExportedTo returns the services exported to a cluster peer that have instances or routing config entries, sorted by name.
func (q *Queries) ExportedTo(ws memdb.WatchSet, peer string) (uint64, []wire.ServiceName) {
	var names []wire.ServiceName
	for _, name := range q.exportedNames(ws, peer) {
		if q.isPlainService(ws, name) || q.isInMesh(ws, name) {
			names = append(names, wire.ServiceName{Name: name})
		}
	}
	return max(q.maxIndex(tableServices, tableConfigEntries), 1), names
}

// IsExported reports whether the exported-services entry lets a peer see a service.
func (q *Queries) IsExported(service, peer string) bool {
	return configentry.IsExported(q.exports(nil), service, peer)
}

// isPlainService reports whether a service has an instance that is neither a proxy nor a gateway.
func (q *Queries) isPlainService(ws memdb.WatchSet, name string) bool {
	ch, rows := scanWatch[nodeService](q.tx, tableServices, byService, name)
	watch(ws, ch)
	for row := range rows {
		if row.Service.Kind == wire.ServiceKindTypical {
			return true
		}
	}
	return false
}

// isInMesh reports whether proxies can connect to a service: by its routing, its proxies, or a terminating gateway.
func (q *Queries) isInMesh(ws memdb.WatchSet, name string) bool {
	for _, kind := range configentry.RoutingKinds {
		if _, entry := q.ConfigEntry(ws, kind, name); entry != nil {
			return true
		}
	}
	ch, proxy := firstWatch[nodeService](q.tx, tableServices, byConnect, name)
	if watch(ws, ch); proxy != nil {
		return true
	}
	_, gateways := q.ConfigEntries(ws, api.TerminatingGateway)
	return slices.ContainsFunc(gateways, func(gateway wire.ConfigEntry) bool {
		leads, _ := q.leadsTo(ws, wire.PlainEntry(gateway), name)
		return leads
	})
}

// Exports returns the services that are exported to a peer, whether they exist or not.
func (v *View) Exports(ws memdb.WatchSet, peer, datacenter string) (uint64, []wire.ExportedService) {
	var all []wire.ExportedService
	for _, name := range v.exportedNames(ws, peer) {
		s := wire.ExportedService{Name: name}
		if v.isInMesh(ws, name) {
			s.Protocol, s.Targets = v.exportedChain(ws, name, datacenter)
		}
		all = append(all, s)
	}
	return max(v.maxIndex(tableServices, tableConfigEntries), 1), all
}

// exportedChain returns the protocol of a chain, and the other services to which it leads. It returns nothing for a chain that is
// invalid, or that would let a peer reach the servers.
func (v *View) exportedChain(ws memdb.WatchSet, name, datacenter string) (protocol string, targets []string) {
	c, _, _, err := v.DiscoveryChain(ws, discoverychain.Request{Service: name, Datacenter: datacenter})
	if err != nil {
		return "", nil
	}
	for _, t := range c.Targets {
		if t.Service == wire.ConsulServiceName {
			return "", nil
		}
		if t.Service != name && t.Peer == "" {
			targets = append(targets, t.Service)
		}
	}
	slices.Sort(targets)
	return c.Protocol, slices.Compact(targets)
}

// PeersOf returns the peers that may connect to a service: it is exported to them, or a service whose chain leads to it.
func (q *Queries) PeersOf(ws memdb.WatchSet, service, datacenter string) (index uint64, peers []string) {
	index = q.maxIndex(tableConfigEntries)
	exports := q.exports(ws)
	if len(exports) == 0 || service == wire.ConsulServiceName {
		return index, nil
	}
	q.maxIndexWatch(ws, tableConfigEntries)
	sources := q.leadingTo(service, datacenter)
	for _, s := range exports {
		if s.Name == wire.WildcardName || identity.Equal(s.Name, service) || sources[identity.KeyOf(s.Name)] {
			for _, c := range s.Consumers {
				peers = append(peers, c.Peer)
			}
		}
	}
	return index, peers
}
