package endpoint

import (
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/wire"
)

// May returns nil if the rights include the given one. Otherwise the error names the token and
// the right that it lacks, or says why the token could not be checked.
func May(rights acl.Rights, right acl.Right) error {
	u, unresolved := rights.(*acl.Unresolved)
	switch {
	case right == acl.AnyToken && unresolved:
		return u.Err
	case right == acl.AnyToken:
		right = acl.Anyone
	}
	if rights.Allows(right) {
		return nil
	}
	switch r := rights.(type) {
	case *acl.Unresolved:
		return r.Err
	case *acl.Grant:
		if r.Unchecked != nil {
			return r.Unchecked
		}
		return &refusal{grant: r, right: right}
	default:
		return wire.ErrPermissionDenied
	}
}

// refusal is the error for a right that a token lacks. Its text is Consul's.
type refusal struct {
	grant *acl.Grant
	right acl.Right
}

// Error implements error.
func (r *refusal) Error() string {
	text := wire.ErrPermissionDenied.Error() + ": "
	if r.grant.Anonymous {
		return text + "anonymous token lacks permission " + r.right.Permission() +
			". The anonymous token is used implicitly when a request does not specify a token."
	}
	return text + "token with AccessorID '" + r.grant.Accessor + "' lacks permission " + r.right.Permission()
}

// DownAccessor is Consul's name for a token that no server could resolve.
const DownAccessor = "primary-dc-down"

// ErrTokenUnchecked matches a rejection by acl.down_policy. Between agents it is a denial, as in Consul. The APIs report it as an outage,
// because the token may be valid.
var ErrTokenUnchecked = wire.NewErrorAfter(`Permission denied: `, "token with AccessorID '"+DownAccessor+"'")

// ErrLacksMeshWrite matches the denial of a token that lacks mesh:write.
var ErrLacksMeshWrite = wire.NewErrorAfter(`Permission denied: [^"]*`, "lacks permission 'mesh:write'")

// Is implements the interface of errors.Is.
func (r *refusal) Is(target error) bool {
	return target == ErrLacksMeshWrite && r.right == acl.MeshWrite
}

// Unwrap implements the interface of errors.Is.
func (r *refusal) Unwrap() error { return wire.ErrPermissionDenied }
