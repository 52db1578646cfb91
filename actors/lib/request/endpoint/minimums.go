package endpoint

import (
	"cmp"
	"slices"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/rules/servicehealth"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// addMinimums summarizes a dump of all services with their min-instances, and lists the declared services that have no instance. It
// omits the minimum if ACLs hide one of the service's instances, which would look like a missing one.
func addMinimums(env *Env, reply *wire.IndexedNodesWithGateways) {
	index, entries := env.View.EntriesWithMinimum(env.Watch)
	if reply.Index = max(reply.Index, index); len(entries) == 0 {
		return
	}
	list, place := servicehealth.ListDump(reply, true), map[string]int{}
	for i := range list {
		place[identity.Fold(list[i].Name)] = i
	}
	hidden := func(n wire.CheckServiceNode) bool { return !canReadInstance(env.rights(), n) }
	for _, e := range entries {
		minimum, _ := servicehealth.Minimum(e.Meta, env.Datacenter) // the status reports an invalid value
		if minimum == 0 {
			continue
		}
		if !env.allows(acl.ServiceRead(e.Name)) {
			env.noteFiltered(&reply.QueryMeta, 1)
			continue
		}
		if _, instances := env.View.CheckServiceNodes(nil, e.Name); slices.ContainsFunc(instances, hidden) {
			continue
		}
		i, listed := place[identity.Fold(e.Name)]
		if !listed {
			i, list = len(list), append(list, wire.ListedHealth{Name: e.Name, Datacenter: env.Datacenter})
		}
		list[i].Listed, list[i].MinInstances = true, minimum
	}
	slices.SortFunc(list, func(a, b wire.ListedHealth) int { return cmp.Compare(a.Name, b.Name) })
	reply.Summaries = list
}
