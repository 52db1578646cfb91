package endpoint

import (
	"errors"
	"fmt"
	"strings"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// ACLPolicyRead returns a policy.
var ACLPolicyRead = Read[wire.ACLPolicyGetRequest, wire.ACLPolicyResponse]{"ACL.PolicyRead", PrimaryOrPolicyReplica, aclPolicyRead}

func aclPolicyRead(env *Env, args *wire.ACLPolicyGetRequest, reply *wire.ACLPolicyResponse) error {
	if err := env.mayACL(acl.ACLRead); err != nil {
		return err
	}
	reply.Index = env.View.ACLPolicyIndex()
	if args.PolicyID != "" {
		reply.Policy = env.View.ACLPolicy(env.Watch, args.PolicyID)
	} else {
		reply.Policy = env.View.ACLPolicyByName(env.Watch, args.PolicyName)
	}
	if reply.Policy == nil {
		return ErrNotFound
	}
	return nil
}

// ACLPolicyList returns all policies without their rules.
var ACLPolicyList = Read[wire.ACLPolicyListRequest, wire.ACLPolicyListResponse]{"ACL.PolicyList", PrimaryOrPolicyReplica, aclPolicyList}

func aclPolicyList(env *Env, _ *wire.ACLPolicyListRequest, reply *wire.ACLPolicyListResponse) error {
	if err := env.mayACL(acl.ACLRead); err != nil {
		return err
	}
	index, policies := env.View.AllACLPolicies(env.Watch)
	reply.Index = index
	for _, p := range policies {
		reply.Policies = append(reply.Policies, p.Stub())
	}
	return nil
}

// ACLPolicyBatchRead returns policies by their IDs, for a datacenter that copies them.
var ACLPolicyBatchRead = Read[wire.ACLPolicyBatchGetRequest, wire.ACLPolicyBatchResponse]{"ACL.PolicyBatchRead", PrimaryOrPolicyReplica, aclPolicyBatchRead}

func aclPolicyBatchRead(env *Env, args *wire.ACLPolicyBatchGetRequest, reply *wire.ACLPolicyBatchResponse) error {
	readable := env.allows(acl.ACLRead)
	if err := env.mayACL(acl.Anyone); err != nil {
		return err
	}
	reply.Index = env.View.ACLPolicyIndex()
	if readable {
		reply.Policies = env.View.ACLPolicies(env.Watch, args.PolicyIDs)
	}
	return nil
}

// ACLPolicySet creates a policy, or changes the one with the ID.
var ACLPolicySet = Change[wire.ACLPolicySetRequest, wire.ACLPolicyBatchSet, wire.ACLPolicy]{
	"ACL.PolicySet", PrimaryUnlessLocalToken, wire.ACLPolicySetRequestType, prepareACLPolicy,
	func(env *Env, result any, reply *wire.ACLPolicy) error {
		if err, ok := result.(error); ok {
			return fmt.Errorf("Failed to apply policy upsert request: %w", err)
		}
		return newest(env.View.ACLPolicy(nil, reply.ID), reply)
	},
}

// newest sets the reply of a write to the object as it is now. Another write may have deleted it
// since.
func newest[T any](object, reply *T) error {
	if object == nil {
		return wire.ErrACLNotFound
	}
	*reply = *object
	return nil
}

func prepareACLPolicy(env *Env, args *wire.ACLPolicySetRequest, reply *wire.ACLPolicy) (*wire.ACLPolicyBatchSet, error) {
	if err := env.mayACL(acl.ACLWrite); err != nil {
		return nil, err
	}
	p := args.Policy
	if p.Name == "" {
		return nil, acl.CheckPolicyName("")
	}
	existing, err := existingPolicy(env, &p)
	if err != nil {
		return nil, err
	}
	if existing == nil {
		if p.ID, err = env.unusedID(func(id string) bool { return env.View.ACLPolicy(nil, id) != nil }); err != nil {
			return nil, err
		}
	}
	if existing == nil || existing.Rules != p.Rules { // Consul may have accepted the current ones
		if _, err := acl.Parse(p.Rules); err != nil {
			return nil, err
		}
	}
	p.SetHash()
	reply.ID = p.ID
	return &wire.ACLPolicyBatchSet{Policies: []*wire.ACLPolicy{&p}}, nil
}

// existingPolicy returns the policy that a request changes, nil if it creates one, and checks the
// name.
func existingPolicy(env *Env, p *wire.ACLPolicy) (*wire.ACLPolicy, error) {
	sameName := env.View.ACLPolicyByName(nil, p.Name)
	if p.ID == "" {
		if err := acl.CheckPolicyName(p.Name); err != nil {
			return nil, err
		}
		if sameName != nil {
			return nil, fmt.Errorf("Invalid Policy: A Policy with Name %q already exists", p.Name)
		}
		return nil, nil
	}
	if !isUUID(p.ID) {
		return nil, errors.New("Policy ID invalid UUID")
	}
	existing := env.View.ACLPolicy(nil, p.ID)
	if existing == nil {
		return nil, fmt.Errorf("cannot find policy %s", p.ID)
	}
	if existing.Name != p.Name {
		if err := acl.CheckPolicyName(p.Name); err != nil {
			return nil, err
		}
		if sameName != nil && !strings.EqualFold(sameName.ID, p.ID) {
			return nil, fmt.Errorf("Invalid Policy: A policy with name %q already exists", p.Name)
		}
	}
	if builtin := state.ACLBuiltinPolicy(p.ID); builtin != nil {
		if len(p.Datacenters) > 0 {
			return nil, fmt.Errorf("Changing the Datacenters of the %s policy is not permitted", builtin.Name)
		}
		if p.Rules != existing.Rules {
			return nil, fmt.Errorf("Changing the Rules for the builtin %s policy is not permitted", builtin.Name)
		}
	}
	return existing, nil
}

// ACLPolicyDelete deletes a policy. The reply is its name.
var ACLPolicyDelete = Change[wire.ACLPolicyDeleteRequest, wire.ACLPolicyBatchDelete, string]{
	"ACL.PolicyDelete", PrimaryUnlessLocalToken, wire.ACLPolicyDeleteRequestType, prepareACLPolicyDelete, deleted[string]("policy"),
}

// deleted returns the Result of a method that deletes something. Prepare has filled in the reply.
func deleted[R any](what string) func(*Env, any, *R) error {
	return func(_ *Env, result any, _ *R) error {
		if err, ok := result.(error); ok {
			return fmt.Errorf("Failed to apply %s delete request: %w", what, err)
		}
		return nil
	}
}

func prepareACLPolicyDelete(env *Env, args *wire.ACLPolicyDeleteRequest, reply *string) (*wire.ACLPolicyBatchDelete, error) {
	if err := env.mayACL(acl.ACLWrite); err != nil {
		return nil, err
	}
	p := env.View.ACLPolicy(nil, args.PolicyID)
	if p == nil {
		return nil, notFound("policy")
	}
	if builtin := state.ACLBuiltinPolicy(p.ID); builtin != nil {
		return nil, fmt.Errorf("Delete operation not permitted on the builtin %s policy", builtin.Name)
	}
	*reply = p.Name
	return &wire.ACLPolicyBatchDelete{PolicyIDs: []string{p.ID}}, nil
}
