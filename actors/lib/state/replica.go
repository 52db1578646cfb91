package state

import (
	"errors"
	"fmt"

	"github.com/actor-consul/consul/actors/lib/state/tables"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// The replicas of client agents copy the rows of three tables: nodes, services and checks. The tables record every edit and keep
// a digest, so no write can bypass either. A replica stores the rows as they arrive and evaluates no rule.

// Digest returns a checksum of all nodes, services and checks, including their raft indexes. It is never 0.
func (v *View) Digest() uint64 { return digestOf(v.tx) }

func digestOf(tx *tables.Txn) uint64 {
	return max(1, tx.Digest(tableNodes)+tx.Digest(tableServices)+tx.Digest(tableChecks))
}

// NodeCount returns the number of nodes.
func (v *View) NodeCount() int { return v.tx.Len(tableNodes) }

// The hashes are part of the protocol between agents: TestDigestIsStable pins them.

func hashNode(n *wire.Node) uint64 {
	if n.Partition != "" { // snapshots and pages omit it
		plain := *n
		plain.Partition = ""
		n = &plain
	}
	return wire.Hash(tableNodes, n)
}

// hashService ignores the case of the node's name, which is only a key here and can change in a restore.
func hashService(row *nodeService) uint64 { return wire.Hash(identity.Fold(row.Node), row.Service) }

func hashCheck(c *wire.HealthCheck) uint64 { return wire.Hash(tableChecks, c) }

// encodeEdits returns the edits of a write as a log entry with a transaction. Its operations are unconditional, and in their original order.
func encodeEdits(edits []tables.Edit) []byte {
	req := wire.TxnRequest{ManyMeta: true, Ops: make(wire.TxnOps, len(edits))}
	for i, e := range edits {
		if e.New != nil {
			req.Ops[i] = setOp(e.New)
		} else {
			req.Ops[i] = deleteOp(e.Old)
		}
	}
	entry, _ := wire.EncodeCompact(wire.TxnRequestType, &req) // a replica rejects an empty entry, and copies the catalog
	return entry
}

func setOp(row any) *wire.TxnOp {
	switch r := row.(type) {
	case *wire.Node:
		return &wire.TxnOp{Node: &wire.TxnNodeOp{Verb: wire.CatalogSet, Node: *r}}
	case *nodeService:
		return &wire.TxnOp{Service: &wire.TxnServiceOp{Verb: wire.CatalogSet, Node: r.Node, Service: *r.Service}}
	default:
		return &wire.TxnOp{Check: &wire.TxnCheckOp{Verb: wire.CatalogSet, Check: *r.(*wire.HealthCheck)}}
	}
}

func deleteOp(row any) *wire.TxnOp {
	switch r := row.(type) {
	case *wire.Node:
		return &wire.TxnOp{Node: &wire.TxnNodeOp{Verb: wire.CatalogDelete, Node: wire.Node{Node: r.Node}}}
	case *nodeService:
		return &wire.TxnOp{Service: &wire.TxnServiceOp{Verb: wire.CatalogDelete, Node: r.Node, Service: wire.NodeService{ID: r.Service.ID}}}
	default:
		c := r.(*wire.HealthCheck)
		return &wire.TxnOp{Check: &wire.TxnCheckOp{Verb: wire.CatalogDelete, Check: wire.HealthCheck{Node: c.Node, CheckID: c.CheckID}}}
	}
}

// ErrRenamed is returned when two nodes of a replica would have the same ID: the node was renamed between two pages of the copy.
var ErrRenamed = errors.New("a node was renamed while the catalog was loaded")

// NewReplica returns a store with the records of View.Registrations. index is that of the oldest page.
func NewReplica(index uint64, pages []*wire.ReplicaSnapshot) (*Store, error) {
	r := NewRestorer(index)
	defer r.Abort()
	r.store.replica = true
	for _, page := range pages {
		for _, record := range page.Records {
			if err := r.tx.copyRecord(record); err != nil {
				return nil, fmt.Errorf("load node %s: %w", record.Node, err)
			}
		}
	}
	return r.Commit(), nil
}

func (tx *Tx) copyRecord(r *wire.RegisterRequest) error {
	switch {
	case r.Service != nil:
		return tx.copyService(r.Node, r.Service)
	case r.Check != nil:
		return tx.copyCheck(*r.Check)
	}
	node := nodeOf(r)
	node.RaftIndex = r.RaftIndex
	return tx.copyNode(*node)
}

// Copy applies one operation of a Change to a replica.
func (tx *Tx) Copy(op *wire.TxnOp) error {
	switch {
	case op.Node != nil && op.Node.Verb == wire.CatalogSet:
		return tx.copyNode(op.Node.Node)
	case op.Service != nil && op.Service.Verb == wire.CatalogSet:
		return tx.copyService(op.Service.Node, &op.Service.Service)
	case op.Check != nil && op.Check.Verb == wire.CatalogSet:
		return tx.copyCheck(op.Check.Check)
	}
	_, err := tx.txnOp(op) // a deletion
	return err
}

func (tx *Tx) copyNode(n wire.Node) error {
	if other := first[wire.Node](tx.tx, tableNodes, byUUID, n.ID); n.ID != "" && other != nil && !identity.Equal(other.Node, n.Node) {
		return fmt.Errorf("%w: %s and %s", ErrRenamed, other.Node, n.Node)
	}
	tx.putNode(&n)
	return nil
}

func (tx *Tx) copyService(node string, s *wire.NodeService) error {
	owner := tx.node(node)
	if owner == nil {
		return ErrMissingNode
	}
	tx.writeService(first[nodeService](tx.tx, tableServices, byID, node, s.ID), &nodeService{Node: owner.Node, Service: storedService(s)})
	return nil
}

func (tx *Tx) copyCheck(c wire.HealthCheck) error {
	node := tx.node(c.Node)
	if node == nil {
		return ErrMissingNode
	}
	var service *wire.NodeService
	if row := first[nodeService](tx.tx, tableServices, byID, c.Node, c.ServiceID); row != nil {
		service = row.Service
	}
	tx.shareCheck(&c, node, service)
	tx.putCheck(first[wire.HealthCheck](tx.tx, tableChecks, byID, c.Node, c.CheckID), &c)
	return nil
}
