package http

import (
	"net/http"
	"strings"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/messages/wire"
)

var (
	aclPolicies = query[wire.ACLPolicyListRequest, wire.ACLPolicyListResponse]{
		read: endpoint.ACLPolicyList, noConsistencyHeader: true,
		args: func(r *request, args *wire.ACLPolicyListRequest) error {
			args.Datacenter = r.datacenter()
			return nil
		},
	}.list()

	aclPolicy = policyQuery("policy ID", func(r *request, args *wire.ACLPolicyGetRequest) { args.PolicyID = r.pathSuffix })

	// The official client escapes the name twice. No name has a character that this could change.
	aclPolicyByName = policyQuery("policy Name", func(r *request, args *wire.ACLPolicyGetRequest) {
		args.PolicyName = strings.ReplaceAll(r.pathSuffix, "%2F", "/")
	})

	aclPolicyCreate = policyWrite(func(_ *request, p *wire.ACLPolicy) error {
		if p.ID != "" {
			return newError(http.StatusBadRequest, "Cannot specify the ID when creating a new policy")
		}
		return nil
	})

	aclPolicyUpdate = policyWrite(func(r *request, p *wire.ACLPolicy) error { return r.bodyID(&p.ID, "Policy ID") })

	aclPolicyDelete = aclChange[wire.ACLPolicyDeleteRequest, string]{
		method: &endpoint.ACLPolicyDelete, object: "policy",
		args: func(r *request, args *wire.ACLPolicyDeleteRequest) error {
			args.Datacenter, args.PolicyID = r.datacenter(), r.pathSuffix
			return r.needSuffix("policy ID")
		},
	}.handle
)

func policyQuery(key string, into func(*request, *wire.ACLPolicyGetRequest)) handler {
	return query[wire.ACLPolicyGetRequest, wire.ACLPolicyResponse]{
		read: endpoint.ACLPolicyRead, noConsistencyHeader: true,
		args: func(r *request, args *wire.ACLPolicyGetRequest) error {
			args.Datacenter = r.datacenter()
			into(r, args)
			return r.needSuffix(key)
		},
		show: showACL("policy", func(reply *wire.ACLPolicyResponse) *wire.ACLPolicy { return reply.Policy }),
	}.handle
}

func policyWrite(checkID func(*request, *wire.ACLPolicy) error) handler {
	return aclChange[wire.ACLPolicySetRequest, wire.ACLPolicy]{
		method: &endpoint.ACLPolicySet, check: checkPolicyUpdate,
		args: func(r *request, args *wire.ACLPolicySetRequest) error {
			args.Datacenter = r.datacenter()
			if err := r.decodeWithPrefix("Policy decoding failed", &args.Policy); err != nil {
				return err
			}
			return checkID(r, &args.Policy)
		},
	}.handle
}
