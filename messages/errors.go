package messages

import (
	"errors"

	"github.com/actor-consul/consul/messages/wire"
)

// The errors with which an actor refuses a request. The requester finds them in a
// Result or in the Err field of an answer.
var (
	// ErrUnavailable is returned when the actor that should answer is not running: it
	// has not started yet, is restarting, or has stopped.
	ErrUnavailable = wire.NewError("an actor of this agent is not running; try again in a moment")

	// ErrCrashed is returned when the actor failed while it handled the request.
	// Whether the request took effect is unknown.
	ErrCrashed = wire.NewError("an actor of this agent failed on the request and is restarting; whether the request took effect is unknown")

	// ErrNoLeader is returned when a request needs the leader and none is known.
	// Clients match the text.
	ErrNoLeader = wire.ErrNoLeader

	// ErrNotLeader is returned when a follower receives a request that only the
	// leader can carry out. The sender forwards the request to the leader.
	ErrNotLeader = wire.NewError("node is not the leader")

	// ErrUnknownMember is the error of a ForceLeave for a name that is not in the pool. Consul's clients match the text.
	ErrUnknownMember = wire.NewError("agent: No node found with name")

	// ErrLeadershipLost is returned when the server loses leadership while it commits
	// a write. Whether the write took effect is unknown.
	ErrLeadershipLost = wire.NewError("leadership lost while committing log")

	// ErrOutcomeUnknown is returned when a write was sent to a server, and no valid response came.
	ErrOutcomeUnknown = wire.NewError("the server has not answered; whether the request took effect is unknown")

	// ErrOverloaded is returned when an actor has too many requests in flight. The
	// request had no effect.
	ErrOverloaded = wire.NewError("too many requests in flight; try again")

	// ErrManagedKeys is the reply to ChangeKeyring on an agent that gets its gossip keys from the servers.
	ErrManagedKeys = wire.NewError("the servers manage the gossip keys; " +
		"check them with `consul credentials list`, and replace them with `consul credentials rotate-gossip-key`")

	// ErrNoWANPool is returned for a WAN join or force-leave on a server without that pool.
	ErrNoWANPool = wire.NewError("this server has no WAN pool: ports.serf_wan is -1, as it always is in a secure cluster; " +
		"use cluster peering, or set that port if the cluster is not secure")

	// ErrLeaving is returned when the agent is leaving or stopping and accepts no new
	// requests.
	ErrLeaving = wire.NewError("the agent is leaving")

	// ErrRemovedLater is returned when a leader that runs Consul does not let this server
	// remove itself from the peer set. It removes every server that leaves the pool.
	ErrRemovedLater = errors.New("the leader removes this server from the peer set when it has left the pool")

	// ErrNotServer is returned when a client agent receives a request that only a
	// server can answer.
	ErrNotServer = errors.New("this agent is a client; ask a server")
)
