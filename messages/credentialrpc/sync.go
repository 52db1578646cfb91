// Package credentialrpc defines the requests with which the agents of a secure cluster get their credentials, and operators manage them.
// The operators' types are also the JSON of the HTTP API. See docs/design/threat-model.md.
package credentialrpc

import (
	"fmt"
	"time"

	"github.com/actor-consul/consul/messages/secret"
	"github.com/actor-consul/consul/messages/wire"
)

// ErrRejected marks a request that will fail again unless an operator acts.
var ErrRejected = wire.NewError("Request rejected")

// ErrNotSecure is the response of a leader that does not manage credentials.
var ErrNotSecure = wire.NewError("the leader was not started with -secure or a join token; see the hardening guide")

// ErrNotFormed is the response of a server that has no peer set: it has neither created nor joined a cluster yet.
var ErrNotFormed = wire.NewError("the server is still waiting for the other servers")

// Rejectf returns an ErrRejected with a reason.
func Rejectf(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrRejected, fmt.Sprintf(format, args...))
}

// IsRejected reports whether err is an ErrRejected.
func IsRejected(err error) bool { return wire.Matches(err, ErrRejected) }

// SyncRequest enrolls an agent, or fetches its current credentials. Repeating it is harmless.
type SyncRequest struct {
	wire.WriteRequest // with node:write, its token may enroll a node that is already in the catalog

	Node, NodeID, Address string
	Server                bool
	Secret                secret.Text // the node secret
	Now                   time.Time   // by the agent's clock

	JoinTokenID string // needed only to enroll
	JoinSecret  secret.Text

	// An ephemeral node sends these with its join token. Cert is its last certificate, which proves that it has had the name.
	Cert, Cluster string
	CanReturn     bool // always true; without it, a leader that runs 0.9.0 rejects a token for ephemeral nodes

	Applied string // the Version of the bundle that the agent uses and has saved; empty: not reported
	CSR     string // PEM; empty: the agent needs no certificate. Only its public key is used
	CertTTL time.Duration
	Names   []string // the DNS names and IP addresses that a client agent wants in its certificate, or that a server reserves

	BundleDigest string // identifies the bundle that the agent has; optional
}

// RequestDatacenter implements wire.Request. The request never leaves its datacenter.
func (*SyncRequest) RequestDatacenter() string { return "" }

// SyncResponse is the response to a SyncRequest.
type SyncResponse struct {
	Removed bool   // the node is no longer enrolled; Bundle and Cert are empty
	Lapsed  string // why, unless an operator has removed it
	Bundle  Bundle
	Cert    string // for the CSR, with its chain

	Unchanged bool // Bundle is omitted, because it matches the request's BundleDigest
}

// Bundle holds the credentials that the leader provides to an agent. Its JSON is stored in the data directory.
type Bundle struct {
	Cluster  string // its ID
	Version  string // changes with each step of a rotation; empty: no leader has confirmed this bundle yet
	Rotating bool

	FailedTTL time.Duration `json:",omitempty"` // positive for an ephemeral node; see JoinToken

	Roots []string // the trusted CA certificates; the first one signs
	Chain []string // follows each certificate: the signing CA and its predecessors, each signed by the next
	CAKey string   `json:",omitempty" secret:"text"` // for servers only

	GossipKeys []string `secret:"text"` // the primary key first
	AgentToken string   `secret:"text"`
	DNSToken   string   `secret:"text"` // empty: the agent keeps its configured one

	Servers []ServerAddress
	Names   []string `json:",omitempty"` // the requested names that a client agent's next certificate would have
}

// ServerAddress locates a server. Both addresses are host:port.
type ServerAddress struct{ Node, RPC, Gossip string }
