package state

import (
	"github.com/hashicorp/go-memdb"

	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// ServiceUsage returns the numbers of nodes, services and instances in the catalog.
func (q *Queries) ServiceUsage(ws memdb.WatchSet) (uint64, wire.ServiceUsage) {
	usage := wire.ServiceUsage{ConnectServiceInstances: map[string]int{
		"connect-native":                           0,
		"inference-gateway":                        0, // not supported, but Consul's newer servers list it
		string(wire.ServiceKindConnectProxy):       0,
		string(wire.ServiceKindMeshGateway):        0,
		string(wire.ServiceKindTerminatingGateway): 0,
		string(wire.ServiceKindIngressGateway):     0,
		string(wire.ServiceKindAPIGateway):         0,
	}}
	names := map[string]bool{}
	idx := q.EachService(ws, nil, func(_ string, s *wire.NodeService) {
		names[identity.Fold(s.Service)] = true
		usage.ServiceInstances++
		if s.Connect.Native {
			usage.ConnectServiceInstances["connect-native"]++
		}
		if s.Kind != wire.ServiceKindTypical {
			usage.ConnectServiceInstances[string(s.Kind)]++
		} else if s.Service != wire.ConsulServiceName {
			usage.BillableServiceInstances++
		}
	})
	usage.Services = len(names)
	nodesIdx, nodes := q.Nodes(ws, nil)
	usage.Nodes = len(nodes)
	return max(idx, nodesIdx), usage
}

// CheckCount returns the number of checks with a status.
func (q *Queries) CheckCount(status string) int {
	n := 0
	for range scan[wire.HealthCheck](q.tx, tableChecks, byStatus, status) {
		n++
	}
	return n
}

// ConfigEntryCount returns the number of config entries of a kind.
func (q *Queries) ConfigEntryCount(kind string) int {
	n := 0
	for range scan[configEntry](q.tx, tableConfigEntries, byKind, kind) {
		n++
	}
	return n
}

// KVCount returns the number of keys.
func (q *Queries) KVCount() int { return q.tx.Len(tableKVs) }

// CatalogIndex returns the index of the last change of nodes, services or checks.
func (q *Queries) CatalogIndex() uint64 { return q.maxIndex(tableNodes, tableServices, tableChecks) }
