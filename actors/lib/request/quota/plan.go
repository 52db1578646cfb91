package quota

import (
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	// freeOutput is the check output that a health update can always write: the default check_output_max_size, plus the text that
	// agents add to it.
	freeOutput = 5 << 10
	// freeUnlockValue is the value that a lock release can always write.
	freeUnlockValue = 1 << 10
	// freeMaintenance is the size up to which a maintenance check is always accepted.
	freeMaintenance = 8 << 10
	// maxTreeCredit is how many keys of deleted trees make space for the rest of the same transaction. It bounds the work.
	maxTreeCredit = 1 << 14
)

// objectID identifies a stored object.
type objectID struct{ table, parent, name string }

func foldedID(table, parent, name string) objectID {
	return objectID{table, identity.Fold(parent), identity.Fold(name)}
}

// edit is the change to one object. before is nil for a new object, and after for a deleted one.
type edit struct{ before, after any }

// plan predicts the edits of a log entry, assuming that it succeeds. It omits the changes that are exempt from quotas.
type plan struct {
	view      *state.View
	edits     map[objectID]edit
	essential bool // the write may use the headroom above the cap on the whole state
	treeKeys  int
	oversized error // the first version of an object that exceeds a size limit; replicas also receive overwritten versions
	tagCopies int64 // bytes of service tags in the written checks
}

func newPlan(view *state.View) *plan { return &plan{view: view, edits: map[objectID]edit{}} }

// Import stands for the log entries that grow the data imported from a cluster peer, by this many bytes.
type Import int64

// planOf returns the plan for the body of a log entry. Entries that only operators write, such as ACL policies, have no edits.
func planOf(view *state.View, body any) *plan {
	p := newPlan(view)
	p.catalog(body)
	switch b := body.(type) {
	case *wire.KVSRequest:
		if b.Op != wire.KVDeleteTree {
			p.key(b.Op, &b.DirEnt)
		}
	case *wire.TxnRequest:
		for _, op := range b.Ops {
			if op != nil && op.KV != nil {
				p.key(op.KV.Verb, &op.KV.DirEnt)
			}
		}
	case *wire.SessionRequest:
		if b.Op == wire.SessionCreate {
			put(p, foldedID("session", "", b.Session.ID), nil, &b.Session)
		}
	case *wire.PreparedQueryRequest:
		if b.Op != wire.PreparedQueryDelete {
			_, stored := view.PreparedQueryGet(nil, b.Query.ID)
			put(p, foldedID("query", "", b.Query.ID), stored, b.Query)
		}
	case *wire.ConfigEntryRequest:
		if b.Op != wire.ConfigEntryDelete && b.Op != wire.ConfigEntryDeleteCAS {
			kind, name := b.Entry.GetKind(), b.Entry.GetName()
			_, stored := view.ConfigEntry(nil, kind, name)
			p.edits[foldedID("config", kind, name)] = edit{wire.PlainEntry(stored), wire.PlainEntry(b.Entry)}
		}
	case Import:
		p.edits[objectID{table: "imported"}] = edit{after: b}
	case *wire.ACLTokenBatchSet:
		p.essential = true // an operator may have to log in to make space
		for _, t := range b.Tokens {
			if t.AuthMethod != "" {
				put(p, foldedID("token", "", t.AccessorID), view.ACLTokenByAccessor(nil, t.AccessorID), t)
			}
		}
	}
	return p
}

// put records an edit, and replaces an earlier edit of the same object.
func put[T any](p *plan, id objectID, stored, next *T) {
	var e edit
	if stored != nil {
		e.before = stored
	}
	if next != nil {
		e.after = next
	}
	if p.edits[id] = e; p.oversized == nil {
		p.oversized = e.fits()
	}
}

// current returns an object as the edits so far have left it.
func current[T any](p *plan, id objectID, stored *T) *T {
	if e, edited := p.edits[id]; edited {
		stored, _ = e.after.(*T)
	}
	return stored
}

func (p *plan) key(op wire.KVOp, e *wire.DirEntry) {
	id := objectID{table: "kv", name: e.Key}
	_, stored := p.view.KVSGet(nil, e.Key)
	switch {
	case op == wire.KVSet, op == wire.KVCAS, op == wire.KVLock, op == wire.KVUnlock && len(e.Value) > freeUnlockValue:
		put(p, id, stored, e)
	case op == wire.KVDelete, op == wire.KVDeleteCAS:
		put(p, id, stored, nil)
	case op == wire.KVDeleteTree:
		for stored := range p.view.KeysWithPrefix(e.Key) {
			if p.treeKeys++; p.treeKeys > maxTreeCredit {
				return
			}
			put(p, objectID{table: "kv", name: stored.Key}, stored, nil)
		}
	}
}

// catalog adds the edits to nodes, services and checks.
func (p *plan) catalog(body any) {
	switch b := body.(type) {
	case *wire.RegisterRequest:
		stored := p.view.StoredNode(b.Node)
		p.essential = stored != nil && b.Service == nil && len(b.Checks) == 0 // an agent that has joined describes its node
		if stored == nil || !b.SkipNodeUpdate {
			put(p, foldedID("node", "", b.Node), stored, &wire.Node{
				ID: b.ID, Node: b.Node, Address: b.Address, Datacenter: b.Datacenter, TaggedAddresses: b.TaggedAddresses, Meta: b.NodeMeta, Locality: b.Locality,
			})
		}
		if b.Service != nil {
			p.service(wire.CatalogSet, b.Node, b.Service)
		}
		for _, c := range b.Checks {
			p.check(wire.CatalogSet, *c)
		}
	case *wire.TxnRequest:
		for _, op := range b.Ops {
			switch {
			case op == nil:
			case op.Node != nil && sets(op.Node.Verb):
				stored := p.view.StoredNode(op.Node.Node.Node)
				put(p, foldedID("node", "", op.Node.Node.Node), stored, &op.Node.Node)
			case op.Service != nil && op.Service.Verb != wire.CatalogGet:
				p.service(op.Service.Verb, op.Service.Node, &op.Service.Service)
			case op.Check != nil && op.Check.Verb != wire.CatalogGet:
				p.check(op.Check.Verb, op.Check.Check)
			}
		}
	}
}

func sets(op wire.CatalogOp) bool { return op == wire.CatalogSet || op == wire.CatalogCAS }

func (p *plan) service(op wire.CatalogOp, node string, s *wire.NodeService) {
	id := foldedID("service", node, s.ID)
	stored := p.view.StoredService(node, s.ID)
	if !sets(op) {
		put(p, id, stored, nil)
		if stored != nil {
			for c := range p.view.InstanceChecks(node, s.ID) {
				if id := foldedID("check", node, c.CheckID); current(p, id, c) == c {
					put(p, id, c, nil)
				}
			}
		}
		return
	}
	put(p, id, stored, s)
	// Each check copies the new tags with its next health update, which is never rejected. The copies are charged now.
	if stored != nil && tagBytes(s.Tags) > tagBytes(stored.Tags) {
		for c := range p.view.InstanceChecks(node, s.ID) {
			id := foldedID("check", node, c.CheckID)
			if now := current(p, id, c); now != nil {
				tagged := *now
				tagged.ServiceTags = s.Tags
				put(p, id, c, &tagged)
			}
		}
	}
}

func (p *plan) check(op wire.CatalogOp, c wire.HealthCheck) {
	id := foldedID("check", c.Node, c.CheckID)
	stored := p.view.StoredCheck(c.Node, c.CheckID)
	if !sets(op) {
		put(p, id, stored, nil)
		return
	}
	if c.ServiceID != "" {
		s := p.view.StoredService(c.Node, c.ServiceID)
		if s = current(p, foldedID("service", c.Node, c.ServiceID), s); s != nil && p.tagCopies <= maxRequestTagCopies {
			c.ServiceName, c.ServiceTags = s.Service, s.Tags
			p.tagCopies += tagBytes(s.Tags)
		}
	}
	now := current(p, id, stored)
	if c.CheckID == wire.MaintenanceID(c.ServiceID) && now == stored && checkBytes(&c)+int64(len(c.Output)) <= freeMaintenance {
		return
	}
	if now != nil && now.ServiceID == c.ServiceID { // the parts that a health update changes are not charged
		if len(c.Status) <= len(wire.HealthCritical) {
			c.Status = now.Status
		}
		if len(c.Output) <= freeOutput {
			c.Output = now.Output
		}
		if c.ServiceID != "" && c.ServiceName == now.ServiceName {
			c.ServiceTags = now.ServiceTags
		}
	}
	put(p, id, stored, &c)
}
