package leader

import (
	"context"
	"errors"

	"github.com/actor-consul/consul/actors/lib/dispatch"
	"github.com/actor-consul/consul/actors/lib/endpoint"
	"github.com/actor-consul/consul/actors/lib/peerset"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// FailedNodeID returns the ID that the catalog has for a node whose Serf check is critical, and otherwise "".
func FailedNodeID(ctx context.Context, a dispatch.Access, datacenter, node string) (string, error) {
	health, err := readSerfCheck(ctx, a, datacenter, node)
	if health != wire.HealthCritical {
		return "", err
	}
	var found wire.IndexedNodeServices
	err = dispatch.Read(ctx, a, endpoint.NodeServices, &wire.NodeSpecificRequest{Datacenter: datacenter, Node: node}, &found)
	if err != nil || found.NodeServices == nil {
		return "", err
	}
	return string(found.NodeServices.Node.ID), nil
}

// RemoveForgottenPeer removes a server from the peer set if it is silent, and not in the leader's gossip pool. A leader that has
// restarted since a server failed ignores that server's leave.
func RemoveForgottenPeer(ctx context.Context, a dispatch.Access, datacenter, id string) (removed bool, err error) {
	// The cached state spares a poll of the servers if the ID is a client agent's. The poll notices a server that has just returned.
	for _, cached := range []bool{true, false} {
		request := &wire.DCSpecificRequest{Datacenter: datacenter}
		request.UseCache = cached
		var state wire.AutopilotState
		if err := dispatch.Do(ctx, a, dispatch.AutopilotState, request, &state); err != nil {
			return false, err
		}
		if remove, err := forgotten(state.Servers[id]); !remove {
			return false, err
		}
	}
	err = dispatch.Do(ctx, a, dispatch.RaftRemovePeerByID, &wire.RaftRemovePeerRequest{Datacenter: datacenter, ID: id}, new(struct{}))
	return err == nil, err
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
