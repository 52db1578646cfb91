package apply

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/definition"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

type catalogChange = change[*catalogItem]

// maxCatalogOps is the number of operations in one transaction. A service can be much larger than a typical key.
const maxCatalogOps = 64

func (s *nodeSection) plan(_ context.Context, p *plan) error {
	env, owners := leaderEnv(state.NewStore().View()), map[string]string{} // nodes by ID
	for _, n := range s.listed {
		owners[strings.ToLower(n.ID)] = n.Node
	}
	s.prepare(p, func(next, was *catalogObject) error {
		item := next.value
		var err error
		switch {
		case item.Node != nil:
			err = s.checkNode(item.Node, owners)
		case item.Service != nil && item.Service.Service == "":
			err = errors.New("the service has no name; set Service")
		case item.Service != nil:
			err = cmp.Or(definition.PortRange(item.Service), wire.ValidateWeights(item.Service.Weights), wire.ValidateServiceMeta(item.Service.Kind, item.Service.Meta))
		case item.Check.CheckID == "":
			err = errors.New("the check has no name; set CheckID or Name")
		case item.Check.Status != "" && !next.file.isSnapshot() && !wire.ValidStatus(item.Check.Status):
			err = fmt.Errorf("invalid Status %q; use passing, warning or critical", item.Check.Status)
		case was != nil:
			item.Check.Status, item.Check.Output = was.value.Check.Status, was.value.Check.Output
		}
		alone := item.registration()
		if alone.Check != nil {
			alone.Check.ServiceID = "" // see checkService
		}
		_, invalid := endpoint.Register.Prepare(env, alone, new(struct{}))
		return cmp.Or(err, invalid)
	})
	for _, o := range s.source.sorted() {
		p.problems.add(o.fail(s.checkService(o.value, p.prune)))
	}
	manages := func(o *catalogObject) bool {
		return s.source.get(nodePath(o.value.node)) != nil || p.has(nodePath(o.value.node))
	}
	kept, deleted := map[string][]catalogChange{}, map[string][]catalogChange{}
	for _, c := range s.compare(p, manages, showContent) {
		byNode, node := kept, identity.Fold(c.object().value.node)
		if c.next == nil {
			byNode = deleted
		}
		byNode[node] = append(byNode[node], c)
	}
	for _, byNode := range []map[string][]catalogChange{kept, deleted} { // a service that moves must not be missing on both nodes
		for _, node := range slices.Sorted(maps.Keys(byNode)) {
			slices.SortStableFunc(byNode[node], compareCatalogChanges)
			for some := range slices.Chunk(byNode[node], maxCatalogOps) {
				p.steps = append(p.steps, rehearsed(writesOf(some), func(ctx context.Context, rehearsal bool) error {
					return p.cluster.writeCatalog(ctx, some, rehearsal)
				}))
			}
		}
	}
	return nil
}

// checkNode returns an error if writing a node would replace another node, or change an agent's.
func (s *nodeSection) checkNode(n *wire.Node, owners map[string]string) error {
	id := strings.ToLower(n.ID)
	switch owner, taken := owners[id]; {
	case s.agents[canonical(nodePath(n.Node))] || isSynced(n):
		return errors.New("the node belongs to an agent or a controller, which would undo any change; register its services there")
	case id != "" && taken && !identity.Equal(owner, n.Node):
		return fmt.Errorf("the ID %q belongs to the node %s, which would be replaced; change or remove the ID", n.ID, owner)
	case n.Datacenter != "" && len(s.listed) > 0 && !strings.EqualFold(n.Datacenter, s.listed[0].Datacenter):
		return fmt.Errorf("the Datacenter is %q, not %s; remove it, and select the datacenter with -datacenter", n.Datacenter, s.listed[0].Datacenter)
	}
	owners[id] = n.Node
	return nil
}

// checkService returns an error if a check's service will not exist.
func (s *nodeSection) checkService(item *catalogItem, prune bool) error {
	if item.Check == nil || item.Check.ServiceID == "" {
		return nil
	}
	if path := servicePath(item.node, item.Check.ServiceID); s.source.get(path) == nil && (prune || s.cluster.get(path) == nil) {
		return fmt.Errorf("the node has no service with the ID %q; add it to Services", item.Check.ServiceID)
	}
	return nil
}

// compareCatalogChanges orders the changes of one node: the node, and each service followed by its checks. Deletions are in reverse.
func compareCatalogChanges(a, b catalogChange) int {
	position := func(c catalogChange) string {
		switch item := c.object().value; {
		case item.Service != nil:
			return "1" + identity.Fold(item.Service.ID)
		case item.Check != nil:
			return "1" + identity.Fold(item.Check.ServiceID) + "\x00"
		default:
			return "0"
		}
	}
	if a.next == nil {
		a, b = b, a
	}
	return strings.Compare(position(a), position(b))
}

// registration returns a request that writes only this item.
func (item *catalogItem) registration() *wire.RegisterRequest {
	r := &wire.RegisterRequest{Node: item.node, SkipNodeUpdate: item.Node == nil}
	switch n := item.Node; {
	case n != nil:
		r.ID, r.Address, r.TaggedAddresses, r.NodeMeta, r.Locality = n.ID, n.Address, n.TaggedAddresses, n.Meta, n.Locality
	case item.Service != nil:
		r.Service = new(*item.Service)
	default:
		r.Check = new(*item.Check)
	}
	return r
}

// catalogOp is an operation of a transaction, as the HTTP API reads it.
type catalogOp struct {
	Node    *wire.TxnNodeOp    `json:",omitempty"`
	Service *wire.TxnServiceOp `json:",omitempty"`
	Check   *wire.TxnCheckOp   `json:",omitempty"`
}

func operationOf(c catalogChange, rehearsal bool) (op catalogOp) {
	verb, index := wire.CatalogCAS, wire.RaftIndex{ModifyIndex: indexFor(c.was, rehearsal)}
	if c.next == nil {
		verb = wire.CatalogDeleteCAS
	}
	switch item := c.object().value; {
	case item.Node != nil:
		op.Node = &wire.TxnNodeOp{Verb: verb, Node: *item.Node}
		op.Node.Node.RaftIndex = index
	case item.Service != nil:
		op.Service = &wire.TxnServiceOp{Verb: verb, Node: item.node, Service: *item.Service}
		op.Service.Service.RaftIndex = index
	default:
		op.Check = &wire.TxnCheckOp{Verb: verb, Check: *item.Check}
		op.Check.Check.Node, op.Check.Check.Type, op.Check.Check.RaftIndex = item.node, item.Check.Definition.Type(), index
		op.Check.Check.Status = cmp.Or(item.Check.Status, api.HealthCritical)
	}
	return op
}

// writeCatalog makes changes to one node in a transaction. Consul's agents drop some fields there, such as a service's tagged addresses,
// so it then registers the items that were not stored whole.
func (c *cluster) writeCatalog(ctx context.Context, changes []catalogChange, rehearsal bool) error {
	ops := make([]json.RawMessage, len(changes))
	for i, change := range changes {
		ops[i] = json.RawMessage(document(operationOf(change, rehearsal))) // Consul rejects some fields even if they are empty
	}
	results, err := transact(ctx, c, ops, rehearsal, func(i int, err error) error { return changes[i].object().fail(err) })
	if err != nil || rehearsal {
		return err
	}
	stored := map[string]bool{}
	for _, r := range results {
		o := newCatalogObject(changes[0].object().value.node, *r)
		stored[canonical(o.path)+o.content] = true
	}
	for _, change := range changes {
		if o := change.next; o != nil && !stored[canonical(o.path)+o.content] {
			if _, err := c.Raw().Write("/v1/catalog/register", json.RawMessage(document(o.value.registration())), nil, writeOptions(ctx, "")); err != nil {
				return o.fail(err)
			}
		}
	}
	return nil
}
