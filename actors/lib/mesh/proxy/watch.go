package proxy

import (
	"context"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/secret"
	"github.com/actor-consul/consul/messages/wire"
)

// WatchProxy subscribes to a proxy's config snapshot and its updates.
//
//	From:  grpc
//	Reply: Update, with each call of Deliver
type WatchProxy struct {
	messages.ToMesh
	Until context.Context // cancels the subscription; one update may still be in flight

	ID   string // the proxy's service ID
	Node string // its node in the catalog; "" if it is, or will be, registered with this agent
	// Service defines an unregistered proxy. ID and Node are then empty.
	Service *wire.NodeService
	// Token is the ACL token used to build the snapshot. A proxy that is registered with this agent uses its registration's token instead,
	// unless that token has been deleted.
	Token secret.Text

	// Stream is the xDS stream's status, for operators. Optional.
	Stream *messages.Published[messages.ProxyStream]
	// BuiltIn replaces Stream for a built-in proxy. Optional.
	BuiltIn *messages.Published[messages.ProxyStream]

	// Deliver must not block. It may be called from different goroutines, but never concurrently.
	Deliver func(Update)

	// Provisional is true while the token is not known to have service:write for the proxy. Such a stream does not count towards the
	// server's share of the proxies.
	Provisional bool
}

// Update is a proxy's latest state.
type Update struct {
	// Snapshot is nil while data that the proxy needs to start is missing.
	Snapshot *Snapshot
	// Unknown lists what the snapshot lacks and why, for operators. A later update may fill it in.
	Unknown []string
	// Denied is the error for a permission that the token lacks, if that is among the reasons in Unknown.
	Denied string
	// Partial is true if the snapshot may be incomplete. The proxy then keeps any other clusters that it has.
	Partial bool
	// Err is the reason why the subscription has ended. The requester must subscribe again.
	Err error
}
