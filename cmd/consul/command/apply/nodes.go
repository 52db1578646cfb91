package apply

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// nodeSection handles nodes/. A node, each of its services and each of its checks are separate objects, so that none is deleted without
// -prune. A node with a serfHealth check belongs to an agent.
type nodeSection struct {
	sides[*catalogItem]
	listed wire.Nodes      // all nodes that the token can see
	agents map[string]bool // the nodes of agents and controllers, by canonical path
}

// catalogItem is a node, or a service or check on it, in the form of a transaction's result.
type catalogItem struct {
	wire.TxnResult
	node string
}

type catalogObject = object[*catalogItem]

// nodeFile is the body of a catalog registration that can have several services.
type nodeFile struct {
	ID, Node, Address, Datacenter string
	TaggedAddresses, NodeMeta     map[string]string
	Locality                      *wire.Locality
	Service                       *wire.NodeService
	Services                      []*wire.NodeService
	Check                         *wire.HealthCheck
	Checks                        wire.HealthChecks
}

// esmCheckID is the check that consul-esm adds to the nodes that it probes.
const esmCheckID = "externalNodeHealth"

// nodePath escapes slashes, so that no node has the path of another node's service.
func nodePath(node string) string { return nodesDir + strings.ReplaceAll(node, "/", "%2F") }

// isSynced reports whether a controller registers a node, as consul-k8s and consul-ecs do for their workloads.
func isSynced(n *wire.Node) bool {
	return n.Meta["synthetic-node"] == "true" || n.Meta["external-source"] == "kubernetes"
}

// fileOf returns the fields of a node's file.
func fileOf(n *wire.Node) *nodeFile {
	return &nodeFile{ID: n.ID, Node: n.Node, Address: n.Address, TaggedAddresses: n.TaggedAddresses, NodeMeta: n.Meta, Locality: n.Locality}
}

func servicePath(node, id string) string { return nodePath(node) + "/services/" + id }

// newCatalogObject returns the object for a node, service or check. Its value omits what the servers derive.
func newCatalogObject(node string, r wire.TxnResult) *catalogObject {
	o := &catalogObject{value: &catalogItem{node: node}}
	switch {
	case r.Node != nil:
		unnamed := fileOf(r.Node)
		unnamed.Node = "" // the servers ignore a change of its case
		o.value.Node, o.path, o.index, o.content = r.Node, nodePath(node), r.Node.ModifyIndex, document(unnamed)
	case r.Service != nil:
		s := *r.Service
		s.ID, s.RaftIndex, s.TaggedAddresses = cmp.Or(s.ID, s.Service), wire.RaftIndex{}, maps.Clone(s.TaggedAddresses)
		s.Weights, s.LocallyRegisteredAsSidecar = cmp.Or(s.Weights, &wire.Weights{Passing: 1, Warning: 1}), false
		s.FillDefaultPorts()
		maps.DeleteFunc(s.TaggedAddresses, func(tag string, _ wire.ServiceAddress) bool {
			return strings.HasPrefix(tag, wire.TaggedAddressVirtualIP)
		})
		o.value.Service, o.path, o.index, o.content = &s, servicePath(node, s.ID), r.Service.ModifyIndex, document(&s)
	default:
		c := r.Check
		declared := wire.HealthCheck{CheckID: cmp.Or(c.CheckID, c.Name), Name: c.Name, Notes: c.Notes, ServiceID: c.ServiceID, Definition: c.Definition}
		o.path, o.index, o.content = nodePath(node)+"/checks/"+declared.CheckID, c.ModifyIndex, document(&declared)
		declared.Status, declared.Output = c.Status, c.Output // a monitor changes them, so they are not compared
		o.value.Check = &declared
	}
	return o
}

// objectsOf returns the objects of a node, without the checks that are not configuration.
func objectsOf(n *wire.Node, services []*wire.NodeService, checks wire.HealthChecks) []*catalogObject {
	all := []*catalogObject{newCatalogObject(n.Node, wire.TxnResult{Node: n})}
	for _, s := range services {
		all = append(all, newCatalogObject(n.Node, wire.TxnResult{Service: s}))
	}
	for _, c := range checks {
		if c.CheckID != esmCheckID && !c.MarksMaintenance() {
			all = append(all, newCatalogObject(n.Node, wire.TxnResult{Check: c}))
		}
	}
	return all
}

func isSerfCheck(c *wire.HealthCheck) bool { return c.CheckID == wire.SerfCheckID }

func (s *nodeSection) dir() string { return nodesDir }
func (s *nodeSection) records() []wire.MessageType {
	return []wire.MessageType{wire.RegisterRequestType}
}

func (s *nodeSection) offer(n *wire.Node, services []*wire.NodeService, checks wire.HealthChecks, f *file, sc *scope) (err error) {
	if sc.selects(nodePath(n.Node), f.path) {
		for _, o := range objectsOf(n, services, checks) {
			err = cmp.Or(err, s.source.declare(o, f))
		}
	}
	return err
}

func (s *nodeSection) load(f *file, sc *scope) error {
	name, ok := nameIn(nodesDir, f.path, ".json")
	if !ok {
		return errors.New("unknown file; nodes/ holds NAME.json")
	}
	n := nodeFile{Node: path.Base(name)}
	if err := decode(f, &n); err != nil {
		return err
	}
	services := slices.DeleteFunc(append(n.Services, n.Service), func(s *wire.NodeService) bool { return s == nil })
	checks := slices.DeleteFunc(append(n.Checks, n.Check), func(c *wire.HealthCheck) bool { return c == nil })
	if slices.ContainsFunc(checks, isSerfCheck) {
		return fmt.Errorf("the check %q marks an agent's node; remove it", wire.SerfCheckID)
	}
	node := &wire.Node{ID: n.ID, Node: n.Node, Address: n.Address, Datacenter: n.Datacenter, TaggedAddresses: n.TaggedAddresses, Meta: n.NodeMeta, Locality: n.Locality}
	return s.offer(node, services, checks, f, sc)
}

func (s *nodeSection) restore(f *file, view *state.View, sc *scope) (err error) {
	_, nodes := view.Nodes(nil, nil)
	for _, n := range nodes {
		if _, checks := view.NodeChecks(nil, n.Node); !slices.ContainsFunc(checks, isSerfCheck) && !isSynced(n) {
			_, list := view.NodeServiceList(nil, n.Node)
			elsewhere := *n
			elsewhere.Datacenter = ""
			err = cmp.Or(err, s.offer(&elsewhere, list.Services, checks, f, sc))
		}
	}
	return f.fail(err)
}

// nodeRead holds one node's services and checks.
type nodeRead struct {
	wire.NodeServiceList
	checks   wire.HealthChecks
	filtered bool
}

func (s *nodeSection) read(ctx context.Context, c *cluster, sc *scope) error {
	meta, err := c.Raw().Query("/v1/catalog/nodes", &s.listed, c.query(ctx, ""))
	if err != nil {
		return err
	}
	filtered := meta.ResultsFilteredByACLs
	if filtered && sc.needsAll(nodesDir) {
		return errHidden(nodesDir)
	}
	var serfChecks wire.HealthChecks
	onlySerf := c.query(ctx, "")
	onlySerf.Filter = fmt.Sprintf("CheckID == %q", wire.SerfCheckID)
	if _, err := c.Raw().Query("/v1/health/state/any", &serfChecks, onlySerf); err != nil {
		return err
	}
	s.agents = map[string]bool{}
	for _, check := range serfChecks {
		s.agents[canonical(nodePath(check.Node))] = true
	}
	for _, n := range s.listed {
		if isSynced(n) {
			s.agents[canonical(nodePath(n.Node))] = true
		}
	}
	external := slices.DeleteFunc(slices.Clone(s.listed), func(n *wire.Node) bool {
		return s.agents[canonical(nodePath(n.Node))] || s.source.get(nodePath(n.Node)) == nil && !sc.needsAll(nodePath(n.Node))
	})
	reads := make([]nodeRead, len(external))
	err = each(ctx, c.progress, "Reading nodes", external, func(ctx context.Context, i int, n *wire.Node) error { return reads[i].read(ctx, c, n.Node) })
	if err != nil {
		return err
	}
	for i, r := range reads {
		if filtered = filtered || r.filtered; r.filtered && (sc.prune || sc.exports) {
			return errHidden(nodePath(external[i].Node))
		}
		for _, o := range objectsOf(external[i], r.Services, r.checks) {
			s.cluster.put(o)
		}
	}
	if !filtered {
		return nil
	}
	return requireEach(ctx, c, s.missing(), func(item *catalogItem) acl.Right {
		if item.Service != nil {
			return acl.ServiceRead(item.Service.Service)
		}
		return acl.NodeRead(item.node)
	})
}

func (r *nodeRead) read(ctx context.Context, c *cluster, node string) error {
	services, err := c.Raw().Query("/v1/catalog/node-services/"+node, &r.NodeServiceList, c.query(ctx, ""))
	if err != nil {
		return err
	}
	if r.Node == nil || !identity.Equal(r.Node.Node, node) {
		return fmt.Errorf("the node %q is gone, or its name does not fit into a URL; run the command again, or select other nodes with -only", node)
	}
	checks, err := c.Raw().Query("/v1/health/node/"+node, &r.checks, c.query(ctx, ""))
	if err == nil {
		r.filtered = services.ResultsFilteredByACLs || checks.ResultsFilteredByACLs
	}
	return err
}

func (s *nodeSection) export(e *export, sc *scope) {
	files := map[string]*nodeFile{}
	for _, o := range s.cluster.sorted() { // a node precedes its services and checks
		switch item, f := o.value, files[identity.Fold(o.value.node)]; {
		case item.Node != nil && sc.selects(o.path):
			files[identity.Fold(item.node)] = fileOf(item.Node)
		case item.Service != nil:
			f.Services = append(f.Services, item.Service)
			e.objects++
		case item.Check != nil:
			item.Check.Output = ""
			if !wire.ValidStatus(item.Check.Status) { // it has the same effect
				item.Check.Status = wire.HealthCritical
			}
			f.Checks = append(f.Checks, item.Check)
			e.objects++
		}
	}
	for _, f := range files {
		e.addJSON(nodesDir, f.Node, document(f))
	}
}
