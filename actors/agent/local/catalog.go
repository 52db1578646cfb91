package local

import (
	"context"
	"fmt"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// ReadNode returns what the catalog has of a node, to compare it with what is registered at
// this agent.
func ReadNode(ctx context.Context, a dispatch.Access, datacenter, node string) (*wire.NodeServices, wire.HealthChecks, error) {
	args := &wire.NodeSpecificRequest{Datacenter: datacenter, Node: node}
	var services wire.IndexedNodeServices
	if err := dispatch.Read(ctx, a, endpoint.NodeServices, args, &services); err != nil {
		return nil, nil, fmt.Errorf("read this node's services: %w", err)
	}
	if found := services.NodeServices; found != nil && found.Node != nil && !identity.Equal(found.Node.Node, node) {
		services.NodeServices = nil // an unregistered name such as "db" also matches the start of another node's ID
	}
	var checks wire.IndexedHealthChecks
	if err := dispatch.Read(ctx, a, endpoint.NodeChecks, args, &checks); err != nil {
		return nil, nil, fmt.Errorf("read this node's checks: %w", err)
	}
	return services.NodeServices, checks.HealthChecks, nil
}
