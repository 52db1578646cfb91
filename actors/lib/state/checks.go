package state

import (
	"fmt"
	"iter"
	"maps"
	"reflect"
	"slices"

	"github.com/hashicorp/go-memdb"

	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// ensureCheckOn is EnsureCheck for a check in the registration of a node.
func (tx *Tx) ensureCheckOn(node string, check *wire.HealthCheck) error {
	if !identity.Equal(check.Node, node) {
		return fmt.Errorf("check node %q does not match node %q", check.Node, node)
	}
	if err := tx.EnsureCheck(check); err != nil {
		return fmt.Errorf("%w check on node %q: %w", ErrInsert, check.Node, err)
	}
	return nil
}

// EnsureCheck adds or changes a check. If the check is critical, the sessions that depend
// on it end.
func (tx *Tx) EnsureCheck(hc *wire.HealthCheck) error {
	if err := tx.checkName("check ID", hc.CheckID); err != nil {
		return err
	}
	node := tx.node(hc.Node)
	if node == nil {
		return ErrMissingNode
	}
	if hc.CheckID == "" && tx.sharesLog() && !tx.restoring {
		return errMissingCheckID
	}
	check := *hc
	if check.Status == "" {
		check.Status = wire.HealthCritical
	}
	if !tx.restoring {
		tx.ApplyActiveSession(&check)
	}
	var service *wire.NodeService
	if check.ServiceID != "" {
		row := first[nodeService](tx.tx, tableServices, byID, check.Node, check.ServiceID)
		if row == nil {
			return ErrMissingService
		}
		service = row.Service
		if !tx.restoring || check.ServiceName == "" { // a snapshot contains the name and tags from the time of the registration
			check.ServiceName, check.ServiceTags = row.Service.Service, row.Service.Tags
		}
	}
	if check.Status == wire.HealthCritical {
		tx.destroySessionsOf(check.Node, check.CheckID)
	}
	existing := first[wire.HealthCheck](tx.tx, tableChecks, byID, check.Node, check.CheckID)
	if existing != nil {
		if tx.sameCheck(existing, &check) {
			return nil
		}
		check.CreateIndex, check.ModifyIndex = existing.CreateIndex, tx.idx
	} else if !tx.restoring || check.CreateIndex == 0 {
		check.CreateIndex, check.ModifyIndex = tx.idx, tx.idx
	}
	tx.shareCheck(&check, node, service)
	tx.putCheck(existing, &check)
	return nil
}

// putCheck writes a check that is new or has changed. Its indexes are set. existing is the check that it replaces, or nil.
func (tx *Tx) putCheck(existing, check *wire.HealthCheck) {
	insert(tx.tx, tableChecks, check)
	tx.changed(ChecksInStatus, check.Status)
	if existing != nil {
		tx.changed(ChecksInStatus, existing.Status)
		tx.statusChanged(existing, check)
	}
	tx.raiseIndexesOfCheck(check)
	if existing != nil && (!identity.Equal(existing.ServiceID, check.ServiceID) || !identity.Equal(existing.ServiceName, check.ServiceName)) {
		tx.raiseIndexesOfCheck(existing) // the check belonged to another service before
	}
}

// raiseIndexesOfCheck raises the indexes of all services whose health includes a check:
// its own service or, for a check of the node, every service on the node.
func (tx *Tx) raiseIndexesOfCheck(check *wire.HealthCheck) {
	idx := tx.idx
	if tx.restoring {
		idx = check.ModifyIndex
	}
	tx.raiseIndexesTo(idx, tableChecks, nodeChecksPrefix+check.Node)
	tx.markStale(check.Node, check.ServiceID)
	if check.ServiceID == "" {
		tx.raiseIndexesOfServices(idx, check.Node)
		return
	}
	row := first[nodeService](tx.tx, tableServices, byID, check.Node, check.ServiceID)
	if row != nil {
		tx.raiseIndexesTo(idx, servicePrefix+row.Service.Service)
	}
	if name := check.ServiceName; name != "" && !tx.restoring && (row == nil || !identity.Equal(row.Service.Service, name)) {
		// The service was renamed, and its check keeps the old name until it is registered again.
		tx.changed(Instances, name)
		if tx.ServiceExists(name) {
			tx.raiseIndexesTo(idx, servicePrefix+name)
		} else {
			tx.raiseIndexesTo(idx, serviceExtinction)
		}
	}
}

// DeleteCheck deletes a check and ends the sessions that depend on it. It does nothing if
// there is no such check.
func (tx *Tx) DeleteCheck(node, id string) {
	check := first[wire.HealthCheck](tx.tx, tableChecks, byID, node, id)
	if check == nil {
		return
	}
	remove(tx.tx, tableChecks, check)
	tx.changed(ChecksInStatus, check.Status)
	tx.raiseIndexesOfCheck(&wire.HealthCheck{Node: check.Node, ServiceID: check.ServiceID, ServiceName: check.ServiceName})
	tx.destroySessionsOf(node, id)
}

// sameCheck reports whether two checks are equal, apart from their indexes and the case
// of their nodes' names.
func sameCheck(a, b *wire.HealthCheck) bool {
	return identity.Equal(a.Node, b.Node) &&
		a.CheckID == b.CheckID &&
		a.Name == b.Name &&
		a.Status == b.Status &&
		a.Notes == b.Notes &&
		a.Output == b.Output &&
		a.ServiceID == b.ServiceID &&
		a.ServiceName == b.ServiceName &&
		a.Type == b.Type &&
		a.Interval == b.Interval &&
		a.Timeout == b.Timeout &&
		a.ExposedPort == b.ExposedPort &&
		a.PeerName == b.PeerName &&
		slices.Equal(a.ServiceTags, b.ServiceTags) &&
		sameDefinition(&a.Definition, &b.Definition)
}

func sameDefinition(a, b *wire.HealthCheckDefinition) bool {
	if isZero(a) && isZero(b) {
		return true
	}
	x, y := *a, *b
	if !slices.Equal(x.ScriptArgs, y.ScriptArgs) || !maps.EqualFunc(x.Header, y.Header, slices.Equal[[]string]) {
		return false
	}
	x.ScriptArgs, y.ScriptArgs, x.Header, y.Header = nil, nil, nil, nil
	return reflect.DeepEqual(x, y)
}

// NodeCheck returns the check of that ID on a node, or nil.
func (q *Queries) NodeCheck(ws memdb.WatchSet, node, id string) (uint64, *wire.HealthCheck) {
	ch, check := firstWatch[wire.HealthCheck](q.tx, tableChecks, byID, node, id)
	watch(ws, ch)
	return q.nodeChecksIndex(node), check
}

// StoredCheck is NodeCheck without the index, which takes a second lookup.
func (q *Queries) StoredCheck(node, id string) *wire.HealthCheck {
	return first[wire.HealthCheck](q.tx, tableChecks, byID, node, id)
}

// NodeChecks returns the checks on a node, including those of its services, sorted by ID.
func (q *Queries) NodeChecks(ws memdb.WatchSet, node string) (uint64, wire.HealthChecks) {
	ch, all := scanWatch[wire.HealthCheck](q.tx, tableChecks, byNode, node)
	watch(ws, ch)
	return q.nodeChecksIndex(node), slices.Collect(all)
}

func (q *Queries) nodeChecksIndex(node string) uint64 {
	if idx := q.maxIndex(nodeChecksPrefix + node); idx > 0 {
		return idx
	}
	return q.maxIndex(nodeExtinction)
}

// ServiceChecks returns the checks of all instances of a service on nodes whose metadata
// matches all filters.
func (q *Queries) ServiceChecks(ws memdb.WatchSet, service string, filters map[string]string) (uint64, wire.HealthChecks) {
	ch, all := scanWatch[wire.HealthCheck](q.tx, tableChecks, byService, service)
	watch(ws, ch)
	idx, _ := q.serviceIndex(service, q.ServiceExists(service))
	return idx, q.checksOnNodes(ws, all, filters)
}

// ChecksInState returns the checks with a status, or all checks for wire.HealthAny, on
// nodes whose metadata matches all filters.
func (q *Queries) ChecksInState(ws memdb.WatchSet, status string, filters map[string]string) (uint64, wire.HealthChecks) {
	index, args := byStatus, []string{status}
	if status == wire.HealthAny {
		index, args = byID+prefixOf, nil
	}
	ch, all := scanWatch[wire.HealthCheck](q.tx, tableChecks, index, args...)
	watch(ws, ch)
	idx := q.maxIndex(tableChecks)
	if len(filters) > 0 {
		idx = max(idx, q.maxIndex(tableNodes))
	}
	return idx, q.checksOnNodes(ws, all, filters)
}

// checksOnNodes returns the checks of nodes whose metadata matches all filters. If
// there are filters, it watches the nodes.
func (q *Queries) checksOnNodes(ws memdb.WatchSet, checks iter.Seq[*wire.HealthCheck], filters map[string]string) (found wire.HealthChecks) {
	if len(filters) == 0 {
		return slices.Collect(checks)
	}
	all, _ := scanWatch[wire.Node](q.tx, tableNodes, byID+prefixOf)
	for check := range checks {
		ch, node := firstWatch[wire.Node](q.tx, tableNodes, byID, check.Node)
		watchOr(ws, ch, all)
		if node != nil && wire.SatisfiesMeta(node.Meta, filters) {
			found = append(found, check)
		}
	}
	return found
}
