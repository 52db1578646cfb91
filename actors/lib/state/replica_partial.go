package state

import (
	"github.com/actor-consul/consul/actors/lib/state/tables"
	"github.com/actor-consul/consul/messages/wire"
)

// RowFilter selects the rows of a partial replica. service is empty for a node and for the node's own checks.
type RowFilter func(node, service string) bool

// subject holds the names that decide whether an operation of a Change belongs in a partial replica. An operation has several
// subjects if it changes one of these names.
type subject struct {
	op            int
	node, service string
}

func (q Queries) subjectsOf(edits []tables.Edit) []subject {
	all := make([]subject, 0, len(edits))
	for op, e := range edits {
		add := func(node, service string) {
			if s := (subject{op, node, service}); len(all) == 0 || all[len(all)-1] != s {
				all = append(all, s)
			}
		}
		for _, row := range []any{e.Old, e.New} {
			switch r := row.(type) {
			case *wire.Node:
				add(r.Node, "")
			case *nodeService:
				add(q.storedNodeName(r.Node), r.Service.Service)
			case *wire.HealthCheck:
				node := q.storedNodeName(r.Node)
				add(node, r.ServiceName)
				add(node, q.serviceOfCheck(r))
			}
		}
	}
	return all
}

// storedNodeName returns the spelling to which ACL rules are applied.
func (q Queries) storedNodeName(name string) string {
	if n := first[wire.Node](q.tx, tableNodes, byID, name); n != nil {
		return n.Node
	}
	return name
}

// serviceOfCheck returns the current name of a check's service. The check keeps the old name if the instance is renamed.
func (q Queries) serviceOfCheck(c *wire.HealthCheck) string {
	if row := first[nodeService](q.tx, tableServices, byID, c.Node, c.ServiceID); row != nil {
		return row.Service.Service
	}
	return c.ServiceName
}

func (q Queries) serviceOfRecord(r *wire.RegisterRequest) string {
	switch {
	case r.Service != nil:
		return r.Service.Service
	case r.Check != nil:
		return q.serviceOfCheck(r.Check)
	}
	return ""
}

// Filtered returns the entry with only the operations that the filter selects, or nil if there are none. ok is false if a partial
// replica must be loaded again, for example because a renamed row has entered or left it.
func (c *Change) Filtered(filter RowFilter) (entry []byte, ok bool) {
	if filter == nil {
		return c.Entry, true
	}
	var selected []int
	previous, wasSelected := -1, false
	for _, s := range c.subjects {
		isSelected := filter(s.node, s.service)
		if s.op == previous && isSelected != wasSelected {
			return nil, false
		}
		if s.op != previous && isSelected {
			selected = append(selected, s.op)
		}
		previous, wasSelected = s.op, isSelected
	}
	switch len(selected) {
	case 0:
		return nil, c.subjects != nil
	case previous + 1:
		return c.Entry, true
	}
	var req wire.TxnRequest
	if _, body, err := wire.Split(c.Entry); err != nil || wire.Decode(body, len(body), &req) != nil {
		return nil, false
	}
	for i, op := range selected {
		req.Ops[i] = req.Ops[op]
	}
	req.Ops = req.Ops[:len(selected)]
	entry, err := wire.EncodeCompact(wire.TxnRequestType, &req)
	return entry, err == nil
}
