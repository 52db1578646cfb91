package wire

import "time"

// The values of ACLTokenGetRequest.TokenIDType.
const (
	ACLTokenBySecret   = "secret"
	ACLTokenByAccessor = "accessor"
)

// ACLTokenGetRequest asks for one token. The caller needs no right to read its own token by its secret.
type ACLTokenGetRequest struct {
	TokenID     string
	TokenIDType string // ACLTokenBySecret or ACLTokenByAccessor
	Expanded    bool   // with the policies and roles of the token
	Datacenter  string
	QueryOptions
}

// RequestDatacenter implements Request.
func (r *ACLTokenGetRequest) RequestDatacenter() string { return r.Datacenter }

// ACLTokenListRequest asks for the tokens that match all its fields.
type ACLTokenListRequest struct {
	IncludeLocal  bool
	IncludeGlobal bool
	Policy        string // an ID
	Role          string // an ID
	AuthMethod    string
	ServiceName   string // of a service identity
	Datacenter    string
	QueryOptions
}

// RequestDatacenter implements Request.
func (r *ACLTokenListRequest) RequestDatacenter() string { return r.Datacenter }

// ACLTokenBatchGetRequest asks for tokens by their accessors.
type ACLTokenBatchGetRequest struct {
	AccessorIDs []string
	Datacenter  string
	QueryOptions
}

// RequestDatacenter implements Request.
func (r *ACLTokenBatchGetRequest) RequestDatacenter() string { return r.Datacenter }

// ACLPolicyGetRequest asks for one policy, by its ID or its name.
type ACLPolicyGetRequest struct {
	PolicyID   string
	PolicyName string
	Datacenter string
	QueryOptions
}

// RequestDatacenter implements Request.
func (r *ACLPolicyGetRequest) RequestDatacenter() string { return r.Datacenter }

// ACLPolicyListRequest asks for all policies.
type ACLPolicyListRequest struct {
	Datacenter string
	QueryOptions
}

// RequestDatacenter implements Request.
func (r *ACLPolicyListRequest) RequestDatacenter() string { return r.Datacenter }

// ACLPolicyBatchGetRequest asks for policies by their IDs.
type ACLPolicyBatchGetRequest struct {
	PolicyIDs  []string
	Datacenter string
	QueryOptions
}

// RequestDatacenter implements Request.
func (r *ACLPolicyBatchGetRequest) RequestDatacenter() string { return r.Datacenter }

// ACLRoleGetRequest asks for one role, by its ID or its name.
type ACLRoleGetRequest struct {
	RoleID     string
	RoleName   string
	Datacenter string
	QueryOptions
}

// RequestDatacenter implements Request.
func (r *ACLRoleGetRequest) RequestDatacenter() string { return r.Datacenter }

// ACLRoleListRequest asks for the roles, or for those with a policy.
type ACLRoleListRequest struct {
	Policy     string // an ID; empty: all roles
	Datacenter string
	QueryOptions
}

// RequestDatacenter implements Request.
func (r *ACLRoleListRequest) RequestDatacenter() string { return r.Datacenter }

// ACLRoleBatchGetRequest asks for roles by their IDs.
type ACLRoleBatchGetRequest struct {
	RoleIDs    []string
	Datacenter string
	QueryOptions
}

// RequestDatacenter implements Request.
func (r *ACLRoleBatchGetRequest) RequestDatacenter() string { return r.Datacenter }

// ACLBindingRuleGetRequest asks for one binding rule.
type ACLBindingRuleGetRequest struct {
	BindingRuleID string
	Datacenter    string
	QueryOptions
}

// RequestDatacenter implements Request.
func (r *ACLBindingRuleGetRequest) RequestDatacenter() string { return r.Datacenter }

// ACLBindingRuleListRequest asks for the binding rules, or for those of an auth method.
type ACLBindingRuleListRequest struct {
	AuthMethod string // empty: all
	Datacenter string
	QueryOptions
}

// RequestDatacenter implements Request.
func (r *ACLBindingRuleListRequest) RequestDatacenter() string { return r.Datacenter }

// ACLAuthMethodGetRequest asks for one auth method.
type ACLAuthMethodGetRequest struct {
	AuthMethodName string
	Datacenter     string
	QueryOptions
}

// RequestDatacenter implements Request.
func (r *ACLAuthMethodGetRequest) RequestDatacenter() string { return r.Datacenter }

// ACLAuthMethodListRequest asks for all auth methods.
type ACLAuthMethodListRequest struct {
	Datacenter string
	QueryOptions
}

// RequestDatacenter implements Request.
func (r *ACLAuthMethodListRequest) RequestDatacenter() string { return r.Datacenter }

// TokenLookup returns the request for a token with its policies and roles, which an agent needs to resolve it.
func TokenLookup(secret, datacenter string) *ACLTokenGetRequest {
	return &ACLTokenGetRequest{
		TokenID: secret, TokenIDType: ACLTokenBySecret, Expanded: true, Datacenter: datacenter,
		QueryOptions: QueryOptions{AllowStale: true},
	}
}

// ACLTokenResponse answers ACL.TokenRead.
type ACLTokenResponse struct {
	Token            *ACLToken // nil: there is no such token
	Redacted         bool      // the secret is hidden
	SourceDatacenter string
	ACLExpandedToken
	QueryMeta
}

// ACLExpandedToken is what gives a token its rights.
type ACLExpandedToken struct {
	ExpandedPolicies []*ACLPolicy
	ExpandedRoles    []*ACLRole

	// NamespaceDefaultPolicyIDs and NamespaceDefaultRoleIDs are empty: namespaces are a feature
	// of Consul Enterprise.
	NamespaceDefaultPolicyIDs []string
	NamespaceDefaultRoleIDs   []string

	AgentACLDefaultPolicy string
	AgentACLDownPolicy    string
	ResolvedByAgent       string // the name of the node
}

// ACLTokenListResponse answers ACL.TokenList.
type ACLTokenListResponse struct {
	Tokens []*ACLToken
	QueryMeta
}

// ACLTokenBatchResponse answers ACL.TokenBatchRead.
type ACLTokenBatchResponse struct {
	Tokens   []*ACLToken
	Redacted bool // the secrets are hidden
	Removed  bool // tokens that the caller may not read are left out
	QueryMeta
}

// ACLPolicyResponse answers ACL.PolicyRead.
type ACLPolicyResponse struct {
	Policy *ACLPolicy // nil: there is no such policy
	QueryMeta
}

// ACLPolicyListResponse answers ACL.PolicyList.
type ACLPolicyListResponse struct {
	Policies []*ACLPolicyStub
	QueryMeta
}

// ACLPolicyBatchResponse answers ACL.PolicyBatchRead and ACL.PolicyResolve.
type ACLPolicyBatchResponse struct {
	Policies []*ACLPolicy
	QueryMeta
}

// ACLRoleResponse answers ACL.RoleRead.
type ACLRoleResponse struct {
	Role *ACLRole // nil: there is no such role
	QueryMeta
}

// ACLRoleListResponse answers ACL.RoleList.
type ACLRoleListResponse struct {
	Roles []*ACLRole
	QueryMeta
}

// ACLRoleBatchResponse answers ACL.RoleBatchRead and ACL.RoleResolve.
type ACLRoleBatchResponse struct {
	Roles []*ACLRole
	QueryMeta
}

// ACLBindingRuleResponse answers ACL.BindingRuleRead.
type ACLBindingRuleResponse struct {
	BindingRule *ACLBindingRule // nil: there is no such rule
	QueryMeta
}

// ACLBindingRuleListResponse answers ACL.BindingRuleList.
type ACLBindingRuleListResponse struct {
	BindingRules []*ACLBindingRule
	QueryMeta
}

// ACLAuthMethodResponse answers ACL.AuthMethodRead.
type ACLAuthMethodResponse struct {
	AuthMethod *ACLAuthMethod // nil: there is no such method
	QueryMeta
}

// ACLAuthMethodListResponse answers ACL.AuthMethodList.
type ACLAuthMethodListResponse struct {
	AuthMethods []*ACLAuthMethodStub
	QueryMeta
}

// ACLReplicationStatus is the state of the replication from the primary datacenter.
type ACLReplicationStatus struct {
	Enabled              bool
	Running              bool
	SourceDatacenter     string
	ReplicationType      string // policies or tokens; tokens includes policies and roles
	ReplicatedIndex      uint64 // of the policies
	ReplicatedRoleIndex  uint64
	ReplicatedTokenIndex uint64
	LastSuccess          time.Time
	LastError            time.Time
	LastErrorMessage     string
}

// ACLExplainRequest asks why a token has a right, or lacks it.
type ACLExplainRequest struct {
	Resource, Access, Name string // the right
	Accessor               string // of the token; empty: the caller's
	Datacenter             string
	QueryOptions
}

// RequestDatacenter implements Request.
func (r *ACLExplainRequest) RequestDatacenter() string { return r.Datacenter }

// ACLExplanation answers an ACLExplainRequest.
type ACLExplanation struct {
	Allowed   bool
	Right     string // as text
	Policy    string // the one with the rule
	Rule      string // the rule that decides
	Default   bool   // no rule covers the right: the default policy decides
	QueryMeta `json:"-"`
}

// MaxACLAuthorizations is the number of questions that one ACLAuthorizationRequest may have.
const MaxACLAuthorizations = 64

// RemoteACLAuthorizationRequest asks a server what the caller may do.
type RemoteACLAuthorizationRequest struct {
	Datacenter string
	Requests   []ACLAuthorizationRequest
	QueryOptions
}

// RequestDatacenter implements Request.
func (r *RemoteACLAuthorizationRequest) RequestDatacenter() string { return r.Datacenter }

// ACLAuthorizationRequest is one question.
type ACLAuthorizationRequest struct {
	Resource string
	Segment  string `json:",omitempty"` // the name of the object
	Access   string
}

// ACLAuthorizationResponse is the question with its answer.
type ACLAuthorizationResponse struct {
	ACLAuthorizationRequest
	Allow bool
}
