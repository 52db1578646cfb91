package state

import (
	"cmp"
	"iter"
	"slices"
	"strings"

	"github.com/hashicorp/go-memdb"

	"github.com/actor-consul/consul/actors/lib/state/tables"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// The instances table answers queries about health. A row is an instance of a service,
// joined with its node and the checks of both. Rows are joined when something in them is
// written, not for each query. During a write, markStale records the rows to update, and
// refreshInstances updates them at its end.

// staleInstance identifies an instance whose row is out of date. An empty service stands
// for all instances on the node.
type staleInstance struct{ node, service string }

// markStale records that a row of the instances table is out of date.
func (tx *Tx) markStale(node, service string) {
	if tx.restoring {
		return // Restorer.Commit joins all instances
	}
	if stale := (staleInstance{identity.Fold(node), identity.Fold(service)}); len(tx.stale) == 0 || tx.stale[len(tx.stale)-1] != stale {
		tx.stale = append(tx.stale, stale)
	}
}

// deleteInstance deletes the row of an instance from the instances table.
func (tx *Tx) deleteInstance(row *nodeService) {
	if joined := first[wire.CheckServiceNode](tx.tx, tableInstances, byID, row.Service.Service, row.Node, row.Service.ID); joined != nil {
		remove(tx.tx, tableInstances, joined)
		if tx.keepsHealth() {
			tx.instanceChanged(joined, nil)
		}
	}
}

// refreshInstances updates the stale rows of the instances table.
func (tx *Tx) refreshInstances() {
	slices.SortFunc(tx.stale, func(a, b staleInstance) int {
		return cmp.Or(strings.Compare(a.node, b.node), strings.Compare(a.service, b.service))
	})
	var whole *staleInstance // the last node whose instances were all updated
	for i, stale := range slices.Compact(tx.stale) {
		switch {
		case stale.service == "":
			whole = &tx.stale[i]
			for _, row := range scanAll[nodeService](tx.tx, tableServices, byNode, stale.node) {
				tx.refreshInstance(row)
			}
		case whole != nil && whole.node == stale.node: // updated with all instances on its node
		default:
			if row := first[nodeService](tx.tx, tableServices, byID, stale.node, stale.service); row != nil {
				tx.refreshInstance(row)
			}
		}
	}
}

func (tx *Tx) refreshInstance(row *nodeService) {
	joined := &wire.CheckServiceNode{Node: tx.node(row.Node), Service: row.Service}
	for _, service := range []string{"", row.Service.ID} { // the node's own checks come first
		joined.Checks = slices.AppendSeq(joined.Checks, scan[wire.HealthCheck](tx.tx, tableChecks, byNodeService, row.Node, service))
	}
	if tx.keepsHealth() {
		tx.instanceChanged(tx.instance(row), joined)
	}
	insert(tx.tx, tableInstances, joined)
}

// CheckServiceNodes returns the instances of a service, sorted by node and ID, each with
// its node and the checks of both. It includes unhealthy instances.
func (q *Queries) CheckServiceNodes(ws memdb.WatchSet, name string) (uint64, wire.CheckServiceNodes) {
	return q.CheckServiceTagNodes(ws, name, nil)
}

// CheckServiceTagNodes is CheckServiceNodes for the instances that have all tags. It
// watches a single channel.
func (q *Queries) CheckServiceTagNodes(ws memdb.WatchSet, name string, tags []string) (uint64, wire.CheckServiceNodes) {
	all, found := scanWatch[wire.CheckServiceNode](q.tx, tableInstances, byID+prefixOf, name, "")
	exists := false
	var nodes wire.CheckServiceNodes
	for n := range found {
		exists = true
		if hasTags(n.Service.Tags, tags) {
			nodes = append(nodes, *n)
		}
	}
	idx, ch := q.serviceIndex(name, exists)
	if ch == (tables.Watch{}) {
		ch = all
	}
	watch(ws, ch) // the index row of a service changes with everything in the result
	return idx, nodes
}

// CheckConnectServiceNodes returns the instances through which a service is reachable in
// the mesh, with health. Those of terminating gateways come last.
func (q *Queries) CheckConnectServiceNodes(ws memdb.WatchSet, name string) (uint64, wire.CheckServiceNodes) {
	ch, all := scanWatch[nodeService](q.tx, tableServices, byConnect, name)
	watch(ws, ch)
	instances, _ := scanWatch[wire.CheckServiceNode](q.tx, tableInstances, byID+prefixOf)
	idx := q.maxIndex(connectPrefix + name)
	var nodes wire.CheckServiceNodes
	for row := range all {
		i, ch := q.serviceIndex(row.Service.Service, true)
		idx = max(idx, i)
		if ch != (tables.Watch{}) {
			watchOr(ws, ch, instances)
		}
		nodes = append(nodes, *q.instance(row))
	}
	if len(nodes) == 0 {
		idx, _ = q.serviceIndex(name, false)
	}
	i, gateways := q.ServiceGateways(ws, name, wire.ServiceKindTerminatingGateway)
	return max(idx, i), append(nodes, gateways...)
}

// instance returns the row of an existing instance in the instances table.
func (q *Queries) instance(row *nodeService) *wire.CheckServiceNode {
	return first[wire.CheckServiceNode](q.tx, tableInstances, byID, row.Service.Service, row.Node, row.Service.ID)
}

// ServiceDump returns all instances of all services with health, sorted by node and ID.
// If kind is not nil, it returns only those of that kind.
func (q *Queries) ServiceDump(ws memdb.WatchSet, kind *wire.ServiceKind) (uint64, wire.CheckServiceNodes) {
	idx := q.WatchCatalog(ws)
	all := scan[nodeService](q.tx, tableServices, byID+prefixOf)
	if kind != nil {
		all = q.servicesOfKind(*kind)
	}
	var nodes wire.CheckServiceNodes
	for row := range all {
		nodes = append(nodes, *q.instance(row))
	}
	return idx, nodes
}

// UnsortedDump returns all instances, grouped by service. Unlike ServiceDump, it needs no lookup for each.
func (q *Queries) UnsortedDump() wire.CheckServiceNodes {
	nodes := make(wire.CheckServiceNodes, 0, q.tx.Len(tableInstances))
	for n := range q.EachInstance() {
		nodes = append(nodes, *n)
	}
	return nodes
}

// servicesOfKind yields the services of a kind, sorted by node and ID. Nearly all are typical, so
// these are not in the index of kinds.
func (q *Queries) servicesOfKind(kind wire.ServiceKind) iter.Seq[*nodeService] {
	if kind != wire.ServiceKindTypical {
		return scan[nodeService](q.tx, tableServices, byKind, string(kind))
	}
	return func(yield func(*nodeService) bool) {
		for row := range scan[nodeService](q.tx, tableServices, byID+prefixOf) {
			if row.Service.Kind == kind && !yield(row) {
				return
			}
		}
	}
}

// NodeInfo returns a node with its services and checks, in a list of one, or an empty
// list.
func (q *Queries) NodeInfo(ws memdb.WatchSet, name string) (uint64, wire.NodeDump) {
	ch, node := firstWatch[wire.Node](q.tx, tableNodes, byID, name)
	watch(ws, ch)
	idx := max(q.nodeIndex(node), q.nodeChecksIndex(name))
	if node == nil {
		return idx, nil
	}
	return idx, q.nodeInfos(ws, []*wire.Node{node})
}

// NodeDump returns all nodes with their services and checks.
func (q *Queries) NodeDump(ws memdb.WatchSet) (uint64, wire.NodeDump) {
	ch, all := scanWatch[wire.Node](q.tx, tableNodes, byID+prefixOf)
	watch(ws, ch)
	return q.maxIndex(tableChecks, tableServices, tableNodes), q.nodeInfos(ws, slices.Collect(all))
}

func (q *Queries) nodeInfos(ws memdb.WatchSet, nodes []*wire.Node) wire.NodeDump {
	allServices, _ := scanWatch[nodeService](q.tx, tableServices, byID+prefixOf)
	allChecks, _ := scanWatch[wire.HealthCheck](q.tx, tableChecks, byID+prefixOf)
	var dump wire.NodeDump
	for _, n := range nodes {
		info := &wire.NodeInfo{
			ID:              n.ID,
			Node:            n.Node,
			PeerName:        n.PeerName,
			Address:         n.Address,
			TaggedAddresses: n.TaggedAddresses,
			Meta:            n.Meta,
		}
		servicesCh, services := scanWatch[nodeService](q.tx, tableServices, byNode, n.Node)
		watchOr(ws, servicesCh, allServices)
		for row := range services {
			info.Services = append(info.Services, row.Service)
		}
		checksCh, checks := scanWatch[wire.HealthCheck](q.tx, tableChecks, byNode, n.Node)
		watchOr(ws, checksCh, allChecks)
		info.Checks = slices.Collect(checks)
		dump = append(dump, info)
	}
	return dump
}
