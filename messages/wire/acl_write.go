package wire

// ACLTokenSetRequest creates or changes a token.
type ACLTokenSetRequest struct {
	ACLToken   ACLToken
	Create     bool // the token must not exist
	Datacenter string
	Precondition
	WriteRequest
}

// RequestDatacenter implements Request.
func (r *ACLTokenSetRequest) RequestDatacenter() string { return r.Datacenter }

// ACLTokenDeleteRequest deletes a token.
type ACLTokenDeleteRequest struct {
	TokenID    string // the accessor
	Datacenter string
	Precondition
	WriteRequest
}

// RequestDatacenter implements Request.
func (r *ACLTokenDeleteRequest) RequestDatacenter() string { return r.Datacenter }

// ACLPolicySetRequest creates a policy, or changes it if it has an ID.
type ACLPolicySetRequest struct {
	Policy     ACLPolicy
	Datacenter string
	Precondition
	WriteRequest
}

// RequestDatacenter implements Request.
func (r *ACLPolicySetRequest) RequestDatacenter() string { return r.Datacenter }

// ACLPolicyDeleteRequest deletes a policy.
type ACLPolicyDeleteRequest struct {
	PolicyID   string
	Datacenter string
	Precondition
	WriteRequest
}

// RequestDatacenter implements Request.
func (r *ACLPolicyDeleteRequest) RequestDatacenter() string { return r.Datacenter }

// ACLRoleSetRequest creates a role, or changes it if it has an ID.
type ACLRoleSetRequest struct {
	Role       ACLRole
	Datacenter string
	Precondition
	WriteRequest
}

// RequestDatacenter implements Request.
func (r *ACLRoleSetRequest) RequestDatacenter() string { return r.Datacenter }

// ACLRoleDeleteRequest deletes a role.
type ACLRoleDeleteRequest struct {
	RoleID     string
	Datacenter string
	Precondition
	WriteRequest
}

// RequestDatacenter implements Request.
func (r *ACLRoleDeleteRequest) RequestDatacenter() string { return r.Datacenter }

// ACLBindingRuleSetRequest creates a binding rule, or changes it if it has an ID.
type ACLBindingRuleSetRequest struct {
	BindingRule ACLBindingRule
	Datacenter  string
	Precondition
	WriteRequest
}

// RequestDatacenter implements Request.
func (r *ACLBindingRuleSetRequest) RequestDatacenter() string { return r.Datacenter }

// ACLBindingRuleDeleteRequest deletes a binding rule.
type ACLBindingRuleDeleteRequest struct {
	BindingRuleID string
	Datacenter    string
	Precondition
	WriteRequest
}

// RequestDatacenter implements Request.
func (r *ACLBindingRuleDeleteRequest) RequestDatacenter() string { return r.Datacenter }

// ACLAuthMethodSetRequest creates or changes an auth method.
type ACLAuthMethodSetRequest struct {
	AuthMethod ACLAuthMethod
	Datacenter string
	Precondition
	WriteRequest
}

// RequestDatacenter implements Request.
func (r *ACLAuthMethodSetRequest) RequestDatacenter() string { return r.Datacenter }

// ACLAuthMethodDeleteRequest deletes an auth method, its binding rules and the tokens of its logins.
type ACLAuthMethodDeleteRequest struct {
	AuthMethodName string
	Datacenter     string
	Precondition
	WriteRequest
}

// RequestDatacenter implements Request.
func (r *ACLAuthMethodDeleteRequest) RequestDatacenter() string { return r.Datacenter }

// ACLBootstrapRequest creates the first management token.
type ACLBootstrapRequest struct {
	BootstrapSecret string `secret:"text"` // empty: the leader chooses one
	Datacenter      string

	// ResetIndex is the index of the last bootstrap, if an operator has written it into a file on
	// the leader. The field is not sent.
	ResetIndex uint64 `codec:"-" json:"-"`
	WriteRequest
}

// RequestDatacenter implements Request.
func (r *ACLBootstrapRequest) RequestDatacenter() string { return r.Datacenter }

// ACLLoginRequest exchanges an identity for a token.
type ACLLoginRequest struct {
	Auth       *ACLLoginParams
	Datacenter string
	WriteRequest
}

// RequestDatacenter implements Request.
func (r *ACLLoginRequest) RequestDatacenter() string { return r.Datacenter }

// ACLLogoutRequest deletes the token of its caller, which a login has created.
type ACLLogoutRequest struct {
	Datacenter string
	WriteRequest
}

// RequestDatacenter implements Request.
func (r *ACLLogoutRequest) RequestDatacenter() string { return r.Datacenter }

// ACLLoginParams are the credentials of a login.
type ACLLoginParams struct {
	AuthMethod  string
	BearerToken string            `secret:"text"`     // must not be logged
	Meta        map[string]string `json:",omitempty"` // goes into the description of the token
}

// The bodies of log entries. Consul's servers read and write them, too.
type (
	// ACLTokenBatchSet is a log entry of type ACLTokenSetRequestType.
	ACLTokenBatchSet struct {
		Tokens               []*ACLToken
		CAS                  bool // only if the ModifyIndex of each token is the current one
		AllowMissingLinks    bool // skip links to policies and roles that do not exist
		ProhibitUnprivileged bool // refuse a token without any right
		FromReplication      bool
	}

	// ACLTokenBatchDelete is a log entry of type ACLTokenDeleteRequestType.
	ACLTokenBatchDelete struct {
		TokenIDs []string // accessors
	}

	// ACLTokenBootstrap is a log entry of type ACLBootstrapRequestType.
	ACLTokenBootstrap struct {
		Token      ACLToken
		ResetIndex uint64 // the index of the bootstrap that this one replaces
	}

	// ACLPolicyBatchSet is a log entry of type ACLPolicySetRequestType.
	ACLPolicyBatchSet struct {
		Policies []*ACLPolicy
	}

	// ACLPolicyBatchDelete is a log entry of type ACLPolicyDeleteRequestType.
	ACLPolicyBatchDelete struct {
		PolicyIDs []string
	}

	// ACLRoleBatchSet is a log entry of type ACLRoleSetRequestType.
	ACLRoleBatchSet struct {
		Roles             []*ACLRole
		AllowMissingLinks bool
	}

	// ACLRoleBatchDelete is a log entry of type ACLRoleDeleteRequestType.
	ACLRoleBatchDelete struct {
		RoleIDs []string
	}

	// ACLBindingRuleBatchSet is a log entry of type ACLBindingRuleSetRequestType.
	ACLBindingRuleBatchSet struct {
		BindingRules []*ACLBindingRule
	}

	// ACLBindingRuleBatchDelete is a log entry of type ACLBindingRuleDeleteType.
	ACLBindingRuleBatchDelete struct {
		BindingRuleIDs []string
	}

	// ACLAuthMethodBatchSet is a log entry of type ACLAuthMethodSetRequestType.
	ACLAuthMethodBatchSet struct {
		AuthMethods []*ACLAuthMethod
	}

	// ACLAuthMethodBatchDelete is a log entry of type ACLAuthMethodDeleteType.
	ACLAuthMethodBatchDelete struct {
		AuthMethodNames []string
	}
)
