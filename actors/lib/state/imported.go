package state

import (
	"errors"
	"fmt"

	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// The services that peers export to this cluster are registered in a table of their own. This file changes it;
// imported_queries.go reads it.

// importedRow is a node of a peer, or a service or check on it: of Service and Check one is
// set at most.
type importedRow struct {
	Peer    string
	Node    *wire.Node
	Service *wire.NodeService
	Check   *wire.HealthCheck
}

// The names of what a row can have.
const (
	importedNode    = "node"
	importedService = "service"
	importedCheck   = "check"
)

func (r *importedRow) key() []string {
	switch {
	case r.Service != nil:
		return []string{r.Peer, r.Node.Node, importedService, r.Service.ID}
	case r.Check != nil:
		return []string{r.Peer, r.Node.Node, importedCheck, r.Check.CheckID}
	default:
		return []string{r.Peer, r.Node.Node, importedNode, ""}
	}
}

func (r *importedRow) isNode() bool { return r.Service == nil && r.Check == nil }

func (r *importedRow) uuidKey() []string {
	if !r.isNode() || r.Node.ID == "" {
		return nil
	}
	return []string{r.Peer, r.Node.ID}
}

func (r *importedRow) serviceKey() []string {
	if r.Service == nil {
		return nil
	}
	return []string{r.Peer, r.Service.Service}
}

func (r *importedRow) connectKey() []string {
	if r.Service == nil || connectName(r.Service) == nil {
		return nil
	}
	return []string{r.Peer, connectName(r.Service)[0]}
}

// importedExtinction is the index row with the last deletion of the last instance of an imported service.
const importedExtinction = "imported_last_extinction"

// importedIndex returns the index row of an imported service. It has the last change of its instances, their nodes or their checks.
func importedIndex(peer, service string) string {
	return "peer." + peer + ":" + servicePrefix + service
}

// putImported adds or replaces a row, which was changed at an index.
func (tx *Tx) putImported(row *importedRow, index uint64) {
	insert(tx.tx, tableImported, row)
	tx.touchImported(row, index)
}

func (tx *Tx) removeImported(row *importedRow) {
	remove(tx.tx, tableImported, row)
	tx.touchImported(row, tx.idx)
}

// touchImported updates the index rows after a row was added, changed or deleted.
func (tx *Tx) touchImported(row *importedRow, index uint64) {
	tx.raiseIndexesTo(index, tableImported)
	var concerned []*importedRow
	switch {
	case row.Service != nil:
		concerned = append(concerned, row)
	case row.Check == nil || row.Check.ServiceID == "":
		concerned = scanAll[importedRow](tx.tx, tableImported, byID+prefixOf, row.Peer, row.Node.Node, importedService, "")
	default:
		if s := tx.imported(row.Peer, row.Node.Node, importedService, row.Check.ServiceID); s != nil {
			concerned = append(concerned, s)
		}
	}
	for _, s := range concerned {
		if key := importedIndex(s.Peer, s.Service.Service); tx.isImported(s.Peer, s.Service.Service) {
			tx.raiseIndexesTo(index, key)
		} else {
			tx.deleteIndex(key)
			tx.raiseIndexesTo(index, importedExtinction)
		}
	}
}

// isImported reports whether a service of a peer has an instance.
func (q *Queries) isImported(peer, service string) bool {
	return first[importedRow](q.tx, tableImported, byService, peer, service) != nil
}

func (q *Queries) imported(peer, node, what, id string) *importedRow {
	return first[importedRow](q.tx, tableImported, byID, peer, node, what, id)
}

// importedByID returns the node of a peer with that ID, or nil.
func (q *Queries) importedByID(peer, id string) *importedRow {
	return first[importedRow](q.tx, tableImported, byUUID, peer, id)
}

var errPeerNames = errors.New("Cannot register services and checks for multiple peer names in one registration request")

// checkPeer sets the peer of what is in a registration. All must be of the same peer.
func checkPeer(req *wire.RegisterRequest) error {
	same := func(name *string) bool {
		if *name == "" && req.PeerName != "" {
			*name = req.PeerName
		}
		return *name == req.PeerName
	}
	ok := req.Service == nil || same(&req.Service.PeerName)
	ok = ok && (req.Check == nil || same(&req.Check.PeerName))
	for _, c := range req.Checks {
		ok = ok && same(&c.PeerName)
	}
	if !ok {
		return errPeerNames
	}
	return nil
}

// registerImported adds or changes a node of a peer, and the service and checks in req on it.
func (tx *Tx) registerImported(req *wire.RegisterRequest) error {
	node := nodeOf(req)
	existing := tx.imported(req.PeerName, req.Node, importedNode, "")
	if existing == nil || !req.SkipNodeUpdate && !tx.sameNode(existing.Node, node) {
		if tx.restoring {
			node.RaftIndex = req.RaftIndex
		}
		var err error
		if existing, err = tx.registerImportedNode(node, existing); err != nil {
			return fmt.Errorf("failed inserting node: %w", err)
		}
	}
	if req.Service != nil {
		if err := tx.registerImportedService(existing, req.Service); err != nil {
			return err
		}
	}
	checks := req.Checks
	if req.Check != nil {
		checks = append(wire.HealthChecks{req.Check}, checks...)
	}
	for _, check := range checks {
		if err := tx.registerImportedCheck(existing, check); err != nil {
			return fmt.Errorf("failed inserting check on node %q: %w", check.Node, err)
		}
	}
	return nil
}

// registerImportedNode adds or changes a node. Its ID and name are claimed as in EnsureNode.
// holder is the node that has the name, or nil.
func (tx *Tx) registerImportedNode(node *wire.Node, holder *importedRow) (*importedRow, error) {
	known, was := tx.importedByID(node.PeerName, node.ID), holder
	renamed := known != nil && !identity.Equal(known.Node.Node, node.Node)
	if holder != nil && node.ID != "" && !identity.Equal(holder.Node.ID, node.ID) && (renamed || holder.Node.ID != "") {
		serf := tx.imported(node.PeerName, holder.Node.Node, importedCheck, wire.SerfCheckID)
		if serf != nil && serf.Check.Status != wire.HealthCritical {
			return nil, fmt.Errorf("Error while renaming Node ID: %q: %w", node.ID, errNameReserved(node, holder.Node))
		}
	}
	if known != nil {
		was = known
	}
	if renamed {
		tx.DeregisterImported(&wire.DeregisterRequest{PeerName: node.PeerName, Node: known.Node.Node})
	}
	switch {
	case was != nil && tx.sameNode(was.Node, node):
		return was, nil
	case was != nil:
		node.CreateIndex, node.ModifyIndex = was.Node.CreateIndex, tx.idx
	case !tx.restoring || node.CreateIndex == 0:
		node.CreateIndex, node.ModifyIndex = tx.idx, tx.idx
	}
	row := &importedRow{Peer: node.PeerName, Node: node}
	tx.putImported(row, node.ModifyIndex)
	return row, nil
}

func (tx *Tx) registerImportedService(node *importedRow, s *wire.NodeService) error {
	existing := tx.imported(node.Peer, node.Node.Node, importedService, s.ID)
	if existing != nil && s.Weights != nil && tx.sameService(existing.Service, s) {
		return nil
	}
	if !tx.restoring {
		var err error
		if s, err = tx.withVirtualIPs(s); err != nil {
			return fmt.Errorf("failed inserting service: failed updating virtual IP: %w", err)
		}
	}
	stored := storedService(s)
	switch {
	case existing != nil && tx.sameService(existing.Service, stored):
		return nil
	case existing != nil:
		stored.CreateIndex, stored.ModifyIndex = existing.Service.CreateIndex, tx.idx
	case !tx.restoring || stored.CreateIndex == 0:
		stored.CreateIndex, stored.ModifyIndex = tx.idx, tx.idx
	}
	tx.putImported(&importedRow{Peer: node.Peer, Node: node.Node, Service: stored}, stored.ModifyIndex)
	if existing != nil && !identity.Equal(existing.Service.Service, stored.Service) {
		tx.touchImported(existing, tx.idx)
	}
	return nil
}

func (tx *Tx) registerImportedCheck(node *importedRow, hc *wire.HealthCheck) error {
	if !identity.Equal(hc.Node, node.Node.Node) {
		return fmt.Errorf("check node %q does not match node %q", hc.Node, node.Node.Node)
	}
	check := *hc
	if check.Status == "" {
		check.Status = wire.HealthCritical
	}
	if check.ServiceID != "" {
		s := tx.imported(node.Peer, node.Node.Node, importedService, check.ServiceID)
		if s == nil {
			return ErrMissingService
		}
		if !tx.restoring || check.ServiceName == "" {
			check.ServiceName, check.ServiceTags = s.Service.Service, s.Service.Tags
		}
	}
	existing := tx.imported(node.Peer, node.Node.Node, importedCheck, check.CheckID)
	switch {
	case existing != nil && tx.sameCheck(existing.Check, &check):
		return nil
	case existing != nil:
		check.CreateIndex, check.ModifyIndex = existing.Check.CreateIndex, tx.idx
	case !tx.restoring || check.CreateIndex == 0:
		check.CreateIndex, check.ModifyIndex = tx.idx, tx.idx
	}
	tx.putImported(&importedRow{Peer: node.Peer, Node: node.Node, Check: &check}, check.ModifyIndex)
	return nil
}

// DeregisterImported deletes a service, a check, or a node with both, of a peer.
func (tx *Tx) DeregisterImported(req *wire.DeregisterRequest) {
	switch {
	case req.ServiceID != "":
		row := tx.imported(req.PeerName, req.Node, importedService, req.ServiceID)
		if row == nil {
			return
		}
		tx.removeImported(row)
		for _, other := range scanAll[importedRow](tx.tx, tableImported, byID+prefixOf, req.PeerName, req.Node, importedCheck, "") {
			if identity.Equal(other.Check.ServiceID, req.ServiceID) {
				tx.removeImported(other)
			}
		}
		tx.freeImportedIP(row)
	case req.CheckID != "":
		if row := tx.imported(req.PeerName, req.Node, importedCheck, req.CheckID); row != nil {
			tx.removeImported(row)
		}
	default:
		services := scanAll[importedRow](tx.tx, tableImported, byID+prefixOf, req.PeerName, req.Node, importedService, "")
		for _, what := range []string{importedNode, importedService, importedCheck} {
			for _, row := range scanAll[importedRow](tx.tx, tableImported, byID+prefixOf, req.PeerName, req.Node, what, "") {
				tx.removeImported(row)
			}
		}
		for _, row := range services {
			tx.freeImportedIP(row)
		}
	}
}

// freeImportedIP frees the virtual address of a service of a peer, after one of its instances
// was deleted.
func (tx *Tx) freeImportedIP(deleted *importedRow) {
	if tx.isImported(deleted.Peer, deleted.Service.Service) {
		return
	}
	tx.freeVirtualIP(wire.PeeredServiceName{Peer: deleted.Peer, ServiceName: wire.ServiceName{Name: deleted.Service.Service}}, "")
}

// importedRecords yields the registrations of peers. The record of a node comes before those
// of its services, and these before its checks.
func (v *View) importedRecords(yield func(wire.MessageType, any) bool) bool {
	for _, of := range []func(*importedRow) bool{
		(*importedRow).isNode,
		func(r *importedRow) bool { return r.Service != nil },
		func(r *importedRow) bool { return r.Check != nil },
	} {
		if !each(v, tableImported, func(r *importedRow) bool {
			if !of(r) {
				return true
			}
			node := v.imported(r.Peer, r.Node.Node, importedNode, "")
			return node == nil || yield(wire.RegisterRequestType, registrationOf(node.Node, r.Service, r.Check))
		}) {
			return false
		}
	}
	return true
}
