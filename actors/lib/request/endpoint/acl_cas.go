package endpoint

import (
	"fmt"
	"strings"

	"github.com/hashicorp/go-memdb"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// CASSuffix ends the name of a method that checks an index.
const CASSuffix = "CAS"

// IsCAS reports whether a method is the check-and-set form of another.
func IsCAS(m Method) bool { return strings.HasSuffix(m.Name(), CASSuffix) }

// CASOf returns the check-and-set form of an ACL write, if it has one.
func CASOf(m Method) (Method, bool) { return Lookup(m.Name() + CASSuffix) }

// aclCAS is an ACL write with a wire.Precondition. Its log entry has no index, so the leader checks the index while it holds the key
// from ACLObject.
type aclCAS struct{ WriteMethod }

// Name implements Method.
func (c aclCAS) Name() string { return c.WriteMethod.Name() + CASSuffix }

// PrepareAny implements WriteMethod. It validates first, so a client can validate a write by sending an index that no object has.
func (c aclCAS) PrepareAny(env *Env, args wire.Request, reply any) (any, error) {
	if err := env.resolved(env.mayACL(acl.ACLWrite)); err != nil {
		return nil, err
	}
	entry, err := c.WriteMethod.PrepareAny(env, args, reply)
	key, index := ACLObject(env.View, args)
	conflict := CheckIndex(index, *args.(wire.Conditional).Expected())
	switch deleted := key != "" && index == 0; {
	case conflict != nil && (err == nil || deleted):
		return nil, conflict
	case err != nil && !wire.IsDenied(err):
		return nil, fmt.Errorf("%w: %w", wire.ErrInvalidRequest, err)
	}
	return entry, err
}

// CheckIndex returns an error unless an object's ModifyIndex is the expected one. 0 stands for a missing object.
func CheckIndex(index, expected uint64) error {
	switch index {
	case expected:
		return nil
	case 0:
		return fmt.Errorf("%w: the object does not exist", wire.ErrCASConflict)
	}
	return fmt.Errorf("%w: the object's ModifyIndex is %d, not %d; read it again and repeat the change", wire.ErrCASConflict, index, expected)
}

// ACLObject returns a lock key for the ACL object that a request writes, and the object's ModifyIndex, or 0 if it does not exist.
// The key is empty if the request names no ACL object.
func ACLObject(view *state.View, args wire.Request) (key string, index uint64) {
	switch args := args.(type) {
	case *wire.ACLTokenSetRequest:
		return aclObject("token", args.ACLToken.AccessorID, view.ACLTokenByAccessor)
	case *wire.ACLTokenDeleteRequest:
		return aclObject("token", args.TokenID, view.ACLTokenByAccessor)
	case *wire.ACLLogoutRequest:
		if t := view.ACLTokenBySecret(nil, args.Token); t != nil {
			return aclObject("token", t.AccessorID, view.ACLTokenByAccessor)
		}
	case *wire.WebLogoutRequest:
		return "\x00acl\x00web-logouts", 0
	case *wire.ACLPolicySetRequest:
		return aclObject("policy", args.Policy.ID, view.ACLPolicy)
	case *wire.ACLPolicyDeleteRequest:
		return aclObject("policy", args.PolicyID, view.ACLPolicy)
	case *wire.ACLRoleSetRequest:
		return aclObject("role", args.Role.ID, view.ACLRole)
	case *wire.ACLRoleDeleteRequest:
		return aclObject("role", args.RoleID, view.ACLRole)
	case *wire.ACLAuthMethodSetRequest:
		return aclObject("auth-method", args.AuthMethod.Name, view.ACLAuthMethod)
	case *wire.ACLAuthMethodDeleteRequest:
		return aclObject("auth-method", args.AuthMethodName, view.ACLAuthMethod)
	case *wire.ACLBindingRuleSetRequest:
		return aclObject("binding-rule", args.BindingRule.ID, view.ACLBindingRule)
	case *wire.ACLBindingRuleDeleteRequest:
		return aclObject("binding-rule", args.BindingRuleID, view.ACLBindingRule)
	}
	return "", 0
}

func aclObject[T any, P interface {
	*T
	Modified() uint64
}](kind, id string, find func(memdb.WatchSet, string) P) (key string, index uint64) {
	if id == "" {
		return "", 0
	}
	if stored := find(nil, id); stored != nil {
		index = stored.Modified()
	}
	return "\x00acl\x00" + kind + "\x00" + strings.ToLower(id), index
}
