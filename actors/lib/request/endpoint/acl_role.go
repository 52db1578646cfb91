package endpoint

import (
	"errors"
	"fmt"
	"strings"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/wire"
)

// ACLRoleRead returns a role.
var ACLRoleRead = Read[wire.ACLRoleGetRequest, wire.ACLRoleResponse]{"ACL.RoleRead", PrimaryOrPolicyReplica, aclRoleRead}

func aclRoleRead(env *Env, args *wire.ACLRoleGetRequest, reply *wire.ACLRoleResponse) error {
	if err := env.mayACL(acl.ACLRead); err != nil {
		return err
	}
	reply.Index = env.View.ACLRoleIndex()
	if args.RoleID != "" {
		reply.Role = env.View.ACLRole(env.Watch, args.RoleID)
	} else {
		reply.Role = env.View.ACLRoleByName(env.Watch, args.RoleName)
	}
	if reply.Role == nil {
		return ErrNotFound
	}
	return nil
}

// ACLRoleList returns all roles, or those that link to a policy.
var ACLRoleList = Read[wire.ACLRoleListRequest, wire.ACLRoleListResponse]{"ACL.RoleList", PrimaryOrPolicyReplica, aclRoleList}

func aclRoleList(env *Env, args *wire.ACLRoleListRequest, reply *wire.ACLRoleListResponse) error {
	if err := env.mayACL(acl.ACLRead); err != nil {
		return err
	}
	policy := args.Policy
	if p := env.View.ACLPolicyByName(nil, policy); p != nil {
		policy = p.ID
	}
	reply.Index, reply.Roles = env.View.AllACLRoles(env.Watch, policy)
	return nil
}

// ACLRoleBatchRead returns roles by their IDs, for a datacenter that copies them.
var ACLRoleBatchRead = Read[wire.ACLRoleBatchGetRequest, wire.ACLRoleBatchResponse]{"ACL.RoleBatchRead", PrimaryOrPolicyReplica, aclRoleBatchRead}

func aclRoleBatchRead(env *Env, args *wire.ACLRoleBatchGetRequest, reply *wire.ACLRoleBatchResponse) error {
	readable := env.allows(acl.ACLRead)
	if err := env.mayACL(acl.Anyone); err != nil {
		return err
	}
	reply.Index = env.View.ACLRoleIndex()
	if readable {
		reply.Roles = env.View.ACLRoles(env.Watch, args.RoleIDs)
	}
	return nil
}

// ACLRoleSet creates a role, or changes the one with the ID.
var ACLRoleSet = Change[wire.ACLRoleSetRequest, wire.ACLRoleBatchSet, wire.ACLRole]{
	"ACL.RoleSet", PrimaryUnlessLocalToken, wire.ACLRoleSetRequestType, prepareACLRole,
	func(env *Env, result any, reply *wire.ACLRole) error {
		if err, ok := result.(error); ok {
			return fmt.Errorf("Failed to apply role upsert request: %w", err)
		}
		return newest(env.View.ACLRole(nil, reply.ID), reply)
	},
}

func prepareACLRole(env *Env, args *wire.ACLRoleSetRequest, reply *wire.ACLRole) (*wire.ACLRoleBatchSet, error) {
	if err := env.mayACL(acl.ACLWrite); err != nil {
		return nil, err
	}
	r := args.Role
	if err := acl.CheckRoleName(r.Name); err != nil {
		return nil, err
	}
	if err := identifyRole(env, &r); err != nil {
		return nil, err
	}
	var err error
	if r.Policies, err = policyLinks(env, r.Policies); err != nil {
		return nil, err
	}
	if r.ACLIdentities, err = normalIdentities(&r.ACLIdentities, "role", false); err != nil {
		return nil, err
	}
	r.SetHash()
	reply.ID = r.ID
	return &wire.ACLRoleBatchSet{Roles: []*wire.ACLRole{&r}}, nil
}

// identifyRole gives a new role an ID, and checks that its name is free.
func identifyRole(env *Env, r *wire.ACLRole) (err error) {
	sameName := env.View.ACLRoleByName(nil, r.Name)
	switch {
	case r.ID == "" && sameName != nil:
		return fmt.Errorf("Invalid Role: A Role with Name %q already exists", r.Name)
	case r.ID == "":
		r.ID, err = env.unusedID(func(id string) bool { return env.View.ACLRole(nil, id) != nil })
		return err
	case !isUUID(r.ID):
		return errors.New("Role ID invalid UUID")
	case env.View.ACLRole(nil, r.ID) == nil:
		return fmt.Errorf("cannot find role %s", r.ID)
	case sameName != nil && !strings.EqualFold(sameName.ID, r.ID):
		return fmt.Errorf("Invalid Role: A role with name %q already exists", r.Name)
	default:
		return nil
	}
}

// ACLRoleDelete deletes a role. The reply is its name.
var ACLRoleDelete = Change[wire.ACLRoleDeleteRequest, wire.ACLRoleBatchDelete, string]{
	"ACL.RoleDelete", PrimaryUnlessLocalToken, wire.ACLRoleDeleteRequestType, prepareACLRoleDelete, deleted[string]("role"),
}

func prepareACLRoleDelete(env *Env, args *wire.ACLRoleDeleteRequest, reply *string) (*wire.ACLRoleBatchDelete, error) {
	if err := env.mayACL(acl.ACLWrite); err != nil {
		return nil, err
	}
	r := env.View.ACLRole(nil, args.RoleID)
	if r == nil {
		return nil, notFound("role")
	}
	*reply = r.Name
	return &wire.ACLRoleBatchDelete{RoleIDs: []string{r.ID}}, nil
}
