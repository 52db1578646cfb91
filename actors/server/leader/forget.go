package leader

import (
	"context"
	"errors"
	"slices"

	"github.com/actor-consul/consul/actors/lib/dispatch"
	"github.com/actor-consul/consul/actors/lib/endpoint"
	"github.com/actor-consul/consul/actors/lib/peerset"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// Forget deregisters a node that has left the pool for good. It returns the status of the node's Serf check, or "" if it finds none.
// It leaves the node alone unless that is critical: such a node is a member, or was registered by a program. It calls before first,
// and returns its error without a status.
func Forget(ctx context.Context, a dispatch.Access, datacenter, node string, before func() error) (health string, err error) {
	args := &wire.NodeSpecificRequest{Datacenter: datacenter, Node: node}
	var checks wire.IndexedHealthChecks
	if err := dispatch.Read(ctx, a, endpoint.NodeChecks, args, &checks); err != nil {
		return "", err
	}
	if i := slices.IndexFunc(checks.HealthChecks, func(c *wire.HealthCheck) bool { return c.CheckID == wire.SerfCheckID }); i >= 0 {
		health = checks.HealthChecks[i].Status
	}
	if health != wire.HealthCritical {
		return health, nil
	}
	if err := before(); err != nil {
		return "", err
	}
	gone := &wire.DeregisterRequest{Datacenter: datacenter, Node: node}
	return health, dispatch.Write(ctx, a, endpoint.Deregister, gone, new(struct{}))
}

// RemoveForgottenPeer removes a node from the peer set if it is silent, and not in the leader's gossip pool. A leader that has restarted
// since a server failed ignores that server's leave, and only the catalog still has its ID.
func RemoveForgottenPeer(ctx context.Context, a dispatch.Access, datacenter, node string) error {
	latest := &wire.DCSpecificRequest{Datacenter: datacenter}
	latest.UseCache = true // most nodes are client agents, and not worth a poll of the servers
	var state wire.AutopilotState
	if err := dispatch.Do(ctx, a, dispatch.AutopilotState, latest, &state); err != nil {
		return err
	}
	var found wire.IndexedNodeServices
	err := dispatch.Read(ctx, a, endpoint.NodeServices, &wire.NodeSpecificRequest{Datacenter: datacenter, Node: node}, &found)
	if err != nil || found.NodeServices == nil {
		return err
	}
	id := string(found.NodeServices.Node.ID)
	remove, err := forgotten(state.Servers[id])
	if !remove {
		return err
	}
	return dispatch.Do(ctx, a, dispatch.RaftRemovePeerByID, &wire.RaftRemovePeerRequest{Datacenter: datacenter, ID: id}, new(struct{}))
}

var errUndecided = errors.New("the node is a server that may still be running, or the leader is new; try again in a few seconds")

// forgotten reports whether the leader knows a peer neither from gossip nor from Raft. A new leader counts no peer as silent yet.
func forgotten(peer *wire.AutopilotServerState) (bool, error) {
	switch {
	case peer == nil, peer.Server.NodeStatus != string(messages.MemberNone), peer.Health.Healthy:
		return false, nil
	case peer.Health.Reason == peerset.Silent:
		return true, nil
	default:
		return false, errUndecided
	}
}
