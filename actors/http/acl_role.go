package http

import (
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/messages/wire"
)

var (
	aclRoles = query[wire.ACLRoleListRequest, wire.ACLRoleListResponse]{
		read: endpoint.ACLRoleList, noConsistencyHeader: true,
		args: func(r *request, args *wire.ACLRoleListRequest) error {
			args.Datacenter, args.Policy = r.datacenter(), r.param("policy")
			return nil
		},
	}.list()

	aclRole = roleQuery("role ID", func(r *request, args *wire.ACLRoleGetRequest) { args.RoleID = r.pathSuffix })

	aclRoleByName = roleQuery("role Name", func(r *request, args *wire.ACLRoleGetRequest) { args.RoleName = r.pathSuffix })

	aclRoleWrite = aclChange[wire.ACLRoleSetRequest, wire.ACLRole]{
		method: &endpoint.ACLRoleSet, check: checkRoleUpdate,
		args: func(r *request, args *wire.ACLRoleSetRequest) error {
			args.Datacenter = r.datacenter()
			if err := r.decodeWithPrefix("Role decoding failed", &args.Role); err != nil {
				return err
			}
			return r.bodyID(&args.Role.ID, "Role ID")
		},
	}.handle

	aclRoleDelete = aclChange[wire.ACLRoleDeleteRequest, string]{
		method: &endpoint.ACLRoleDelete, object: "role",
		args: func(r *request, args *wire.ACLRoleDeleteRequest) error {
			args.Datacenter, args.RoleID = r.datacenter(), r.pathSuffix
			return r.needSuffix("role ID")
		},
	}.handle
)

func roleQuery(key string, into func(*request, *wire.ACLRoleGetRequest)) handler {
	return query[wire.ACLRoleGetRequest, wire.ACLRoleResponse]{
		read: endpoint.ACLRoleRead, noConsistencyHeader: true,
		args: func(r *request, args *wire.ACLRoleGetRequest) error {
			args.Datacenter = r.datacenter()
			into(r, args)
			return r.needSuffix(key)
		},
		show: showACL("role", func(reply *wire.ACLRoleResponse) *wire.ACLRole { return reply.Role }),
	}.handle
}
