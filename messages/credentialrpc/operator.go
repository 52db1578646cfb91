package credentialrpc

import (
	"time"

	"github.com/actor-consul/consul/messages/wire"
)

// Change is embedded in an operator's write requests.
type Change struct {
	Datacenter string
	wire.WriteRequest
}

// RequestDatacenter implements wire.Request.
func (c *Change) RequestDatacenter() string { return c.Datacenter }

// CreateTokenRequest creates a join token.
type CreateTokenRequest struct {
	Change
	Server      bool
	Description string
	TTL         time.Duration // 0: one hour, or one year for ephemeral nodes
	MaxUses     int           // 0: unlimited
	FailedTTL   time.Duration // see JoinToken
}

// RevokeTokenRequest deletes a join token. The nodes that it enrolled are not affected.
type RevokeTokenRequest struct {
	Change
	ID string
}

// JoinToken describes a join token.
type JoinToken struct {
	ID               string
	Token            string `json:",omitempty" secret:"text"` // only in the response that creates it
	Server           bool
	Description      string
	CreatedBy        string // an ACL token's accessor ID
	Created, Expires time.Time
	Uses, MaxUses    int
	// FailedTTL is positive if the token enrolls ephemeral nodes. Their enrollment ends when they leave, or have been failed for this long.
	FailedTTL time.Duration `json:",omitempty"`
	// Outdated means that it has missed too many CA rotations. Only lists set it.
	Outdated bool `json:",omitempty"`
}

// Keys selects what a rotation replaces.
type Keys struct{ CA, GossipKey bool }

// RotateRequest starts a rotation. Keys that are already being rotated are not rotated again, so repeating it resumes.
type RotateRequest struct {
	Change
	Keys
	Skip []string // nodes that the rotation no longer waits for
}

// RemoveRequest removes a node from the cluster, revokes its credentials, and rotates the keys that it knows.
type RemoveRequest struct {
	Change
	Node          string
	KeepJoinToken bool // do not revoke the token that enrolled it
}

// RemoveResponse is the response to a RemoveRequest.
type RemoveResponse struct {
	Server             bool
	RevokedJoinTokenID string // empty: none
}

// Step is a step of a rotation.
type Step string

// The steps of a rotation, in order.
const (
	Distribute Step = "distribute" // agents accept the new keys
	Activate   Step = "activate"   // agents use them
	Retire     Step = "retire"     // agents no longer accept the old keys
)

// Rotation describes the running rotation.
type Rotation struct {
	Step   Step // empty: none is running
	Keys   Keys
	Since  time.Time `json:",omitzero"` // the start of the step
	Queued Keys      // rotated next
	Skip   []string  `json:",omitempty"`
}

// Status describes a cluster's credentials. It contains no secrets.
type Status struct {
	CAPin            string    // the SHA-256 hash of the signing CA's public key
	CAStarts         time.Time `json:",omitzero"`
	CAExpires        time.Time
	GossipKeyCreated time.Time
	Rotation         Rotation
	Nodes            []NodeStatus
}

// NodeStatus describes an enrolled node, or a member that has not enrolled.
type NodeStatus struct {
	Node        string
	Server      bool
	Ephemeral   bool      `json:",omitempty"`
	Enrolled    time.Time `json:",omitzero"`
	JoinTokenID string    `json:",omitempty"`
	Member      string    // "alive", "failed", "left" if it is not in the catalog, or "unknown" while the servers await a restore
	Current     bool      // it has applied and saved the latest keys
	Awaited     bool      // the rotation is waiting for it
}
