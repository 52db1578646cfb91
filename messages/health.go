package messages

import (
	"errors"
	"time"
)

// ErrNoTTL is returned when a client reports a result for a check that has no TTL:
// the agent runs such a check itself.
var ErrNoTTL = errors.New("does not have associated TTL")

// ReportCheck sets the result of a TTL check, as the service reports it, and restarts
// its TTL.
//
// From:  http
// Reply: Unit, once LocalView shows the result and it is on disk; ErrUnknownCheck,
// ErrNoTTL
type ReportCheck struct {
	ToHealth
	Asked[Unit]
	ID     string
	Status string // passing, warning or critical
	Output string
	Sender string `json:"-"` // the digest of the client's token

	Authorizer LocalAuthorizer
}

// GetLastPasses asks when each check last showed that its target works.
//
// From:  http
// Reply: by check ID, the start of the latest probe or the arrival of the latest TTL update, if it passed
type GetLastPasses struct {
	ToHealth
	Asked[map[string]time.Time]
}

// RegistrationsChanged lists what was registered or deregistered at this agent. The new LocalView is published first.
//
// From:  local
// Reply: none
type RegistrationsChanged struct {
	ToHealth
	Checks   []string // IDs
	Services []string // IDs, including those of the checks' old and new services; "" is the node
}

// ChecksChanged reports that any of this agent's checks may have changed.
// The new LocalView is published first.
//
// From:  local
// Reply: none
type ChecksChanged struct {
	ToHealth
	// LocalRestarted reports that the local actor has restarted. It may have missed
	// messages before that.
	LocalRestarted bool
}

// CheckStatusChanged reports that the status of a check has changed. The new
// LocalView is published first.
//
// From:  local
// Reply: none
type CheckStatusChanged struct {
	ToHealth
	ID string
}

// ExtendTTL restarts the TTL of a check that has not expired, because an update from its service is waiting for a token lookup.
//
// From:  local
// Reply: none
type ExtendTTL struct {
	ToHealth
	ID string
}
