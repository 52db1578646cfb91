package wire

import "errors"

// Errors that are sent as text. Clients compare the texts, so they are those of Consul.
var (
	// ErrNoLeader is returned when no leader is known.
	ErrNoLeader = NewError("No cluster leader")
	// ErrNoDCPath is returned when no server of the datacenter is known.
	ErrNoDCPath = NewError("No path to datacenter")
	// ErrDCNotAvailable is returned when no server of the datacenter can be reached.
	ErrDCNotAvailable = NewError("Remote DC has no server currently reachable")
	// ErrNoServers is returned when a client agent knows no server.
	ErrNoServers = errors.New("No known Consul servers")
	// ErrNotReadyForConsistentReads is returned by a leader that has not yet applied
	// everything that was committed before its term.
	ErrNotReadyForConsistentReads = errors.New("Not ready to serve consistent reads")
	// ErrRPCRateExceeded is returned by a client agent that has sent too many requests.
	ErrRPCRateExceeded = NewError("RPC rate limit exceeded")
	// ErrRetryElsewhere and ErrRetryLater are returned by a server that has executed too many
	// requests. The second one is that of a leader for a write, which no other server can execute.
	ErrRetryElsewhere = NewError("rate limit exceeded, try again later or against a different server")
	ErrRetryLater     = NewError("rate limit exceeded for operation that can only be performed by the leader, try again later")
	// ErrQueryNotFound is returned when a prepared query does not exist.
	ErrQueryNotFound = NewError("Query not found")
	// ErrPermissionDenied is returned when the token does not permit the request.
	ErrPermissionDenied = NewError("Permission denied")
	// ErrACLNotFound is returned for a token, or another object of access control, that does not
	// exist.
	ErrACLNotFound = NewError("ACL not found")
	// ErrNoACLsYet is the cause of ErrACLNotFound on a server that has not received the state of the cluster.
	ErrNoACLsYet = NewError("this server has not received the tokens of the cluster yet; it gets them as soon as there is a leader. Try again in a moment")
	// ErrNotBootstrapped is the cause of ErrACLNotFound in a cluster that has no tokens yet.
	ErrNotBootstrapped = NewError("ACL system must be bootstrapped before making any requests that require authorization")
	// ErrACLDisabled is returned by requests about access control while it is off.
	ErrACLDisabled = NewError("ACL support disabled")
	// ErrUnknownKind is returned for a kind of config entry that a server does not have.
	ErrUnknownKind = NewError("invalid config entry kind")
	// ErrUnknownMethod is returned for an RPC method or service that a server does not have.
	ErrUnknownMethod = NewError("rpc: can't find")
)

// ListErrors returns one error for all of them, in the format that Consul's clients know (go-multierror). It returns nil for none.
func ListErrors(texts []string) error {
	errs := make([]error, len(texts))
	for i, text := range texts {
		errs[i] = errors.New(text)
	}
	return joinFaults(errs)
}

// IsUnknownMethod reports whether a server lacks the RPC method, as Consul and earlier releases may. err may be nil.
func IsUnknownMethod(err error) bool { return Matches(err, ErrUnknownMethod) }

// IsDenied reports whether a request failed because its token lacks a permission or does not exist. err may be nil.
func IsDenied(err error) bool {
	return Matches(err, ErrPermissionDenied) || Matches(err, ErrACLNotFound)
}
