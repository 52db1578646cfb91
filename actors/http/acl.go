package http

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/wire"
)

// The routes below /v1/acl: https://developer.hashicorp.com/consul/api-docs/acl.

// aclDisabled answers all requests about access control while it is off.
func aclDisabled(*request) (*answer, error) {
	return nil, newError(http.StatusUnauthorized, wire.ErrACLDisabled.Error())
}

// The values of the header X-Consul-Default-ACL-Policy, which all responses share.
var allowHeader, denyHeader = []string{"allow"}, []string{"deny"}

func (a *api) defaultPolicy() []string {
	if a.cfg.Defaults.Load().DenyRequests {
		return denyHeader
	}
	return allowHeader
}

// withACLs returns a handler that fails while access control is off.
func withACLs(h handler) handler {
	return func(r *request) (*answer, error) {
		if !r.api.cfg.Defaults.Load().ACLs {
			return aclDisabled(r)
		}
		return h(r)
	}
}

// aclExplain answers with the rule that gives a right to a token, or refuses it.
var aclExplain = query[wire.ACLExplainRequest, wire.ACLExplanation]{
	read: endpoint.ACLExplain, noConsistencyHeader: true,
	args: func(r *request, args *wire.ACLExplainRequest) error {
		args.Resource, args.Access, args.Name = r.param("resource"), r.param("access"), r.param("name")
		args.Accessor, args.Datacenter = r.param("accessor"), r.datacenter()
		return nil
	},
	show: replyAsJSON[wire.ACLExplanation],
}.handle

// aclRoutes returns the routes about access control.
func aclRoutes() []route {
	var all []route
	at := func(path string, verbs ...verb) {
		for i := range verbs {
			verbs[i].handle = withACLs(verbs[i].handle)
		}
		all = append(all, route{path: path, verbs: verbs})
	}
	at("/v1/acl/bootstrap", put(aclBootstrap))
	at("/v1/acl/replication", get(aclReplication))

	at("/v1/acl/policies", get(aclPolicies))
	at("/v1/acl/policy", put(aclPolicyCreate))
	at("/v1/acl/policy/name/", get(aclPolicyByName))
	at("/v1/acl/policy/", get(aclPolicy), put(aclPolicyUpdate), del(aclPolicyDelete))

	at("/v1/acl/roles", get(aclRoles))
	at("/v1/acl/role", put(aclRoleWrite))
	at("/v1/acl/role/name/", get(aclRoleByName))
	at("/v1/acl/role/", get(aclRole), put(aclRoleWrite), del(aclRoleDelete))

	at("/v1/acl/tokens", get(aclTokens))
	at("/v1/acl/token", put(aclTokenCreate))
	at("/v1/acl/token/self", get(aclTokenSelf))
	at("/v1/acl/token/", get(aclToken), put(aclTokenUpdate), del(aclTokenDelete))

	at("/v1/acl/auth-methods", get(aclAuthMethods))
	at("/v1/acl/auth-method", put(aclAuthMethodWrite))
	at("/v1/acl/auth-method/", get(aclAuthMethod), put(aclAuthMethodWrite), del(aclAuthMethodDelete))
	at("/v1/acl/binding-rules", get(aclBindingRules))
	at("/v1/acl/binding-rule", put(aclBindingRuleWrite))
	at("/v1/acl/binding-rule/", get(aclBindingRule), put(aclBindingRuleWrite), del(aclBindingRuleDelete))
	at("/v1/acl/login", withBody(post(aclLogin), defaultBody))
	at("/v1/acl/logout", post(aclLogout))
	at("/v1/acl/oidc/auth-url", withBody(post(aclOIDCAuthURL), defaultBody))
	at("/v1/acl/oidc/callback", withBody(post(aclOIDCCallback), defaultBody))
	at("/v1/internal/ui/oidc-auth-methods", get(aclOIDCMethods))
	at("/v1/internal/ui/logout/", get(webLogoutCheck), put(webLogout))

	at("/v1/acl/templated-policies", get(aclTemplates).needing(fixedRight(acl.ACLRead)))
	at("/v1/acl/templated-policy/name/", get(aclTemplate).needing(fixedRight(acl.ACLRead)))
	at("/v1/acl/templated-policy/preview/", withBody(post(aclTemplatePreview), defaultBody).needing(fixedRight(acl.ACLRead)))

	at("/v1/acl/explain", get(aclExplain))
	at("/v1/internal/acl/authorize", withBody(post(aclAuthorize), defaultBody))
	return all
}

// aclChange describes a write to the objects of access control.
type aclChange[A, R any] struct {
	method endpoint.Method
	// args reads the arguments from the URL and the body.
	args func(*request, *A) error
	// check rejects valid arguments that would destroy data by mistake. Optional.
	check func(*request, *A) error
	// show makes the answer from the reply. nil: the answer is the reply itself.
	show func(*R) *answer
	// object is what the method deletes. The answer is 404 if there is none.
	object string
}

// handle executes the write. It is a handler.
func (c aclChange[A, R]) handle(r *request) (*answer, error) {
	if err := r.checkTenancy(refuseTenancy); err != nil {
		return nil, err
	}
	args, reply := new(A), new(R)
	if err := c.args(r, args); err != nil {
		return nil, err
	}
	r.auditACL(args)
	if c.check != nil {
		if err := c.check(r, args); err != nil {
			return nil, err
		}
	}
	err := r.invokeACL(c.method, any(args).(wire.Request), reply)
	if err == nil {
		r.auditACL(reply)
	}
	switch {
	case c.object != "" && errors.Is(err, endpoint.ErrNoSuchObject):
		return nil, newError(http.StatusNotFound, fmt.Sprintf("Cannot find %s to delete", c.object))
	case err != nil:
		return nil, err
	case c.object != "":
		return jsonAnswer(true), nil
	case c.show != nil:
		return c.show(reply), nil
	default:
		return jsonAnswer(reply), nil
	}
}

// showACL returns the show of a read that finds at most one object. get returns the object, or nil.
func showACL[T, R any](what string, get func(*R) *T) func(*request, *R) (*answer, error) {
	return func(_ *request, reply *R) (*answer, error) {
		object := get(reply)
		if object == nil {
			return nil, newError(http.StatusNotFound, fmt.Sprintf("Requested %s does not exist: %s", what, wire.ErrACLNotFound))
		}
		return jsonAnswer(object), nil
	}
}

// bodyID checks the ID of an object that a request writes. The URL has it, and the body may have it.
func (r *request) bodyID(id *string, mismatch string) error {
	if *id == "" {
		*id = r.pathSuffix
	}
	if *id != r.pathSuffix {
		return newError(http.StatusBadRequest, mismatch+" in URL and payload do not match")
	}
	return nil
}

// needSuffix returns an error if the path names no object. what begins with "Missing" in the error.
func (r *request) needSuffix(what string) error {
	if r.pathSuffix == "" {
		return missing(what)
	}
	return nil
}
