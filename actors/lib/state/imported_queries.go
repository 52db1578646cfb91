package state

import (
	"cmp"
	"iter"
	"slices"

	"github.com/hashicorp/go-memdb"

	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// Imported is the catalog imported from a peer. Its methods behave like the Queries methods of the same names.
type Imported struct {
	q    *Queries
	peer string
}

// Imported returns the catalog of a peer. Without a name, its dumps have all peers, sorted by peer.
func (q *Queries) Imported(peer string) Imported { return Imported{q, peer} }

// onNode yields the services or the checks of a node.
func (i Imported) onNode(peer, node, what string) iter.Seq[*importedRow] {
	return scan[importedRow](i.q.tx, tableImported, byID+prefixOf, peer, node, what, "")
}

// join returns an instance with its node and the checks of both.
func (i Imported) join(row *importedRow) wire.CheckServiceNode {
	n := wire.CheckServiceNode{Node: i.q.imported(row.Peer, row.Node.Node, importedNode, "").Node, Service: row.Service}
	for c := range i.onNode(row.Peer, row.Node.Node, importedCheck) {
		if c.Check.ServiceID == "" || identity.Equal(c.Check.ServiceID, row.Service.ID) {
			n.Checks = append(n.Checks, c.Check)
		}
	}
	return n
}

// instances returns the instances that have a name in an index, and all tags.
func (i Imported) instances(ws memdb.WatchSet, by, name string, tags []string) (index uint64, nodes wire.CheckServiceNodes) {
	ch, rows := scanWatch[importedRow](i.q.tx, tableImported, by, i.peer, name)
	watch(ws, ch)
	var services []string
	for row := range rows {
		if key := importedIndex(i.peer, row.Service.Service); !slices.Contains(services, key) {
			services = append(services, key)
		}
		if hasTags(row.Service.Tags, tags) {
			nodes = append(nodes, i.join(row))
		}
	}
	if index = i.q.maxIndexWatch(ws, services...); len(services) == 0 || by == byConnect {
		index = max(index, i.q.maxIndex(importedExtinction))
	}
	return index, nodes
}

// CheckServiceTagNodes returns the instances of a service that have all tags, with health.
func (i Imported) CheckServiceTagNodes(ws memdb.WatchSet, name string, tags []string) (uint64, wire.CheckServiceNodes) {
	return i.instances(ws, byService, name, tags)
}

// CheckConnectServiceNodes returns the mesh gateways through which a service is reachable, as its proxies.
func (i Imported) CheckConnectServiceNodes(ws memdb.WatchSet, name string) (uint64, wire.CheckServiceNodes) {
	return i.instances(ws, byConnect, name, nil)
}

// ServiceNodes is CheckServiceTagNodes without health.
func (i Imported) ServiceNodes(ws memdb.WatchSet, name string, tags []string) (uint64, wire.ServiceNodes) {
	return withoutHealth(i.CheckServiceTagNodes(ws, name, tags))
}

// ConnectServiceNodes is CheckConnectServiceNodes without health.
func (i Imported) ConnectServiceNodes(ws memdb.WatchSet, name string) (uint64, wire.ServiceNodes) {
	return withoutHealth(i.CheckConnectServiceNodes(ws, name))
}

func withoutHealth(index uint64, instances wire.CheckServiceNodes) (uint64, wire.ServiceNodes) {
	var all wire.ServiceNodes
	for _, n := range instances {
		all = append(all, serviceNode(n.Node, n.Service))
	}
	return index, all
}

// ServiceChecks returns the checks of a service on the nodes whose metadata matches all filters.
func (i Imported) ServiceChecks(ws memdb.WatchSet, name string, filters map[string]string) (uint64, wire.HealthChecks) {
	index, instances := i.CheckServiceTagNodes(ws, name, nil)
	var checks wire.HealthChecks
	for _, n := range instances {
		if wire.SatisfiesMeta(n.Node.Meta, filters) {
			checks = append(checks, n.Checks...)
		}
	}
	return index, checks
}

// rows yields all rows of the peer, or of one of its nodes.
func (i Imported) rows(ws memdb.WatchSet, node ...string) (uint64, iter.Seq[*importedRow]) {
	var prefix []string
	if i.peer != "" {
		prefix = slices.Concat([]string{i.peer}, node, []string{""})
	}
	ch, rows := scanWatch[importedRow](i.q.tx, tableImported, byID+prefixOf, prefix...)
	watch(ws, ch)
	return i.q.maxIndex(tableImported), rows
}

// ServiceDump returns all instances with health. If kind is not nil, it returns only those of that kind.
func (i Imported) ServiceDump(ws memdb.WatchSet, kind *wire.ServiceKind) (uint64, wire.CheckServiceNodes) {
	index, rows := i.rows(ws)
	var nodes wire.CheckServiceNodes
	for row := range rows {
		if row.Service != nil && (kind == nil || row.Service.Kind == *kind) {
			nodes = append(nodes, i.join(row))
		}
	}
	return index, nodes
}

// NodeDump returns all nodes with their services and checks.
func (i Imported) NodeDump(ws memdb.WatchSet) (uint64, wire.NodeDump) { return i.dump(i.rows(ws)) }

// NodeInfo returns a node with its services and checks, in a list of one, or an empty list.
func (i Imported) NodeInfo(ws memdb.WatchSet, name string) (uint64, wire.NodeDump) {
	return i.dump(i.rows(ws, name))
}

func (i Imported) dump(index uint64, rows iter.Seq[*importedRow]) (uint64, wire.NodeDump) {
	var dump wire.NodeDump
	for row := range rows {
		if !row.isNode() {
			continue
		}
		n := row.Node
		info := &wire.NodeInfo{ID: n.ID, Node: n.Node, PeerName: n.PeerName, Address: n.Address, TaggedAddresses: n.TaggedAddresses, Meta: n.Meta}
		for s := range i.onNode(row.Peer, n.Node, importedService) {
			info.Services = append(info.Services, s.Service)
		}
		for c := range i.onNode(row.Peer, n.Node, importedCheck) {
			info.Checks = append(info.Checks, c.Check)
		}
		dump = append(dump, info)
	}
	return index, dump
}

// NodeServices returns a node with its services by ID, or nil.
func (i Imported) NodeServices(ws memdb.WatchSet, name string) (uint64, *wire.NodeServices) {
	index, rows := i.rows(ws, name)
	found := &wire.NodeServices{Services: map[string]*wire.NodeService{}}
	for row := range rows {
		if row.isNode() {
			found.Node = row.Node
		} else if row.Service != nil {
			found.Services[row.Service.ID] = row.Service
		}
	}
	if found.Node == nil {
		return index, nil
	}
	return index, found
}

// ServiceNames returns the names of the services, sorted.
func (i Imported) ServiceNames() (names []string) {
	for row := range scan[importedRow](i.q.tx, tableImported, byService+prefixOf, i.peer, "") {
		names = append(names, row.Service.Service)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// ImportedMeshServices returns the services of all peers that have a virtual address, sorted by peer and name.
func (q *Queries) ImportedMeshServices(ws memdb.WatchSet) (index uint64, all []wire.PeeredServiceName) {
	index, peerings := q.Peerings(ws)
	for _, p := range peerings {
		ch, rows := scanWatch[wire.ServiceVirtualIP](q.tx, tableVirtualIPs, byID+prefixOf, p.Name, "")
		watch(ws, ch)
		for row := range rows {
			if !p.Ended() {
				all = append(all, row.Service)
			}
		}
	}
	return max(index, q.maxIndex(tableVirtualIPs)), all
}

// ImportedServices returns the services that have instances imported from a peer, sorted by peer and name. A mesh service's proxies
// count as that service.
func (q *Queries) ImportedServices(ws memdb.WatchSet) (index uint64, all []wire.PeeredServiceName) {
	index, peerings := q.Peerings(ws)
	for _, p := range peerings {
		if p.Ended() {
			continue
		}
		var names []string
		imported, rows := q.Imported(p.Name).rows(ws)
		for row := range rows {
			if s := row.Service; s != nil {
				names = append(names, cmp.Or(s.Proxy.DestinationServiceName, s.Service))
			}
		}
		slices.Sort(names)
		for _, name := range slices.Compact(names) {
			all = append(all, wire.PeeredServiceName{Peer: p.Name, ServiceName: wire.ServiceName{Name: name}})
		}
		index = max(index, imported)
	}
	return index, all
}
