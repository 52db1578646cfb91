package leader

import (
	"context"
	"errors"
	"slices"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/peerset"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// FailedNodeID returns the ID that the catalog has for a node whose Serf check is critical, and otherwise "".
func FailedNodeID(ctx context.Context, a dispatch.Access, datacenter, node string) (string, error) {
	health, err := readSerfCheck(ctx, a, datacenter, node)
	if health != wire.HealthCritical {
		return "", err
	}
	found, err := readNode(ctx, a, datacenter, node)
	if found == nil {
		return "", err
	}
	return string(found.ID), nil
}

// readNode returns nil if the catalog has no such node, or if the token cannot read it.
func readNode(ctx context.Context, a dispatch.Access, datacenter, nameOrID string) (*wire.Node, error) {
	var found wire.IndexedNodeServices
	err := dispatch.Read(ctx, a, endpoint.NodeServices, &wire.NodeSpecificRequest{Datacenter: datacenter, Node: nameOrID}, &found)
	if err != nil || found.NodeServices == nil {
		return nil, err
	}
	return found.NodeServices.Node, nil
}

// Renamed reports whether a server that has not left has the node's ID under another name. The pool may be nil.
func Renamed(pool *messages.PoolView, node, id string) bool {
	return pool != nil && slices.ContainsFunc(pool.Members, func(m messages.Member) bool {
		s, isServer := m.Server()
		return isServer && s.ID == id && m.Name != node && m.Status != messages.MemberLeft
	})
}

// RemoveForgottenPeer removes a server from the peer set if it is silent, and not in the leader's gossip pool. A leader that has
// restarted since a server failed ignores that server's leave. The peer stays if the catalog has its ID under another name.
func RemoveForgottenPeer(ctx context.Context, a dispatch.Access, datacenter, node, id string) (removed bool, err error) {
	owner, err := readNode(ctx, a, datacenter, id)
	if err != nil || owner != nil && !identity.Equal(owner.Node, node) {
		return false, err
	}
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
	case peer.Health.Silent, peer.Health.Reason == peerset.Silent: // a leader of 0.9.0 sends only the text
		return true, nil
	default:
		return false, errUndecided
	}
}
