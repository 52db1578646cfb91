package endpoint

import (
	"fmt"
	"strings"

	"github.com/hashicorp/go-uuid"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/wire"
)

// ACLSettings are the settings of access control.
type ACLSettings struct {
	// Enabled is false while access control is off. All ACL methods then fail.
	Enabled bool
	// DefaultPolicy and DownPolicy are acl.default_policy and acl.down_policy, for the readers of
	// an expanded token.
	DefaultPolicy, DownPolicy string
	// GuardEnvoyOverrides is connect.envoy_overrides_require_mesh_write.
	GuardEnvoyOverrides bool
	// GuardSharedRouting is connect.shared_routing_requires_mesh_write.
	GuardSharedRouting bool
	// NodeName is the name of this server.
	NodeName string
	// PrimaryDatacenter owns the policies, the roles and the global tokens. Empty: this datacenter.
	PrimaryDatacenter string
	// Copies returns what this datacenter has copied from the primary one. nil: nothing.
	Copies func() ACLCopies
	// Replication returns the state of the copying, nil if there is none. Optional.
	Replication func() *wire.ACLReplicationStatus
}

// ACLCopies says which ACLs of the primary datacenter this one has copies of.
type ACLCopies struct {
	Policies bool // and roles
	Tokens   bool // the global ones; there can then be local ones, and logins
}

// Copied returns what this datacenter has copied from the primary one.
func (s *ACLSettings) Copied() ACLCopies {
	if s.Copies == nil {
		return ACLCopies{}
	}
	return s.Copies()
}

// IsPrimary reports whether a datacenter owns the policies, the roles and the global tokens.
func (s *ACLSettings) IsPrimary(datacenter string) bool {
	return s.PrimaryDatacenter == "" || s.PrimaryDatacenter == datacenter
}

// primary reports whether this datacenter is the primary one.
func (env *Env) primary() bool { return env.ACL.IsPrimary(env.Datacenter) }

// mayACL returns an error unless the caller has the right and access control is on.
func (env *Env) mayACL(right acl.Right) error {
	if err := env.may(right); err != nil {
		return err
	}
	if !env.ACL.Enabled {
		return wire.ErrACLDisabled
	}
	return nil
}

// isUUID reports whether id has the form of a UUID.
func isUUID(id string) bool {
	_, err := uuid.ParseUUID(id)
	return err == nil
}

// unusedID returns a new ID for an object of access control.
func (env *Env) unusedID(taken func(id string) bool) (string, error) {
	for {
		id, err := env.newID()
		if err != nil {
			return "", fmt.Errorf("generate an ID: %w", err)
		}
		if !reservedID(id) && !taken(id) {
			return id, nil
		}
	}
}

// ErrNoSuchObject distinguishes an ErrACLNotFound about the requested object from one about the caller's token.
var ErrNoSuchObject = wire.NewErrorAfter(`(Requested )?(token|policy|role|binding rule|auth method) `, "does not exist")

// notFound returns the error for an object of access control that does not exist.
func notFound(what string) error {
	return fmt.Errorf("%s %w: %w", what, ErrNoSuchObject, wire.ErrACLNotFound)
}

// reservedID reports whether only built-in objects may have an ID.
func reservedID(id string) bool { return strings.HasPrefix(id, acl.ReservedIDs) }
