package state

import (
	"github.com/hashicorp/go-memdb"

	"github.com/actor-consul/consul/messages/wire"
)

// usageCount is a row of the usage table. A count of zero has no row.
type usageCount struct {
	Group, Name string
	Count       int
}

// The groups of the usage table.
const (
	usageNames    = "names"    // the services with an instance
	usageBillable = "billable" // the typical instances, except those of the servers
	usageMesh     = "mesh"     // the instances in the mesh, named as in wire.ServiceUsage
)

func (tx *Tx) addUsage(group, name string, more int) {
	row := &usageCount{group, name, more + tx.usage(group, name)}
	if row.Count == 0 {
		remove(tx.tx, tableUsage, row)
		return
	}
	insert(tx.tx, tableUsage, row)
}

func (q *Queries) usage(group, name string) int {
	if row := first[usageCount](q.tx, tableUsage, byID, group, name); row != nil {
		return row.Count
	}
	return 0
}

// countInstance adds an instance to the usage table if more is 1, and subtracts it if more is -1.
func (tx *Tx) countInstance(s *wire.NodeService, more int) {
	if s.Connect.Native {
		tx.addUsage(usageMesh, "connect-native", more)
	}
	if s.Kind != wire.ServiceKindTypical {
		tx.addUsage(usageMesh, string(s.Kind), more)
	} else if s.Service != wire.ConsulServiceName {
		tx.addUsage(usageBillable, "", more)
	}
}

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
	for row := range scan[usageCount](q.tx, tableUsage, byID+prefixOf, usageMesh, "") {
		usage.ConnectServiceInstances[row.Name] = row.Count
	}
	usage.Services, usage.BillableServiceInstances = q.usage(usageNames, ""), q.usage(usageBillable, "")
	usage.Nodes, usage.ServiceInstances = q.tx.Len(tableNodes), q.tx.Len(tableServices)
	return q.maxIndexWatch(ws, tableNodes, tableServices), usage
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
func (q *Queries) CatalogIndex() uint64 { return q.WatchCatalog(nil) }

// WatchCatalog is CatalogIndex, and watches for the next change.
func (q *Queries) WatchCatalog(ws memdb.WatchSet) uint64 {
	return q.maxIndexWatch(ws, tableChecks, tableServices, tableNodes)
}
