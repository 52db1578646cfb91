package endpoint

import (
	"cmp"
	"fmt"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/wire"
)

// ownToken returns the token of the caller. Client agents ask for its policies and roles with it.
func ownToken(env *Env, secret string) (*wire.ACLToken, error) {
	if err := env.mayACL(acl.Anyone); err != nil {
		return nil, err
	}
	t := env.View.ACLTokenBySecret(env.Watch, cmp.Or(secret, wire.ACLTokenAnonymousSecret))
	if t == nil || t.Expired(env.Now) {
		return nil, wire.ErrACLNotFound
	}
	return t, nil
}

// ACLPolicyResolve returns policies of the caller's own token, or of its roles.
var ACLPolicyResolve = Read[wire.ACLPolicyBatchGetRequest, wire.ACLPolicyBatchResponse]{"ACL.PolicyResolve", PrimaryOrTokenReplica | Background, aclPolicyResolve}

func aclPolicyResolve(env *Env, args *wire.ACLPolicyBatchGetRequest, reply *wire.ACLPolicyBatchResponse) error {
	t, err := ownToken(env, args.Token)
	if err != nil {
		return err
	}
	own := map[string]bool{}
	add := func(links []wire.ACLLink) {
		for _, l := range links {
			own[l.ID] = true
		}
	}
	add(t.Policies)
	for _, l := range t.Roles {
		if r := env.View.ACLRole(env.Watch, l.ID); r != nil {
			add(r.Policies)
		}
	}
	reply.Index = env.View.ACLPolicyIndex()
	reply.Policies, err = ownObjects(args.PolicyIDs, own, func(id string) *wire.ACLPolicy { return env.View.ACLPolicy(env.Watch, id) })
	return err
}

// ACLRoleResolve returns roles of the caller's own token.
var ACLRoleResolve = Read[wire.ACLRoleBatchGetRequest, wire.ACLRoleBatchResponse]{"ACL.RoleResolve", PrimaryOrTokenReplica | Background, aclRoleResolve}

func aclRoleResolve(env *Env, args *wire.ACLRoleBatchGetRequest, reply *wire.ACLRoleBatchResponse) error {
	t, err := ownToken(env, args.Token)
	if err != nil {
		return err
	}
	own := map[string]bool{}
	for _, l := range t.Roles {
		own[l.ID] = true
	}
	reply.Index = env.View.ACLRoleIndex()
	reply.Roles, err = ownObjects(args.RoleIDs, own, func(id string) *wire.ACLRole { return env.View.ACLRole(env.Watch, id) })
	return err
}

// ownObjects returns the objects with these IDs. It skips those that have been deleted since the
// caller has read its token, and refuses those that the token does not link to.
func ownObjects[T any](ids []string, own map[string]bool, get func(id string) *T) (found []*T, err error) {
	for _, id := range ids {
		object := get(id)
		switch {
		case object == nil:
		case !own[id]:
			return nil, wire.ErrPermissionDenied
		default:
			found = append(found, object)
		}
	}
	return found, nil
}

// ACLAuthorize says for each of several rights whether the caller has it.
var ACLAuthorize = Read[wire.RemoteACLAuthorizationRequest, []wire.ACLAuthorizationResponse]{"ACL.Authorize", AnyDC, aclAuthorize}

func aclAuthorize(env *Env, args *wire.RemoteACLAuthorizationRequest, reply *[]wire.ACLAuthorizationResponse) error {
	if err := env.mayACL(acl.Anyone); err != nil {
		return err
	}
	decided, err := Authorize(env.rights(), args.Requests)
	*reply = decided
	return err
}

// Authorize says for each of several rights whether it is among those of a caller.
func Authorize(rights acl.Rights, requests []wire.ACLAuthorizationRequest) ([]wire.ACLAuthorizationResponse, error) {
	if len(requests) > wire.MaxACLAuthorizations {
		return nil, fmt.Errorf("Refusing to process more than %d authorizations at once", wire.MaxACLAuthorizations)
	}
	if u, ok := rights.(*acl.Unresolved); ok {
		return nil, u.Err
	}
	decided := []wire.ACLAuthorizationResponse{}
	for _, q := range requests {
		right, err := acl.ParseRight(q.Resource, q.Access, q.Segment)
		if err != nil {
			return nil, err
		}
		decided = append(decided, wire.ACLAuthorizationResponse{ACLAuthorizationRequest: q, Allow: rights.Allows(right)})
	}
	return decided, nil
}

// ACLReplicationStatus says how far this datacenter has copied the ACLs of the primary one. The leader
// knows it.
var ACLReplicationStatus = Read[wire.DCSpecificRequest, wire.ACLReplicationStatus]{
	"ACL.ReplicationStatus", AnyDC, func(env *Env, _ *wire.DCSpecificRequest, reply *wire.ACLReplicationStatus) error {
		if env.ACL.Replication != nil {
			if s := env.ACL.Replication(); s != nil {
				*reply = *s
			}
		}
		return env.may(acl.Anyone)
	},
}
