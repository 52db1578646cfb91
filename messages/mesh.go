package messages

import (
	"errors"
	"time"

	"github.com/actor-consul/consul/messages/wire"
)

// ErrNoProxy is returned for a service that is neither a proxy nor a gateway.
var ErrNoProxy = errors.New("service must be a sidecar proxy or gateway") // Consul's text

// ErrTooManyProxies is returned if a proxy must get its configuration from another server.
var ErrTooManyProxies = errors.New("this server has too many xDS streams open, please try another") // Consul's text

// ListProxies asks for the proxies that get their configuration from this agent.
//
// From:  http
// Reply: a list, sorted by ID
type ListProxies struct {
	ToMesh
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
//	Reply: an acknowledgement
type RecordProxyErrors struct {
	ToMesh
	Asked[struct{}]
	Agent  string
	Errors []wire.ProxyError
}

// ListProxyErrors asks the leader for the proxy errors that agents have recently reported.
//
//	From:  dispatch
//	Reply: a new list, sorted by agent
type ListProxyErrors struct {
	ToMesh
	Asked[[]wire.ProxyError]
}
