package leader

import (
	"context"
	"maps"
	"slices"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/healthtag"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// CatalogOf returns what the leader looks up in a view of the state.
func CatalogOf(view *state.View) Catalog { return catalog{view} }

type catalog struct{ view *state.View }

// NodeEntry implements Catalog.
func (c catalog) NodeEntry(name string) (*wire.Node, *wire.HealthCheck, *wire.NodeService) {
	node := c.view.StoredNode(name)
	if node == nil {
		return nil, nil, nil
	}
	return node, c.view.StoredCheck(name, wire.SerfCheckID), c.view.StoredService(name, wire.ConsulServiceID)
}

// NodeName implements Catalog.
func (c catalog) NodeName(id string) (name string, found bool) {
	_, node := c.view.NodeByID(nil, id)
	if node == nil {
		return "", false
	}
	return node.Node, true
}

// MonitoredNodes implements Catalog.
func (c catalog) MonitoredNodes() []string {
	_, checks := c.view.ChecksInState(nil, wire.HealthAny, nil)
	var names []string
	for _, check := range checks {
		if check.CheckID == wire.SerfCheckID {
			names = append(names, check.Node)
		}
	}
	return names
}

// Instances implements Catalog.
func (c catalog) Instances(node string) []string {
	_, found := c.view.NodeServices(nil, node)
	if found == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(found.Services)), func(id string) bool { return id == wire.ConsulServiceID })
}

// ReportedChecks implements Catalog.
func (c catalog) ReportedChecks() map[string]wire.HealthChecks {
	byNode := map[string]wire.HealthChecks{}
	for _, status := range []string{wire.HealthWarning, wire.HealthCritical} {
		_, checks := c.view.ChecksInState(nil, status, nil)
		for _, check := range checks {
			if healthtag.IsCheck(check.CheckID) {
				node := identity.Fold(check.Node)
				byNode[node] = append(byNode[node], check)
			}
		}
	}
	return byNode
}

// NewestTombstone implements Catalog.
func (c catalog) NewestTombstone() uint64 {
	_, newest := c.view.Tombstones()
	return newest
}

// Forget deregisters a node that has left the pool for good. It returns the status of the node's Serf check, or "" if it finds none.
// It leaves the node alone unless that is critical: such a node is a member, or was registered by a program.
func Forget(ctx context.Context, a dispatch.Access, datacenter, node string) (health string, err error) {
	health, err = readSerfCheck(ctx, a, datacenter, node)
	if health != wire.HealthCritical {
		return health, err
	}
	gone := &wire.DeregisterRequest{Datacenter: datacenter, Node: node}
	return health, dispatch.Write(ctx, a, endpoint.Deregister, gone, new(struct{}))
}

func readSerfCheck(ctx context.Context, a dispatch.Access, datacenter, node string) (health string, err error) {
	var checks wire.IndexedHealthChecks
	if err := dispatch.Read(ctx, a, endpoint.NodeChecks, &wire.NodeSpecificRequest{Datacenter: datacenter, Node: node}, &checks); err != nil {
		return "", err
	}
	if i := slices.IndexFunc(checks.HealthChecks, func(c *wire.HealthCheck) bool { return c.CheckID == wire.SerfCheckID }); i >= 0 {
		health = checks.HealthChecks[i].Status
	}
	return health, nil
}
