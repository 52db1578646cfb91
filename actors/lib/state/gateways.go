package state

import (
	"cmp"
	"slices"

	"github.com/hashicorp/consul/api"
	"github.com/hashicorp/go-memdb"

	"github.com/actor-consul/consul/actors/lib/mesh/discoverychain"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// A gateway's services are computed from the config entries on each query, because both are few.

// GatewayServices returns the services behind a gateway, sorted by name and port. A
// wildcard in its config entry stands for all registered services that the entry does not
// name.
func (q *Queries) GatewayServices(ws memdb.WatchSet, gateway string) (uint64, []*wire.GatewayService) {
	idx := q.maxIndex(tableConfigEntries)
	var found []*wire.GatewayService
	for _, kind := range []wire.ServiceKind{wire.ServiceKindIngressGateway, wire.ServiceKindTerminatingGateway} {
		_, entry := q.ConfigEntry(ws, string(kind), gateway)
		services, i := q.expandGateway(ws, entry)
		found, idx = append(found, services...), max(idx, i)
	}
	sortGatewayServices(found)
	return idx, found
}

func sortGatewayServices(list []*wire.GatewayService) {
	slices.SortFunc(list, func(a, b *wire.GatewayService) int {
		return cmp.Or(cmp.Compare(a.Gateway.Name, b.Gateway.Name), cmp.Compare(a.Service.Name, b.Service.Name), cmp.Compare(a.Port, b.Port))
	})
}

// AllGatewayServices returns the services behind all gateways, sorted by the names of the gateways.
func (q *Queries) AllGatewayServices(ws memdb.WatchSet) (uint64, []*wire.GatewayService) {
	idx := uint64(0)
	var found []*wire.GatewayService
	for _, kind := range []wire.ServiceKind{wire.ServiceKindIngressGateway, wire.ServiceKindTerminatingGateway} {
		_, entries := q.ConfigEntries(ws, string(kind))
		for _, entry := range entries {
			services, i := q.expandGateway(ws, entry)
			found, idx = append(found, services...), max(idx, i, entry.GetModifyIndex())
		}
	}
	sortGatewayServices(found)
	return idx, found
}

// CheckIngressServiceNodes returns the instances of the ingress gateways in front of a
// service, with health.
func (q *Queries) CheckIngressServiceNodes(ws memdb.WatchSet, name string) (uint64, wire.CheckServiceNodes) {
	return q.ServiceGateways(ws, name, wire.ServiceKindIngressGateway)
}

// ServiceGateways returns the instances of the gateways of a kind through which a service is reachable, with health. The
// index is 0 if there never was such a gateway.
func (q *Queries) ServiceGateways(ws memdb.WatchSet, name string, kind wire.ServiceKind) (uint64, wire.CheckServiceNodes) {
	ch, entries := scanWatch[configEntry](q.tx, tableConfigEntries, byKind, string(kind))
	watch(ws, ch)
	idx := q.lastWrite(string(kind))
	var nodes wire.CheckServiceNodes
	for entry := range entries {
		idx = max(idx, entry.GetModifyIndex())
		leads, i := q.leadsTo(ws, entry.ConfigEntry, name)
		idx = max(idx, i)
		if !leads {
			continue
		}
		i, instances := q.CheckServiceNodes(ws, entry.GetName())
		idx = max(idx, i)
		for _, n := range instances {
			if n.Service.Kind == kind {
				nodes = append(nodes, n)
			}
		}
	}
	return idx, nodes
}

// leadsTo reports whether a gateway serves a service. The index covers every input except the gateway's own entry.
func (q *Queries) leadsTo(ws memdb.WatchSet, entry wire.ConfigEntry, name string) (leads bool, idx uint64) {
	var wildcards []*wire.GatewayService
	for _, s := range wire.GatewayServices(entry) {
		switch {
		case identity.Equal(s.Service.Name, name):
			return true, 0
		case s.Service.Name == wire.WildcardName:
			wildcards = append(wildcards, s)
		}
	}
	if len(wildcards) == 0 || name == wire.ConsulServiceName {
		return false, 0
	}
	for _, index := range []string{byService, byConnect} {
		ch, _ := scanWatch[nodeService](q.tx, tableServices, index, name)
		watch(ws, ch)
	}
	idx, _ = q.serviceIndex(name, q.ServiceExists(name))
	return slices.ContainsFunc(wildcards, func(w *wire.GatewayService) bool { return q.reachedBy(w, name) }), max(idx, q.watchDefaults(ws))
}

// watchDefaults watches the config entries with the protocols and the destinations of services.
func (q *Queries) watchDefaults(ws memdb.WatchSet) (idx uint64) {
	for _, kind := range []string{api.ServiceDefaults, api.ProxyDefaults} {
		ch, _ := scanWatch[configEntry](q.tx, tableConfigEntries, byKind, kind)
		watch(ws, ch)
		idx = max(idx, q.lastWrite(kind))
	}
	return idx
}

// lastWrite returns the index of the last change of a config entry of a kind, or 0 if this server has not seen any.
func (q *Queries) lastWrite(kind string) uint64 {
	if row := first[lastChange](q.tx, tableLastChanges, byID, string(ConfigEntries), kind); row != nil {
		return row.Index
	}
	return 0
}

// lostGateway records that a terminating gateway's services may have lost mesh instances.
func (tx *Tx) lostGateway(e wire.ConfigEntry) {
	if e == nil || tx.restoring || e.GetKind() != api.TerminatingGateway {
		return
	}
	services, _ := tx.expandGateway(nil, e)
	for _, s := range services {
		tx.changed(LostInstances, s.Service.Name)
	}
}

// expandGateway returns the services in a gateway's config entry, with wildcards expanded. The index covers every input except
// the entry itself.
func (q *Queries) expandGateway(ws memdb.WatchSet, entry wire.ConfigEntry) ([]*wire.GatewayService, uint64) {
	var found []*wire.GatewayService
	var wildcards []*wire.GatewayService
	for _, s := range wire.GatewayServices(entry) {
		if s.Service.Name == wire.WildcardName {
			wildcards = append(wildcards, s)
			continue
		}
		if s.GatewayKind == wire.ServiceKindTerminatingGateway {
			s.ServiceKind = q.behindGateway(s.Service.Name)
		}
		found = append(found, s)
	}
	if len(wildcards) == 0 {
		return found, 0
	}
	type service struct {
		port int
		key  identity.Key
	}
	known := map[service]bool{}
	for _, s := range found {
		known[service{s.Port, identity.KeyOf(s.Service.Name)}] = true
	}
	all, idx := q.wildcardServices(ws)
	for _, wildcard := range wildcards {
		for _, name := range all {
			if known[service{wildcard.Port, identity.KeyOf(name)}] || !q.reachedBy(wildcard, name) {
				continue
			}
			one := *wildcard
			one.Service.Name, one.FromWildcard = name, true
			if one.GatewayKind == wire.ServiceKindTerminatingGateway {
				one.ServiceKind = q.behindGateway(name)
			}
			found = append(found, &one)
		}
	}
	return found, idx
}

// behindGateway returns what a terminating gateway connects to for a service: its instances, its destination, or nothing yet.
func (q *Queries) behindGateway(name string) wire.GatewayServiceKind {
	switch {
	case q.ServiceExists(name):
		return wire.GatewayServiceInstances
	case q.destination(name) != nil:
		return wire.GatewayServiceDestination
	default:
		return ""
	}
}

// destination returns the destination in a service's service-defaults, or nil.
func (q *Queries) destination(name string) *api.DestinationConfig {
	if defaults := discoverychain.Entries(q.findEntry).Defaults(name); defaults != nil {
		return defaults.Destination
	}
	return nil
}

// reachedBy reports whether a gateway's wildcard covers a service. For an ingress gateway, it covers mesh services with the
// listener's protocol; for a terminating gateway, services outside the mesh.
func (q *Queries) reachedBy(wildcard *wire.GatewayService, name string) bool {
	ingress := wildcard.GatewayKind == wire.ServiceKindIngressGateway
	if ingress && (first[nodeService](q.tx, tableServices, byConnect, name) == nil || discoverychain.Entries(q.findEntry).Protocol(name) != wildcard.Protocol) {
		return false
	}
	for row := range scan[nodeService](q.tx, tableServices, byService, name) {
		if row.Service.Kind == wire.ServiceKindTypical && (ingress || !row.Service.Connect.Native) {
			return true
		}
	}
	return !ingress && q.destination(name) != nil
}

// wildcardServices returns the names that a wildcard can expand to: all destinations, and all services except "consul", proxies
// and gateways.
func (q *Queries) wildcardServices(ws memdb.WatchSet) ([]string, uint64) {
	idx := max(q.maxIndexWatch(ws, tableServices), q.watchDefaults(ws))
	var names []string
	for row := range q.servicesOfKind(wire.ServiceKindTypical) {
		if row.Service.Service != wire.ConsulServiceName {
			names = append(names, row.Service.Service)
		}
	}
	for row := range scan[configEntry](q.tx, tableConfigEntries, byKind, api.ServiceDefaults) {
		if q.destination(row.GetName()) != nil {
			names = append(names, row.GetName())
		}
	}
	slices.SortFunc(names, func(a, b string) int {
		return cmp.Or(cmp.Compare(identity.Fold(a), identity.Fold(b)), cmp.Compare(a, b))
	})
	return slices.CompactFunc(names, identity.Equal), idx
}
