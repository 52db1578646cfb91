package http

import (
	"encoding/json"
	"errors"
	"slices"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/messages/keyname"
	"github.com/actor-consul/consul/messages/wire"
)

// An update must not erase a field by omitting it; see endpoint.CheckOmitted. Only the agent that receives the request sees the body, so
// it names the omitted fields. If the leader might ignore them, as Consul's does, the agent reads the object and checks them itself.

var (
	roleFields  = []string{"Policies", "ServiceIdentities", "NodeIdentities", "TemplatedPolicies"}
	tokenFields = append([]string{"Roles"}, roleFields...)
)

func checkTokenUpdate(r *request, args *wire.ACLTokenSetRequest) error {
	read := &wire.ACLTokenGetRequest{Datacenter: args.Datacenter, TokenIDType: wire.ACLTokenByAccessor, TokenID: args.ACLToken.AccessorID}
	if !args.ACLToken.Local {
		read.Datacenter = r.access().PrimaryDatacenter() // a replica may lag
	}
	return checkOmitted(r, args, "token", read.TokenID, tokenFields, &endpoint.ACLTokenRead, read,
		func(reply *wire.ACLTokenResponse) *wire.ACLToken { return reply.Token })
}

func checkRoleUpdate(r *request, args *wire.ACLRoleSetRequest) error {
	read := &wire.ACLRoleGetRequest{Datacenter: r.access().PrimaryDatacenter(), RoleID: args.Role.ID}
	return checkOmitted(r, args, "role", read.RoleID, roleFields, &endpoint.ACLRoleRead, read,
		func(reply *wire.ACLRoleResponse) *wire.ACLRole { return reply.Role })
}

func checkPolicyUpdate(r *request, args *wire.ACLPolicySetRequest) error {
	read := &wire.ACLPolicyGetRequest{Datacenter: r.access().PrimaryDatacenter(), PolicyID: args.Policy.ID}
	return checkOmitted(r, args, "policy", read.PolicyID, []string{"Rules", "Datacenters"}, &endpoint.ACLPolicyRead, read,
		func(reply *wire.ACLPolicyResponse) *wire.ACLPolicy { return reply.Policy })
}

func checkAuthMethodUpdate(r *request, args *wire.ACLAuthMethodSetRequest) error {
	read := &wire.ACLAuthMethodGetRequest{Datacenter: args.Datacenter, AuthMethodName: args.AuthMethod.Name}
	return checkOmitted(r, args, "auth method", read.AuthMethodName, []string{"MaxTokenTTL", "TokenLocality"}, &endpoint.ACLAuthMethodRead, read,
		func(reply *wire.ACLAuthMethodResponse) *wire.ACLAuthMethod { return reply.AuthMethod })
}

func checkBindingRuleUpdate(r *request, args *wire.ACLBindingRuleSetRequest) error {
	read := &wire.ACLBindingRuleGetRequest{Datacenter: args.Datacenter, BindingRuleID: args.BindingRule.ID}
	return checkOmitted(r, args, "binding rule", read.BindingRuleID, []string{"Selector"}, &endpoint.ACLBindingRuleRead, read,
		func(reply *wire.ACLBindingRuleResponse) *wire.ACLBindingRule { return reply.BindingRule })
}

// checkOmitted rejects an update, or makes the leader reject it, if the body omits one of the fields and the stored object has a value
// for it. read fetches that object.
func checkOmitted[R, T any](r *request, update wire.Request, kind, id string, fields []string, read endpoint.Method, args wire.Request, object func(*R) *T) error {
	omitted := omittedFields(r.body, fields)
	if id == "" || len(omitted) == 0 {
		return nil
	}
	if r.access().LeaderChecksOmitted(update) {
		*update.(wire.Conditional).OmittedFields() = omitted
		return nil
	}
	reply := new(R)
	err := r.access().Invoke(r.Context(), read, args, reply)
	if errors.Is(err, wire.ErrACLNotFound) || errors.Is(err, wire.ErrPermissionDenied) {
		return nil // the write creates the object, or fails with Consul's error
	}
	if err != nil {
		return err
	}
	return endpoint.CheckErased(kind, object(reply), omitted)
}

// omittedFields returns the fields that a valid body does not mention. A body with CreateIndex is a whole object, as from the Go
// client, which omits empty fields on purpose. Rules is the exception: that client always sends it, but the policy list lacks it.
func omittedFields(body []byte, fields []string) []string {
	var values map[string]json.RawMessage
	_ = decodeFirst(body, &values) // it has been decoded before
	sent := map[string]bool{}
	for name := range values {
		sent[keyname.Fold(name)] = true
	}
	whole := sent[keyname.Fold("CreateIndex")]
	return slices.DeleteFunc(slices.Clone(fields), func(name string) bool { return sent[keyname.Fold(name)] || whole && name != "Rules" })
}
