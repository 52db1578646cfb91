package http

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"strings"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/messages/keyname"
	"github.com/actor-consul/consul/messages/wire"
)

// An update replaces an ACL object, and the objects have no history. So an update is rejected if it omits a field that determines
// access and has a value. Merging is not an option: the Go client revokes a token's last policy by omitting the list.
//
// The agent that receives the request checks this, because only it sees the body. That also works with Consul's servers.

var (
	roleFields  = []string{"Policies", "ServiceIdentities", "NodeIdentities", "TemplatedPolicies"}
	tokenFields = append([]string{"Roles"}, roleFields...)
)

func checkTokenUpdate(r *request, args *wire.ACLTokenSetRequest) error {
	read := &wire.ACLTokenGetRequest{Datacenter: args.Datacenter, TokenIDType: wire.ACLTokenByAccessor, TokenID: args.ACLToken.AccessorID}
	if !args.ACLToken.Local {
		read.Datacenter = r.access().PrimaryDatacenter() // a replica may lag
	}
	return checkOmitted(r, "token", read.TokenID, tokenFields, &endpoint.ACLTokenRead, read,
		func(reply *wire.ACLTokenResponse) *wire.ACLToken { return reply.Token })
}

func checkRoleUpdate(r *request, args *wire.ACLRoleSetRequest) error {
	read := &wire.ACLRoleGetRequest{Datacenter: r.access().PrimaryDatacenter(), RoleID: args.Role.ID}
	return checkOmitted(r, "role", read.RoleID, roleFields, &endpoint.ACLRoleRead, read,
		func(reply *wire.ACLRoleResponse) *wire.ACLRole { return reply.Role })
}

func checkPolicyUpdate(r *request, args *wire.ACLPolicySetRequest) error {
	read := &wire.ACLPolicyGetRequest{Datacenter: r.access().PrimaryDatacenter(), PolicyID: args.Policy.ID}
	return checkOmitted(r, "policy", read.PolicyID, []string{"Rules", "Datacenters"}, &endpoint.ACLPolicyRead, read,
		func(reply *wire.ACLPolicyResponse) *wire.ACLPolicy { return reply.Policy })
}

func checkAuthMethodUpdate(r *request, args *wire.ACLAuthMethodSetRequest) error {
	read := &wire.ACLAuthMethodGetRequest{Datacenter: args.Datacenter, AuthMethodName: args.AuthMethod.Name}
	return checkOmitted(r, "auth method", read.AuthMethodName, []string{"MaxTokenTTL", "TokenLocality"}, &endpoint.ACLAuthMethodRead, read,
		func(reply *wire.ACLAuthMethodResponse) *wire.ACLAuthMethod { return reply.AuthMethod })
}

func checkBindingRuleUpdate(r *request, args *wire.ACLBindingRuleSetRequest) error {
	read := &wire.ACLBindingRuleGetRequest{Datacenter: args.Datacenter, BindingRuleID: args.BindingRule.ID}
	return checkOmitted(r, "binding rule", read.BindingRuleID, []string{"Selector"}, &endpoint.ACLBindingRuleRead, read,
		func(reply *wire.ACLBindingRuleResponse) *wire.ACLBindingRule { return reply.BindingRule })
}

// checkOmitted returns an error if the body omits one of the fields, and the stored object has a value for it. read fetches that object.
func checkOmitted[R, T any](r *request, kind, id string, fields []string, read endpoint.Method, args wire.Request, object func(*R) *T) error {
	omitted := omittedFields(r.body, fields)
	if id == "" || len(omitted) == 0 {
		return nil
	}
	reply := new(R)
	err := r.access().Invoke(r.Context(), read, args, reply)
	if errors.Is(err, wire.ErrACLNotFound) || errors.Is(err, wire.ErrPermissionDenied) || err == nil && object(reply) == nil {
		return nil // the write creates the object, or fails with Consul's error
	}
	if err != nil {
		return err
	}
	stored := reflect.ValueOf(object(reply)).Elem()
	erased := slices.DeleteFunc(omitted, func(name string) bool {
		value := stored.FieldByName(name)
		return value.IsZero() || value.Kind() == reflect.Slice && value.Len() == 0
	})
	if len(erased) == 0 {
		return nil
	}
	return newError(http.StatusBadRequest, fmt.Sprintf("The update would erase the %s's %s, because it replaces the whole %[1]s. "+
		"Send each of these fields with its current value to keep it, or as null to erase it", kind, strings.Join(erased, ", ")))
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
