package http

import (
	"github.com/actor-consul/consul/actors/http/openapi"
	"github.com/actor-consul/consul/messages/wire"
)

func tokenOperations() []openapi.Operation {
	return []openapi.Operation{
		{Request: "PUT /v1/acl/bootstrap", ID: "bootstrapACL", Summary: "Create the first management token",
			Permission: "none", Body: openapi.JSON[bootstrapRequest](), Response: openapi.JSON[bootstrapResponse](), OptionalBody: true},
		{Request: "GET /v1/acl/replication", ID: "getACLReplication", Summary: "Get the status of ACL replication",
			Permission: "none", Query: consistencyQuery, Response: openapi.JSON[wire.ACLReplicationStatus]()},
		{Request: "GET /v1/acl/explain", ID: "explainPermission", Summary: "Get the rule that grants or denies a permission",
			Permission: "acl:read", Query: consistencyQuery + "resource access explain.name accessor", Response: openapi.JSON[wire.ACLExplanation]()},
		{Request: "GET /v1/acl/tokens", ID: "listTokens", Summary: "List the tokens",
			Permission: "acl:read", Query: readQuery + "policy role authmethod servicename", Response: openapi.JSON[[]wire.ACLToken]()},
		{Request: "PUT /v1/acl/token", ID: "createToken", Summary: "Create a token",
			Permission: "acl:write", Query: "dc", Body: openapi.JSON[wire.ACLToken](), Response: openapi.JSON[wire.ACLToken]()},
		{Request: "GET /v1/acl/token/self", ID: "getOwnToken", Summary: "Get the request's own token",
			Permission: "none", Query: readQuery + "expanded", Response: openapi.JSON[expandedToken](), Other: notFoundText()},
		{Request: "GET /v1/acl/token/{accessor_id}", ID: "getToken", Summary: "Get a token",
			Permission: "acl:read", Query: readQuery + "expanded", Response: openapi.JSON[expandedToken](), Other: notFoundText()},
		{Request: "PUT /v1/acl/token/{accessor_id}", ID: "updateToken", Summary: "Replace a token",
			Permission: "acl:write", Query: "dc cas", Body: openapi.JSON[wire.ACLToken](), Response: openapi.JSON[wire.ACLToken]()},
		{Request: "PUT /v1/acl/token/{accessor_id}/clone", ID: "cloneToken", Summary: "Create a token with the same permissions as another",
			Permission: "acl:write", Query: "dc", Body: openapi.JSON[wire.ACLToken](), Response: openapi.JSON[wire.ACLToken]()},
		{Request: "DELETE /v1/acl/token/{accessor_id}", ID: "deleteToken", Summary: "Delete a token",
			Permission: "acl:write", Query: "dc cas", Response: openapi.JSON[bool](), Other: notFoundText()},
	}
}

func policyOperations() []openapi.Operation {
	return []openapi.Operation{
		{Request: "GET /v1/acl/policies", ID: "listPolicies", Summary: "List the policies, without their rules",
			Permission: "acl:read", Query: readQuery, Response: openapi.JSON[[]wire.ACLPolicyStub]()},
		{Request: "PUT /v1/acl/policy", ID: "createPolicy", Summary: "Create a policy",
			Permission: "acl:write", Query: "dc", Body: openapi.JSON[wire.ACLPolicy](), Response: openapi.JSON[wire.ACLPolicy]()},
		{Request: "GET /v1/acl/policy/name/{name}", ID: "getPolicyByName", Summary: "Get a policy by its name",
			Permission: "acl:read", Query: readQuery, Response: openapi.JSON[wire.ACLPolicy](), Other: notFoundText()},
		{Request: "GET /v1/acl/policy/{id}", ID: "getPolicy", Summary: "Get a policy",
			Permission: "acl:read", Query: readQuery, Response: openapi.JSON[wire.ACLPolicy](), Other: notFoundText()},
		{Request: "PUT /v1/acl/policy/{id}", ID: "updatePolicy", Summary: "Replace a policy",
			Permission: "acl:write", Query: "dc cas", Body: openapi.JSON[wire.ACLPolicy](), Response: openapi.JSON[wire.ACLPolicy]()},
		{Request: "DELETE /v1/acl/policy/{id}", ID: "deletePolicy", Summary: "Delete a policy",
			Permission: "acl:write", Query: "dc cas", Response: openapi.JSON[bool](), Other: notFoundText()},
		{Request: "GET /v1/acl/roles", ID: "listRoles", Summary: "List the roles",
			Permission: "acl:read", Query: readQuery + "policy", Response: openapi.JSON[[]wire.ACLRole]()},
		{Request: "PUT /v1/acl/role", ID: "createRole", Summary: "Create a role",
			Permission: "acl:write", Query: "dc", Body: openapi.JSON[wire.ACLRole](), Response: openapi.JSON[wire.ACLRole]()},
		{Request: "GET /v1/acl/role/name/{name}", ID: "getRoleByName", Summary: "Get a role by its name",
			Permission: "acl:read", Query: readQuery, Response: openapi.JSON[wire.ACLRole](), Other: notFoundText()},
		{Request: "GET /v1/acl/role/{id}", ID: "getRole", Summary: "Get a role",
			Permission: "acl:read", Query: readQuery, Response: openapi.JSON[wire.ACLRole](), Other: notFoundText()},
		{Request: "PUT /v1/acl/role/{id}", ID: "updateRole", Summary: "Replace a role",
			Permission: "acl:write", Query: "dc cas", Body: openapi.JSON[wire.ACLRole](), Response: openapi.JSON[wire.ACLRole]()},
		{Request: "DELETE /v1/acl/role/{id}", ID: "deleteRole", Summary: "Delete a role",
			Permission: "acl:write", Query: "dc cas", Response: openapi.JSON[bool](), Other: notFoundText()},
		{Request: "GET /v1/acl/templated-policies", ID: "listPolicyTemplates", Summary: "List the policy templates by name",
			Permission: "acl:read", Response: openapi.JSON[map[string]shownTemplate]()},
		{Request: "GET /v1/acl/templated-policy/name/{name}", ID: "getPolicyTemplate", Summary: "Get a policy template",
			Permission: "acl:read", Response: openapi.JSON[shownTemplate]()},
		{Request: "POST /v1/acl/templated-policy/preview/{name}", ID: "previewPolicyTemplate", Summary: "Render a policy template with the given variables",
			Permission: "acl:read", Body: openapi.JSON[wire.ACLTemplatedPolicyVariables](), Response: openapi.JSON[wire.ACLPolicy]()},
	}
}

func loginOperations() []openapi.Operation {
	return []openapi.Operation{
		{Request: "GET /v1/acl/auth-methods", ID: "listAuthMethods", Summary: "List the auth methods, without their configuration",
			Permission: "acl:read", Query: readQuery, Response: openapi.JSON[[]wire.ACLAuthMethodStub]()},
		{Request: "PUT /v1/acl/auth-method", ID: "createAuthMethod", Summary: "Create an auth method",
			Permission: "acl:write", Query: "dc cas", Body: openapi.JSON[wire.ACLAuthMethod](), Response: openapi.JSON[wire.ACLAuthMethod]()},
		{Request: "GET /v1/acl/auth-method/{name}", ID: "getAuthMethod", Summary: "Get an auth method",
			Permission: "acl:read", Query: readQuery, Response: openapi.JSON[wire.ACLAuthMethod](), Other: notFoundText()},
		{Request: "PUT /v1/acl/auth-method/{name}", ID: "updateAuthMethod", Summary: "Replace an auth method",
			Permission: "acl:write", Query: "dc cas", Body: openapi.JSON[wire.ACLAuthMethod](), Response: openapi.JSON[wire.ACLAuthMethod]()},
		{Request: "DELETE /v1/acl/auth-method/{name}", ID: "deleteAuthMethod", Summary: "Delete an auth method with its binding rules and tokens",
			Permission: "acl:write", Query: "dc cas", Response: openapi.JSON[bool](), Other: notFoundText()},
		{Request: "GET /v1/acl/binding-rules", ID: "listBindingRules", Summary: "List the binding rules",
			Permission: "acl:read", Query: readQuery + "authmethod", Response: openapi.JSON[[]wire.ACLBindingRule]()},
		{Request: "PUT /v1/acl/binding-rule", ID: "createBindingRule", Summary: "Create a binding rule",
			Permission: "acl:write", Query: "dc", Body: openapi.JSON[wire.ACLBindingRule](), Response: openapi.JSON[wire.ACLBindingRule]()},
		{Request: "GET /v1/acl/binding-rule/{id}", ID: "getBindingRule", Summary: "Get a binding rule",
			Permission: "acl:read", Query: readQuery, Response: openapi.JSON[wire.ACLBindingRule](), Other: notFoundText()},
		{Request: "PUT /v1/acl/binding-rule/{id}", ID: "updateBindingRule", Summary: "Replace a binding rule",
			Permission: "acl:write", Query: "dc cas", Body: openapi.JSON[wire.ACLBindingRule](), Response: openapi.JSON[wire.ACLBindingRule]()},
		{Request: "DELETE /v1/acl/binding-rule/{id}", ID: "deleteBindingRule", Summary: "Delete a binding rule",
			Permission: "acl:write", Query: "dc cas", Response: openapi.JSON[bool](), Other: notFoundText()},
		{Request: "POST /v1/acl/login", ID: "login", Summary: "Exchange an auth method's bearer token for an ACL token",
			Permission: "none", Query: "dc", Body: openapi.JSON[wire.ACLLoginParams](), Response: openapi.JSON[wire.ACLToken]()},
		{Request: "POST /v1/acl/oidc/auth-url", ID: "beginOIDCLogin", Summary: "Get the URL of an OIDC provider's login page",
			Permission: "none", Query: "dc", Body: openapi.JSON[wire.ACLOIDCAuthURLParams](), Response: openapi.JSON[wire.ACLOIDCAuthURLResponse]()},
		{Request: "POST /v1/acl/oidc/callback", ID: "finishOIDCLogin", Summary: "Exchange an OIDC authorization code for an ACL token",
			Permission: "none", Query: "dc", Body: openapi.JSON[wire.ACLOIDCCallbackParams](), Response: openapi.JSON[wire.ACLToken]()},
		{Request: "GET /v1/internal/ui/oidc-auth-methods", ID: "listOIDCMethods", Summary: "List the names of the OIDC auth methods",
			Permission: "none", Query: readQuery, Response: openapi.JSON[[]wire.ACLOIDCMethod]()},
		{Request: "GET /v1/internal/ui/logout/{id}", ID: "readWebLogout", Summary: "Check whether a login to the web interface has ended",
			Permission: "none", Query: readQuery, Response: openapi.JSON[bool]()},
		{Request: "PUT /v1/internal/ui/logout/{id}", ID: "webLogout", Summary: "End a login to the web interface, with its token",
			Permission: "none", Query: "dc", Response: openapi.JSON[bool]()},
		{Request: "POST /v1/acl/logout", ID: "logout", Summary: "Delete the request's token, which a login must have created",
			Permission: "none", Query: "dc", Response: openapi.JSON[bool]()},
	}
}
