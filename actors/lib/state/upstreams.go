package state

import (
	"slices"

	"github.com/hashicorp/consul/api"
	"github.com/hashicorp/go-memdb"

	"github.com/actor-consul/consul/messages/wire"
)

// MeshServices returns the names of the services to which a proxy could connect, sorted: those with instances, and
// those that exist only as config entries and have a virtual address.
func (q *Queries) MeshServices(ws memdb.WatchSet) (uint64, []string) {
	idx := q.maxIndexWatch(ws, tableServices, tableVirtualIPs)
	var names []string
	for row := range q.servicesOfKind(wire.ServiceKindTypical) {
		names = append(names, row.Service.Service)
	}
	for row := range scan[wire.ServiceVirtualIP](q.tx, tableVirtualIPs, byID+prefixOf) {
		if row.Service.Peer == "" {
			names = append(names, row.Service.ServiceName.Name)
		}
	}
	names = slices.DeleteFunc(names, func(name string) bool { return name == wire.ConsulServiceName })
	slices.Sort(names)
	return idx, slices.Compact(names)
}

// MeshServicesAmong returns the MeshServices that have one of these names, in any spelling.
func (q *Queries) MeshServicesAmong(candidates []string) (names []string) {
	for _, name := range slices.Compact(slices.Sorted(slices.Values(candidates))) {
		for row := range scan[nodeService](q.tx, tableServices, byService, name) {
			if row.Service.Kind == wire.ServiceKindTypical {
				names = append(names, row.Service.Service)
			}
		}
		if row := q.virtualIP(local(name)); row != nil {
			names = append(names, row.Service.ServiceName.Name)
		}
	}
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool { return name == wire.ConsulServiceName })
}

// TransparentServices returns the services that are Connect-native or have a transparent proxy. Names may repeat. A transparent
// terminating gateway may stand in front of any service, so it makes the result all MeshServices.
func (q *Queries) TransparentServices() (names []string) {
	for row := range scan[nodeService](q.tx, tableServices, byMention, wire.WildcardName) {
		names = append(names, connectName(row.Service)...)
		if row.Service.Kind == wire.ServiceKindTerminatingGateway {
			_, all := q.MeshServices(nil)
			return all
		}
	}
	return names
}

// MeshDestinations returns the names of the services whose service-defaults define a destination.
func (q *Queries) MeshDestinations(ws memdb.WatchSet) (uint64, []string) {
	idx, entries := q.ConfigEntries(ws, api.ServiceDefaults)
	var names []string
	for _, e := range entries {
		if defaults, ok := wire.PlainEntry(e).(*api.ServiceConfigEntry); ok && defaults.Destination != nil {
			names = append(names, defaults.Name)
		}
	}
	return idx, names
}
