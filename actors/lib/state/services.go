package state

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"
	"github.com/hashicorp/go-memdb"

	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// minUUIDLookupLen is the minimum length of the beginning of an ID by which a node can be
// found.
const minUUIDLookupLen = 2

// EnsureService adds or changes a service on a node. The service is identified by its ID.
func (tx *Tx) EnsureService(node string, svc *wire.NodeService) error {
	if err := tx.checkName("service ID", svc.ID); err != nil {
		return err
	}
	if err := tx.checkName("service name", svc.Service); err != nil {
		return err
	}
	if err := wire.ValidateServiceMeta(svc.Kind, svc.Meta); err != nil && !tx.restoring {
		return fmt.Errorf("%w for node %s and serviceID %s: %w", wire.ErrServiceMeta, node, svc.ID, err)
	}
	if !tx.restoring && !tx.manyMeta {
		if err := wire.CheckMetaPairs(svc.Meta, 0); err != nil {
			return fmt.Errorf("%w for node %s and serviceID %s: %w", wire.ErrServiceMeta, node, svc.ID, err)
		}
	}
	owner := tx.node(node)
	if owner == nil {
		return ErrMissingNode
	}
	if !tx.restoring {
		addressed, err := tx.withVirtualIPs(svc)
		if err != nil {
			return fmt.Errorf("failed updating virtual IP: %w", err)
		}
		svc = addressed
	}
	row := &nodeService{Node: owner.Node, Service: storedService(svc)}
	existing := first[nodeService](tx.tx, tableServices, byID, node, svc.ID)
	if existing != nil && tx.sameService(existing.Service, row.Service) && (!tx.comparePorts || slices.Equal(existing.Service.Ports, svc.Ports)) {
		return nil
	}
	tx.putService(existing, row)
	return nil
}

// putService writes an instance that is new or has changed. existing is the instance that it
// replaces, or nil.
func (tx *Tx) putService(existing, row *nodeService) {
	svc := row.Service
	if existing != nil {
		svc.CreateIndex, svc.ModifyIndex = existing.Service.CreateIndex, tx.idx
	} else if !tx.restoring || svc.CreateIndex == 0 {
		svc.CreateIndex, svc.ModifyIndex = tx.idx, tx.idx
	}
	tx.writeService(existing, row)
}

// writeService is putService for an instance whose indexes are set.
func (tx *Tx) writeService(existing, row *nodeService) {
	node, svc := row.Node, row.Service
	if !tx.ServiceExists(svc.Service) {
		tx.addUsage(usageNames, "", 1)
	}
	if existing != nil {
		tx.countInstance(existing.Service, -1)
	}
	tx.countInstance(svc, 1)
	tx.shareService(svc)
	insert(tx.tx, tableServices, row)
	tx.countProxies(existing, row)
	tx.changedNames(existing, row)
	tx.changed(Instances, svc.Service)
	switch {
	case existing == nil:
	case !identity.Equal(existing.Service.Service, svc.Service):
		tx.instanceDeleted(existing)
	case !slices.Equal(connectName(existing.Service), connectName(svc)):
		tx.connectDeleted(existing)
	}
	tx.markStale(node, svc.ID)
	tx.raiseIndexesTo(svc.ModifyIndex, tableServices, nodePrefix+node, servicePrefix+svc.Service)
}

// storedService returns a copy of svc in the form in which the catalog stores it.
func storedService(svc *wire.NodeService) *wire.NodeService {
	stored := *svc
	stored.LocallyRegisteredAsSidecar = false
	stored.Connect = stored.Connect.WithoutTokens() // older log entries and snapshots may have one
	if stored.Weights == nil || wire.ValidateWeights(stored.Weights) != nil {
		stored.Weights = &wire.Weights{Passing: 1, Warning: 1}
	}
	return &stored
}

// DeleteService deletes a service and its checks from a node. It does nothing if there is
// no such service.
func (tx *Tx) DeleteService(node, id string) {
	row := first[nodeService](tx.tx, tableServices, byID, node, id)
	if row == nil {
		return
	}
	for _, check := range scanAll[wire.HealthCheck](tx.tx, tableChecks, byNodeService, node, id) {
		tx.DeleteCheck(node, check.CheckID)
	}
	remove(tx.tx, tableServices, row)
	tx.raiseIndexes(tableServices, nodePrefix+node)
	tx.countInstance(row.Service, -1)
	tx.countProxies(row, nil)
	tx.changedNames(row, nil)
	tx.instanceDeleted(row)
	if !tx.ServiceExists(row.Service.Service) && !tx.behindWildcard(row.Service) {
		tx.freeVirtualIP(local(row.Service.Service), "")
	}
}

// instanceDeleted updates the instances table and the indexes after an instance was
// deleted or has got another service name.
func (tx *Tx) instanceDeleted(row *nodeService) {
	service := row.Service.Service
	tx.changed(Instances, service)
	tx.deleteInstance(row)
	tx.connectDeleted(row)
	if first[nodeService](tx.tx, tableServices, byService, service) != nil {
		tx.raiseIndexes(servicePrefix + service)
		return
	}
	tx.addUsage(usageNames, "", -1)
	tx.deleteIndex(servicePrefix + service)
	tx.raiseIndexes(serviceExtinction)
}

// connectDeleted raises the indexes after an instance no longer leads to its destination in
// the mesh. Without that, a client that waits for the destination would not be woken.
func (tx *Tx) connectDeleted(row *nodeService) {
	if row.Service.Kind == wire.ServiceKindTerminatingGateway {
		if entry := first[configEntry](tx.tx, tableConfigEntries, byID, api.TerminatingGateway, row.Service.Service); entry != nil {
			tx.lostGateway(entry.ConfigEntry)
		}
	}
	for _, destination := range connectName(row.Service) {
		tx.changed(LostInstances, destination)
		if first[nodeService](tx.tx, tableServices, byConnect, destination) != nil {
			tx.raiseIndexes(connectPrefix + destination)
			continue
		}
		tx.deleteIndex(connectPrefix + destination)
		tx.raiseIndexes(serviceExtinction)
	}
}

// raiseIndexesOfServices raises the index of every service on a node.
func (tx *Tx) raiseIndexesOfServices(idx uint64, node string) {
	for row := range scan[nodeService](tx.tx, tableServices, byNode, node) {
		tx.raiseIndexesTo(idx, servicePrefix+row.Service.Service)
	}
}

// sameService reports whether two services are equal, apart from their indexes.
func sameService(a, b *wire.NodeService) bool {
	return a.ID == b.ID &&
		a.Kind == b.Kind &&
		a.Service == b.Service &&
		a.Address == b.Address &&
		a.Port == b.Port &&
		a.SocketPath == b.SocketPath &&
		a.EnableTagOverride == b.EnableTagOverride &&
		a.PeerName == b.PeerName &&
		*a.Weights == *b.Weights &&
		slices.Equal(a.Tags, b.Tags) &&
		maps.Equal(a.TaggedAddresses, b.TaggedAddresses) &&
		maps.Equal(a.Meta, b.Meta) &&
		sameLocality(a.Locality, b.Locality) &&
		(isZero(&a.Proxy) && isZero(&b.Proxy) || reflect.DeepEqual(a.Proxy, b.Proxy)) &&
		(a.Connect == b.Connect || reflect.DeepEqual(a.Connect, b.Connect))
}

// isZero reports whether no field of a struct is set. Unlike reflect.DeepEqual, it does not copy the struct to the heap.
func isZero[T any](v *T) bool { return reflect.ValueOf(v).Elem().IsZero() }

// ServiceExists reports whether a service has an instance.
func (q *Queries) ServiceExists(name string) bool {
	return first[nodeService](q.tx, tableServices, byService, name) != nil
}

// Services returns the names of all services on nodes whose metadata matches all filters,
// each with the tags of its instances on these nodes, sorted.
func (q *Queries) Services(ws memdb.WatchSet, filters map[string]string) (uint64, wire.Services) {
	if len(filters) > 0 {
		tags := tagSets{}
		idx := q.EachService(ws, filters, func(_ string, s *wire.NodeService) { tags.add(s) })
		return idx, tags.services()
	}
	ch, all := scanWatch[nodeService](q.tx, tableServices, byService+prefixOf) // in this order, consecutive rows share memory
	watch(ws, ch)
	tags := make(tagSets, q.usage(usageNames, ""))
	for row := range all {
		tags.add(row.Service)
	}
	return q.maxIndex(tableServices), tags.services()
}

// ServicesWhere is Services for the instances that match, each joined with its node.
// Since match may depend on the node, changes of nodes raise the index too. match must not keep its argument.
func (q *Queries) ServicesWhere(ws memdb.WatchSet, filters map[string]string, match func(*wire.ServiceNode) bool) (uint64, wire.Services) {
	ch, _ := scanWatch[wire.Node](q.tx, tableNodes, byID+prefixOf)
	watch(ws, ch)
	tags, node, joined := tagSets{}, &wire.Node{}, new(wire.ServiceNode)
	idx := q.EachService(ws, filters, func(name string, s *wire.NodeService) {
		if node.Node != name { // the services are sorted by node
			node = q.node(name)
		}
		if match(join(joined, node, s)) {
			tags.add(s)
		}
	})
	return max(idx, q.maxIndex(tableNodes)), tags.services()
}

// tagSets collects the tags of services by service name. Only a list that is longer than fewNames can have duplicates.
type tagSets wire.Services

func (t tagSets) add(s *wire.NodeService) {
	tags, known := t[s.Service]
	n := len(tags)
	for _, tag := range s.Tags {
		if !slices.Contains(tags[:min(len(tags), fewNames)], tag) {
			tags = append(tags, tag)
		}
	}
	if !known || len(tags) > n {
		t[s.Service] = tags
	}
}

func (t tagSets) services() wire.Services {
	for name, tags := range t {
		switch slices.Sort(tags); {
		case tags == nil:
			t[name] = []string{}
		case len(tags) > fewNames:
			t[name] = slices.Clone(slices.Compact(tags))
		}
	}
	return wire.Services(t)
}

// EachService calls visit for every service on the nodes whose metadata matches all
// filters, sorted by node and ID.
func (q *Queries) EachService(ws memdb.WatchSet, filters map[string]string, visit func(node string, s *wire.NodeService)) uint64 {
	ch, all := scanWatch[nodeService](q.tx, tableServices, byID+prefixOf)
	watch(ws, ch)
	if len(filters) == 0 {
		for row := range all {
			visit(row.Node, row.Service)
		}
		return q.maxIndex(tableServices)
	}
	idx, nodes := q.Nodes(ws, filters)
	for _, n := range nodes {
		for row := range scan[nodeService](q.tx, tableServices, byNode, n.Node) {
			visit(row.Node, row.Service)
		}
	}
	return max(idx, q.maxIndex(tableServices))
}

// ServiceNodes returns the instances of a service that have all of the tags.
func (q *Queries) ServiceNodes(ws memdb.WatchSet, name string, tags []string) (uint64, wire.ServiceNodes) {
	idx, found := q.CheckServiceTagNodes(ws, name, tags)
	return idx, withoutChecks(found)
}

// ConnectServiceNodes returns the instances through which a service is reachable in the
// mesh: its proxies, and its own instances that support the mesh natively.
func (q *Queries) ConnectServiceNodes(ws memdb.WatchSet, name string) (uint64, wire.ServiceNodes) {
	idx, found := q.CheckConnectServiceNodes(ws, name)
	return idx, withoutChecks(found)
}

func withoutChecks(found wire.CheckServiceNodes) wire.ServiceNodes {
	var nodes wire.ServiceNodes
	for _, n := range found {
		nodes = append(nodes, serviceNode(n.Node, n.Service))
	}
	return nodes
}

// ServiceAddressNodes returns the instances with addr as their own address or as one of
// their tagged addresses.
func (q *Queries) ServiceAddressNodes(ws memdb.WatchSet, addr string) (uint64, wire.ServiceNodes) {
	ch, all := scanWatch[nodeService](q.tx, tableServices, byID+prefixOf)
	watch(ws, ch)
	var nodes wire.ServiceNodes
	for row := range all {
		if row.Service.Address == addr || hasAddress(row.Service.TaggedAddresses, addr) {
			nodes = append(nodes, serviceNode(q.node(row.Node), row.Service))
		}
	}
	return q.maxIndex(tableServices), nodes
}

func hasAddress(tagged map[string]wire.ServiceAddress, addr string) bool {
	for _, a := range tagged {
		if a.Address == addr {
			return true
		}
	}
	return false
}

// hasTags reports whether have contains all tags in want, ignoring case.
func hasTags(have, want []string) bool {
	for _, tag := range want {
		if !slices.ContainsFunc(have, func(t string) bool { return strings.EqualFold(t, tag) }) {
			return false
		}
	}
	return true
}

// serviceNode joins a service with its node. Its tags and metadata are never nil.
func serviceNode(n *wire.Node, s *wire.NodeService) *wire.ServiceNode {
	return join(new(wire.ServiceNode), n, s)
}

// join is serviceNode, and overwrites sn with the result.
func join(sn *wire.ServiceNode, n *wire.Node, s *wire.NodeService) *wire.ServiceNode {
	*sn = wire.ServiceNode{
		ID:                       n.ID,
		Node:                     n.Node,
		Address:                  n.Address,
		Datacenter:               n.Datacenter,
		TaggedAddresses:          n.TaggedAddresses,
		NodeMeta:                 n.Meta,
		ServiceKind:              s.Kind,
		ServiceID:                s.ID,
		ServiceName:              s.Service,
		ServiceTags:              s.Tags,
		ServiceAddress:           s.Address,
		ServiceTaggedAddresses:   s.TaggedAddresses,
		ServiceWeights:           *s.Weights,
		ServiceMeta:              s.Meta,
		ServicePort:              s.DefaultPort(),
		ServiceSocketPath:        s.SocketPath,
		ServiceEnableTagOverride: s.EnableTagOverride,
		ServiceProxy:             s.Proxy,
		ServiceConnect:           s.Connect,
		ServiceLocality:          s.Locality,
		PeerName:                 s.PeerName,
		RaftIndex:                s.RaftIndex,
	}
	if sn.ServiceTags == nil {
		sn.ServiceTags = []string{}
	}
	if sn.ServiceMeta == nil {
		sn.ServiceMeta = map[string]string{}
	}
	return sn
}

// NodeService returns the service with that ID on a node, or nil.
func (q *Queries) NodeService(ws memdb.WatchSet, node, id string) (uint64, *wire.NodeService) {
	ch, row := firstWatch[nodeService](q.tx, tableServices, byID, node, id)
	watch(ws, ch)
	idx := q.nodeIndex(q.node(node))
	if row == nil {
		return idx, nil
	}
	return idx, row.Service
}

// StoredService is NodeService without the index, which takes two more lookups.
func (q *Queries) StoredService(node, id string) *wire.NodeService {
	if row := first[nodeService](q.tx, tableServices, byID, node, id); row != nil {
		return row.Service
	}
	return nil
}

// NodeServices returns a node and its services by ID. The node is found by its name or by
// the beginning of its ID. NodeServices returns nil if there is no such node, or if
// several IDs begin that way.
func (q *Queries) NodeServices(ws memdb.WatchSet, nameOrID string) (uint64, *wire.NodeServices) {
	idx, node, services := q.nodeServices(ws, nameOrID)
	if node == nil {
		return idx, nil
	}
	ns := &wire.NodeServices{Node: node, Services: make(map[string]*wire.NodeService, len(services))}
	for _, s := range services {
		ns.Services[s.ID] = s
	}
	return idx, ns
}

// NodeServiceList is NodeServices with the services in a list, sorted by ID.
func (q *Queries) NodeServiceList(ws memdb.WatchSet, nameOrID string) (uint64, *wire.NodeServiceList) {
	idx, node, services := q.nodeServices(ws, nameOrID)
	if node == nil {
		return idx, nil
	}
	return idx, &wire.NodeServiceList{Node: node, Services: services}
}

func (q *Queries) nodeServices(ws memdb.WatchSet, nameOrID string) (uint64, *wire.Node, []*wire.NodeService) {
	ch, node := firstWatch[wire.Node](q.tx, tableNodes, byID, nameOrID)
	if node == nil && len(nameOrID) >= minUUIDLookupLen {
		byIDCh, matches := scanWatch[wire.Node](q.tx, tableNodes, byUUID+prefixOf, nameOrID)
		watch(ws, byIDCh)
		n := 0
		for m := range matches {
			if node, n = m, n+1; n > 1 {
				node = nil
				break
			}
		}
	}
	watch(ws, ch)
	if node == nil {
		return q.maxIndex(nodeExtinction), nil, nil
	}
	servicesCh, all := scanWatch[nodeService](q.tx, tableServices, byNode, node.Node)
	watch(ws, servicesCh)
	var services []*wire.NodeService
	for row := range all {
		services = append(services, row.Service)
	}
	return q.nodeIndex(node), node, services
}
