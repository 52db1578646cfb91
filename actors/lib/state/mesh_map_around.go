package state

import (
	"cmp"
	"maps"
	"slices"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// mapAround maps a service, its upstreams, and the other ends of its intentions. It includes all callers of the service, and of any of
// the others that is unhealthy or has no proxy. Each round loads the services that the previous round's map shows to be needed.
func (q *Queries) mapAround(datacenter, name string) *mapper {
	near, loaded := append(q.intentionSources(name), name), map[string]bool{}
	for _, e := range q.IntentionEntriesWith(name) {
		near = append(near, e.GetName())
	}
	isMissing := func(service string) bool { return !loaded[identity.Fold(service)] }
	for needed := near; ; {
		for _, service := range needed {
			loaded[identity.Fold(service)] = true
		}
		m := q.mapOf(datacenter, q.instancesWithProxies(loaded), q.IntentionEntriesWith(slices.Collect(maps.Keys(loaded))...))
		needed = nil
		for _, c := range m.service(name).Calls {
			needed = append(needed, c.To)
		}
		for _, service := range slices.DeleteFunc(slices.Concat(near, needed), isMissing) {
			if s := m.service(service); service == name || service != wire.WildcardName && (s.Critical > 0 || s.Instances == 0 || !s.Proxied) {
				needed = append(needed, q.possibleCallers(service)...)
			}
		}
		for key, s := range m.services {
			if s.Kind != wire.ServiceKindTypical { // mapOf adds all gateways, but not their instances
				needed = append(needed, s.Name)
			}
			if s.Calls = slices.DeleteFunc(s.Calls, func(c *wire.MeshCall) bool { return isMissing(c.To) }); isMissing(s.Name) {
				delete(m.services, key)
			}
		}
		if !slices.ContainsFunc(needed, isMissing) {
			return m
		}
	}
}

// instancesWithProxies returns the instances and proxies of services, in the order of their table.
func (q *Queries) instancesWithProxies(services map[string]bool) (all []*wire.CheckServiceNode) {
	for name := range services {
		all = slices.AppendSeq(all, scan[wire.CheckServiceNode](q.tx, tableInstances, byID+prefixOf, name, ""))
		for row := range scan[nodeService](q.tx, tableServices, byConnect, name) {
			all = append(all, q.instance(row))
		}
	}
	compare := func(a, b string) int { return cmp.Compare(identity.Fold(a), identity.Fold(b)) }
	slices.SortFunc(all, func(a, b *wire.CheckServiceNode) int {
		return cmp.Or(compare(a.Service.Service, b.Service.Service), compare(a.Node.Node, b.Node.Node), compare(a.Service.ID, b.Service.ID))
	})
	return slices.Compact(all)
}

// possibleCallers returns the services whose chains lead to a service, and all whose proxies, service-defaults or intentions name these.
func (q *Queries) possibleCallers(service string) (names []string) {
	for via := range q.proposed("", "", nil).chainsThrough(service) {
		names = append(append(names, via), q.intentionSources(via)...)
		for row := range scan[nodeService](q.tx, tableServices, byMention, via) {
			names = append(names, connectName(row.Service)...)
		}
		for row := range scan[configEntry](q.tx, tableConfigEntries, byMention, via) {
			if row.GetKind() == api.ServiceDefaults {
				names = append(names, row.GetName())
			}
		}
	}
	return names
}

// intentionSources returns the sources of a destination's intentions. It includes their IDs, which name no service.
func (q *Queries) intentionSources(destination string) []string {
	return cmp.Or(first[configEntry](q.tx, tableConfigEntries, byID, wire.IntentionKind, destination), &configEntry{}).mentions()
}
