package http

import (
	"net/http"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/operations"
	"github.com/actor-consul/consul/messages/wire"
)

var (
	aclAuthMethods = query[wire.ACLAuthMethodListRequest, wire.ACLAuthMethodListResponse]{
		read: endpoint.ACLAuthMethodList, noConsistencyHeader: true,
		args: func(r *request, args *wire.ACLAuthMethodListRequest) error {
			args.Datacenter = r.datacenter()
			return nil
		},
		show: func(_ *request, reply *wire.ACLAuthMethodListResponse) (*answer, error) {
			return jsonAnswer(orEmpty(reply.AuthMethods)), nil
		},
	}.handle

	aclAuthMethod = query[wire.ACLAuthMethodGetRequest, wire.ACLAuthMethodResponse]{
		read: endpoint.ACLAuthMethodRead, noConsistencyHeader: true,
		args: func(r *request, args *wire.ACLAuthMethodGetRequest) error {
			args.Datacenter, args.AuthMethodName = r.datacenter(), r.pathSuffix
			return r.needSuffix("auth method name")
		},
		show: showACL("auth method", func(reply *wire.ACLAuthMethodResponse) *wire.ACLAuthMethod { return reply.AuthMethod }),
	}.handle

	aclAuthMethodWrite = aclChange[wire.ACLAuthMethodSetRequest, wire.ACLAuthMethod]{
		method: &endpoint.ACLAuthMethodSet, check: checkAuthMethodUpdate,
		args: func(r *request, args *wire.ACLAuthMethodSetRequest) error {
			args.Datacenter = r.datacenter()
			if err := r.decodeWithPrefix("AuthMethod decoding failed", &args.AuthMethod); err != nil {
				return err
			}
			if r.pathSuffix == "" { // the body has the name, of a new method or of an existing one
				return nil
			}
			return r.bodyID(&args.AuthMethod.Name, "AuthMethod Name")
		},
	}.handle

	aclAuthMethodDelete = aclChange[wire.ACLAuthMethodDeleteRequest, bool]{
		method: &endpoint.ACLAuthMethodDelete, object: "auth method",
		args: func(r *request, args *wire.ACLAuthMethodDeleteRequest) error {
			args.Datacenter, args.AuthMethodName = r.datacenter(), r.pathSuffix
			return r.needSuffix("auth method name")
		},
	}.handle

	aclBindingRules = query[wire.ACLBindingRuleListRequest, wire.ACLBindingRuleListResponse]{
		read: endpoint.ACLBindingRuleList, noConsistencyHeader: true,
		args: func(r *request, args *wire.ACLBindingRuleListRequest) error {
			args.Datacenter, args.AuthMethod = r.datacenter(), r.param("authmethod")
			return nil
		},
	}.list()

	aclBindingRule = query[wire.ACLBindingRuleGetRequest, wire.ACLBindingRuleResponse]{
		read: endpoint.ACLBindingRuleRead, noConsistencyHeader: true,
		args: func(r *request, args *wire.ACLBindingRuleGetRequest) error {
			args.Datacenter, args.BindingRuleID = r.datacenter(), r.pathSuffix
			return r.needSuffix("binding rule ID")
		},
		show: showACL("binding rule", func(reply *wire.ACLBindingRuleResponse) *wire.ACLBindingRule { return reply.BindingRule }),
	}.handle

	aclBindingRuleWrite = aclChange[wire.ACLBindingRuleSetRequest, wire.ACLBindingRule]{
		method: &endpoint.ACLBindingRuleSet, check: checkBindingRuleUpdate,
		args: func(r *request, args *wire.ACLBindingRuleSetRequest) error {
			args.Datacenter = r.datacenter()
			if err := r.decodeWithPrefix("BindingRule decoding failed", &args.BindingRule); err != nil {
				return err
			}
			return r.bodyID(&args.BindingRule.ID, "BindingRule ID")
		},
	}.handle

	aclBindingRuleDelete = aclChange[wire.ACLBindingRuleDeleteRequest, bool]{
		method: &endpoint.ACLBindingRuleDelete, object: "binding rule",
		args: func(r *request, args *wire.ACLBindingRuleDeleteRequest) error {
			args.Datacenter, args.BindingRuleID = r.datacenter(), r.pathSuffix
			return r.needSuffix("binding rule ID")
		},
	}.handle

	aclLogin = aclChange[wire.ACLLoginRequest, wire.ACLToken]{
		method: operations.ACLLogin,
		args: func(r *request, args *wire.ACLLoginRequest) error {
			args.Datacenter, args.Auth = r.datacenter(), new(wire.ACLLoginParams)
			return r.decodeWithPrefix("Failed to decode request body", args.Auth)
		},
	}.handle

	aclLogout = aclChange[wire.ACLLogoutRequest, bool]{
		method: &endpoint.ACLLogout,
		args: func(r *request, args *wire.ACLLogoutRequest) error {
			args.Datacenter = r.datacenter()
			if r.secret() == "" {
				return newError(http.StatusUnauthorized, "Supplied token does not exist")
			}
			return nil
		},
	}.handle

	webLogout = aclChange[wire.WebLogoutRequest, bool]{
		method: &endpoint.WebLogout,
		args: func(r *request, args *wire.WebLogoutRequest) error {
			args.Datacenter, args.Login = r.datacenter(), r.pathSuffix
			return nil
		},
	}.handle

	webLogoutRead = query[wire.KeyRequest, wire.WebLogoutResponse]{
		read: endpoint.WebLogoutRead,
		args: func(r *request, args *wire.KeyRequest) error {
			args.Datacenter, args.Key = r.datacenter(), r.pathSuffix
			return r.needSuffix("login ID")
		},
		show: func(_ *request, reply *wire.WebLogoutResponse) (*answer, error) {
			return jsonAnswer(reply.LoggedOut), nil
		},
	}.handle
)

// webLogoutCheck responds with false if the servers lack the method, because those record no logouts. Every page sends this request.
func webLogoutCheck(r *request) (*answer, error) {
	response, err := webLogoutRead(r)
	if wire.IsUnknownMethod(err) {
		return jsonAnswer(false), nil
	}
	return response, err
}
