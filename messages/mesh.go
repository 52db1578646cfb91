package messages

import (
	"context"
	"errors"
	"time"

	"github.com/actor-consul/consul/messages/lib/secret"
	"github.com/actor-consul/consul/messages/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// ErrNoProxy is returned for a service that is neither a proxy nor a gateway.
var ErrNoProxy = errors.New("service must be a sidecar proxy or gateway") // Consul's text

// ErrTooManyProxies is returned if a proxy must get its configuration from another server.
var ErrTooManyProxies = errors.New("this server has too many xDS streams open, please try another") // Consul's text

// WatchProxy subscribes to a proxy's config snapshot and its updates.
//
//	From:  grpc
//	To:    mesh
//	Reply: ProxyUpdate, with each call of Deliver
type WatchProxy struct {
	Until context.Context // cancels the subscription; one update may still be in flight

	ID   string // the proxy's service ID
	Node string // its node in the catalog; "" if it is, or will be, registered with this agent
	// Service defines an unregistered proxy. ID and Node are then empty.
	Service *wire.NodeService
	// Token is the ACL token used to build the snapshot. A proxy that is registered with this agent uses its registration's token instead,
	// unless that token has been deleted.
	Token secret.Text

	// Stream is the xDS stream's status, for operators. Optional.
	Stream *Published[ProxyStream]
	// BuiltIn replaces Stream for a built-in proxy. Optional.
	BuiltIn *Published[ProxyStream]

	// Deliver must not block. It may be called from different goroutines, but never concurrently.
	Deliver func(ProxyUpdate)

	// Provisional is true while the token is not known to have service:write for the proxy. Such a stream does not count towards the
	// server's share of the proxies.
	Provisional bool
}

// ProxyUpdate is a proxy's latest state.
type ProxyUpdate struct {
	// Snapshot is nil while data that the proxy needs to start is missing.
	Snapshot *proxy.Snapshot
	// Unknown lists what the snapshot lacks and why, for operators. A later update may fill it in.
	Unknown []string
	// Denied is the error for a permission that the token lacks, if that is among the reasons in Unknown.
	Denied string
	// Partial is true if the snapshot may be incomplete. The proxy then keeps any other clusters that it has.
	Partial bool
	// Err is the reason why the subscription has ended. The requester must subscribe again.
	Err error
}

// ListProxies asks for the proxies that get their configuration from this agent.
//
// From:  http
// To:    mesh
// Reply: a list, sorted by ID
type ListProxies struct {
	Asked[[]ConnectedProxy]
}

// ConnectedProxy is a proxy that gets its configuration from this agent, as returned by GET /v1/agent/proxies.
type ConnectedProxy struct {
	ID   string // the proxy's service ID
	Node string `json:",omitempty"` // its node in the catalog; "" if it is registered with this agent
	// BuiltIn is true for a built-in proxy, and false for an xDS client such as Envoy.
	BuiltIn bool `json:",omitempty"`
	*ProxyStream
}

// ProxyStream is the status of a proxy's configuration stream.
type ProxyStream struct {
	Service      string     // the service that the proxy represents; "" if not yet known
	EnvoyVersion string     // "" if unknown
	Connected    time.Time  // when the stream opened
	Described    time.Time  // when the configuration last changed; zero if there is none yet
	Unknown      []string   // what the configuration lacks, and why
	Problem      string     // the settings that cannot be applied, if any
	Disabled     []string   `json:"-"` // the parts of Problem that make the proxy reject traffic
	LastRefusal  *ProxyNACK // the last NACK; nil if there was none
	Refusing     bool       // the proxy has not yet accepted a replacement for what it NACKed
}

// ProxyNACK describes resources that a proxy has rejected. The proxy keeps their previous versions.
type ProxyNACK struct {
	Time      time.Time
	Resources []string
	Reason    string
}

// RecordProxyErrors stores an agent's proxy errors on the leader, replacing its previous report.
//
//	From:  dispatch
//	To:    mesh
//	Reply: an acknowledgement
type RecordProxyErrors struct {
	Asked[struct{}]
	Agent  string
	Errors []wire.ProxyError
}

// ListProxyErrors asks the leader for the proxy errors that agents have recently reported.
//
//	From:  dispatch
//	To:    mesh
//	Reply: a new list, sorted by agent
type ListProxyErrors struct {
	Asked[[]wire.ProxyError]
}
