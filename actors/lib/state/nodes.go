package state

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hashicorp/go-memdb"

	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// ErrInsert is wrapped by the error for a registration that conflicts with the catalog.
var ErrInsert = wire.NewError("failed inserting")

// EnsureRegistration adds or changes a node, and the service and checks in req on that
// node. Rows that are already equal keep their indexes and wake no watchers.
func (tx *Tx) EnsureRegistration(req *wire.RegisterRequest) error {
	if slices.Contains(req.Checks, nil) {
		return errors.New("a check is null")
	}
	// Earlier releases accepted transactions that gave a local service or check a PeerName, so snapshots can contain them.
	if err := checkPeer(req); err != nil && !tx.restoring {
		return err
	}
	if req.PeerName != "" {
		return tx.registerImported(req)
	}
	node := nodeOf(req)
	if tx.restoring {
		node.RaftIndex = req.RaftIndex
	}
	existing := tx.node(req.Node)
	if existing == nil || !req.SkipNodeUpdate && !tx.sameNode(existing, node) {
		if err := tx.EnsureNode(node); err != nil {
			return fmt.Errorf("%w node: %w", ErrInsert, err)
		}
	}
	if req.Service != nil && !tx.hasService(req.Node, req.Service, tx.comparePorts) {
		if err := tx.EnsureService(req.Node, req.Service); err != nil {
			return fmt.Errorf("%w service: %w", ErrInsert, err)
		}
	}
	if req.Check != nil {
		if err := tx.ensureCheckOn(req.Node, req.Check); err != nil {
			return err
		}
	}
	for _, check := range req.Checks {
		if err := tx.ensureCheckOn(req.Node, check); err != nil {
			return err
		}
	}
	return nil
}

func nodeOf(req *wire.RegisterRequest) *wire.Node {
	return &wire.Node{
		ID:              req.ID,
		Node:            req.Node,
		Address:         req.Address,
		Datacenter:      req.Datacenter,
		TaggedAddresses: req.TaggedAddresses,
		Meta:            req.NodeMeta,
		PeerName:        req.PeerName,
		Locality:        req.Locality,
	}
}

// hasService reports whether a service is registered with the same values. Its named ports count only with comparePorts.
func (q *Queries) hasService(node string, s *wire.NodeService, comparePorts bool) bool {
	row := first[nodeService](q.tx, tableServices, byID, node, s.ID)
	return row != nil && s.Weights != nil && q.sameService(row.Service, s) && (!comparePorts || slices.Equal(row.Service.Ports, s.Ports))
}

// EnsureNode adds or changes a node. A node with an ID is identified by it. If the ID is
// already registered under another name, the node is renamed, and everything that was
// registered under the old name is deleted. A name that belongs to a healthy node cannot
// be taken by another node.
func (tx *Tx) EnsureNode(n *wire.Node) error {
	if err := tx.checkName("node name", n.Node); err != nil {
		return err
	}
	node := *n
	existing, err := tx.claimNodeName(&node)
	if err != nil {
		return err
	}
	switch {
	case existing != nil:
		if (node.Node == existing.Node || tx.sharesLog()) && tx.sameNode(&node, existing) {
			return nil
		}
		node.CreateIndex, node.ModifyIndex = existing.CreateIndex, tx.idx
	case !tx.restoring || node.CreateIndex == 0:
		node.CreateIndex, node.ModifyIndex = tx.idx, tx.idx
	}
	tx.putNode(&node)
	return nil
}

// putNode writes a node that is new or has changed. Its indexes are set.
func (tx *Tx) putNode(node *wire.Node) {
	tx.shareNode(node)
	insert(tx.tx, tableNodes, node)
	tx.raiseIndexesTo(node.ModifyIndex, tableNodes, nodePrefix+node.Node)
	tx.raiseIndexesOfServices(node.ModifyIndex, node.Node)
	for row := range scan[nodeService](tx.tx, tableServices, byNode, node.Node) {
		tx.changed(Instances, row.Service.Service)
	}
	tx.markStale(node.Node, "")
}

// claimNodeName checks that node may have its name. It returns the existing node that
// this registration changes, or nil. If that node has another name, claimNodeName deletes
// it first.
func (tx *Tx) claimNodeName(node *wire.Node) (*wire.Node, error) {
	holder := tx.node(node.Node)
	if node.ID == "" {
		return holder, nil
	}
	known := first[wire.Node](tx.tx, tableNodes, byUUID, node.ID)
	if known == nil {
		// A node without an ID takes over the new one.
		if holder != nil && holder.ID != "" && tx.keepsName(holder, node) {
			return nil, fmt.Errorf("Error while renaming Node ID: %q: %w", node.ID, errNameReserved(node, holder))
		}
		return holder, nil
	}
	if identity.Equal(known.Node, node.Node) {
		return known, nil
	}
	if holder != nil && tx.keepsName(holder, node) {
		return nil, fmt.Errorf("Error while renaming Node ID: %q (%s): %w", node.ID, node.Address, errNameReserved(node, holder))
	}
	tx.DeleteNode(known.Node)
	return known, nil
}

// keepsName reports whether holder keeps its name although another node claims it. It
// does if its serfHealth check exists and is not critical. A node without that check was
// registered by an external tool, and no agent confirms that it exists.
func (tx *Tx) keepsName(holder, node *wire.Node) bool {
	if identity.Equal(holder.ID, node.ID) {
		return false
	}
	serf := first[wire.HealthCheck](tx.tx, tableChecks, byID, holder.Node, wire.SerfCheckID)
	return serf != nil && serf.Status != wire.HealthCritical
}

func errNameReserved(node, holder *wire.Node) error {
	return fmt.Errorf("Node name %s is reserved by node %s with name %s (%s)",
		node.Node, holder.ID, holder.Node, holder.Address)
}

// DeleteNode deletes a node with its services, checks and coordinates, and ends its
// sessions. It does nothing if there is no such node.
func (tx *Tx) DeleteNode(name string) {
	node := tx.node(name)
	if node == nil {
		return
	}
	for _, row := range scanAll[nodeService](tx.tx, tableServices, byNode, name) {
		tx.DeleteService(name, row.Service.ID)
	}
	for _, check := range scanAll[wire.HealthCheck](tx.tx, tableChecks, byNode, name) {
		tx.DeleteCheck(name, check.CheckID)
	}
	for _, coord := range scanAll[wire.Coordinate](tx.tx, tableCoordinates, byNode, name) {
		remove(tx.tx, tableCoordinates, coord)
		tx.raiseIndexes(tableCoordinates)
		tx.changed(NodeCoordinate, name)
	}
	remove(tx.tx, tableNodes, node)
	tx.deleteIndex(nodePrefix + name)
	tx.deleteIndex(nodeChecksPrefix + name)
	tx.raiseIndexes(tableNodes, nodeExtinction)
	tx.changed(DeletedNode, name)
	for _, sess := range scanAll[wire.Session](tx.tx, tableSessions, byNode, name) {
		tx.SessionDestroy(sess.ID)
	}
}

// sameNode reports whether two nodes are equal, apart from their indexes and the case of
// their names.
func sameNode(a, b *wire.Node) bool {
	return a.ID == b.ID &&
		identity.Equal(a.Node, b.Node) &&
		a.Address == b.Address &&
		a.Datacenter == b.Datacenter &&
		a.PeerName == b.PeerName &&
		maps.Equal(a.TaggedAddresses, b.TaggedAddresses) &&
		maps.Equal(a.Meta, b.Meta) &&
		sameLocality(a.Locality, b.Locality)
}

func sameLocality(a, b *wire.Locality) bool {
	if a == nil || b == nil {
		return a == b
	}
	return *a == *b
}

// Nodes returns the nodes whose metadata matches all filters, sorted by name.
func (q *Queries) Nodes(ws memdb.WatchSet, filters map[string]string) (uint64, wire.Nodes) {
	ch, all := scanWatch[wire.Node](q.tx, tableNodes, byID+prefixOf)
	watch(ws, ch)
	if len(filters) > 0 {
		all = scan[wire.Node](q.tx, tableNodes, byMeta, slices.Min(metaKeys(filters)))
	}
	var nodes wire.Nodes
	for n := range all {
		if wire.SatisfiesMeta(n.Meta, filters) {
			nodes = append(nodes, n)
		}
	}
	if len(filters) > 0 { // that index orders very long names by their hash
		slices.SortFunc(nodes, func(a, b *wire.Node) int { return strings.Compare(identity.Fold(a.Node), identity.Fold(b.Node)) })
	}
	return q.maxIndex(tableNodes), nodes
}

// metaKeys returns the keys of metadata in the byMeta index.
func metaKeys(meta map[string]string) (keys []string) {
	for key, value := range meta {
		keys = append(keys, key+":"+value)
	}
	return keys
}

// Node returns the node of that name, or nil.
func (q *Queries) Node(ws memdb.WatchSet, name string) (uint64, *wire.Node) {
	ch, node := firstWatch[wire.Node](q.tx, tableNodes, byID, name)
	watch(ws, ch)
	return q.nodeIndex(node), node
}

// NodeByID returns the node with that ID, or nil. It does not accept the beginning of an
// ID.
func (q *Queries) NodeByID(ws memdb.WatchSet, id string) (uint64, *wire.Node) {
	ch, node := firstWatch[wire.Node](q.tx, tableNodes, byUUID, id)
	watch(ws, ch)
	return q.nodeIndex(node), node
}

// StoredNode is Node without the index, which takes a second lookup.
func (q *Queries) StoredNode(name string) *wire.Node { return q.node(name) }

func (q *Queries) node(name string) *wire.Node {
	return first[wire.Node](q.tx, tableNodes, byID, name)
}

// nodeIndex returns the index of a node and its services. n is nil if the node does not
// exist.
func (q *Queries) nodeIndex(n *wire.Node) uint64 {
	if n == nil {
		return q.maxIndex(nodeExtinction)
	}
	if idx := q.maxIndex(nodePrefix + n.Node); idx > 0 {
		return idx
	}
	return q.maxIndex(tableNodes, tableServices) // a snapshot without index rows
}
