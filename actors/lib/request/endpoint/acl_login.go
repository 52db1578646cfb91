package endpoint

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/rules/authmethod"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// ACLLoginMethod is the name of the method that ACLLogin is a part of.
const ACLLoginMethod = "ACL.Login"

// ACLLogin creates the token of a login. The auth method has verified the identity: actors/lib/request/dispatch
// does that.
func ACLLogin(id *authmethod.Identity) *Change[wire.ACLLoginRequest, wire.ACLTokenBatchSet, wire.ACLToken] {
	return &Change[wire.ACLLoginRequest, wire.ACLTokenBatchSet, wire.ACLToken]{
		ACLLoginMethod, AnyDC, wire.ACLTokenSetRequestType,
		func(env *Env, args *wire.ACLLoginRequest, reply *wire.ACLToken) (*wire.ACLTokenBatchSet, error) {
			method, err := LoginMethod(env, args)
			if err != nil {
				return nil, err
			}
			t, err := loginToken(env, method, args.Auth.Meta, id)
			if err != nil {
				return nil, err
			}
			reply.AccessorID = t.AccessorID
			return &wire.ACLTokenBatchSet{Tokens: []*wire.ACLToken{t}, AllowMissingLinks: true, ProhibitUnprivileged: true}, nil
		},
		func(env *Env, result any, reply *wire.ACLToken) error {
			if err, ok := result.(error); ok && errors.Is(err, state.ErrTokenHasNoPrivileges) {
				return wire.ErrPermissionDenied // its only role has been deleted meanwhile
			}
			return writtenToken(env, result, reply)
		},
	}
}

// LoginMethod returns the auth method of a login.
func LoginMethod(env *Env, args *wire.ACLLoginRequest) (*wire.ACLAuthMethod, error) {
	if err := env.mayLogins(acl.Anyone); err != nil {
		return nil, err
	}
	if args.Auth == nil {
		return nil, errors.New("Invalid Login request: Missing auth parameters")
	}
	method := env.View.ACLAuthMethod(nil, args.Auth.AuthMethod)
	if method == nil {
		return nil, fmt.Errorf("%w: auth method %q not found", wire.ErrACLNotFound, args.Auth.AuthMethod)
	}
	return method, nil
}

// UnboundError denies a login to which the binding rules give nothing. It holds the bound names, none of which exists.
type UnboundError struct{ Policies, Roles []string }

// Error returns Consul's text, which reveals no rule to the caller.
func (*UnboundError) Error() string { return wire.ErrPermissionDenied.Error() }

// Unwrap returns wire.ErrPermissionDenied.
func (*UnboundError) Unwrap() error { return wire.ErrPermissionDenied }

// Reason explains the denial to an operator.
func (e *UnboundError) Reason() string {
	var missing []string
	for _, name := range e.Policies {
		missing = append(missing, "the policy "+name)
	}
	for _, name := range e.Roles {
		missing = append(missing, "the role "+name)
	}
	if len(missing) == 0 {
		return "no binding rule matches; compare `consul acl binding-rule list` with the login's claims"
	}
	return "the matching binding rules name nothing that exists; create " + strings.Join(missing, " or ")
}

func loginToken(env *Env, method *wire.ACLAuthMethod, meta map[string]string, id *authmethod.Identity) (*wire.ACLToken, error) {
	_, rules := env.View.ACLBindingRules(nil, method.Name)
	b, err := bind(env, rules, id)
	if err != nil {
		return nil, err
	}
	t := &wire.ACLToken{
		Name:        loginTokenName(env, method, id),
		Description: "token created via login", Local: method.TokenLocality != "global", AuthMethod: method.Name,
		ExpirationTTL: method.MaxTokenTTL, ACLIdentities: b.ACLIdentities,
	}
	for _, name := range b.roles {
		if r := env.View.ACLRoleByName(nil, name); r != nil {
			t.Roles = append(t.Roles, wire.ACLLink{ID: r.ID})
		}
	}
	for _, name := range b.policies {
		if p := env.View.ACLPolicyByName(nil, name); p != nil {
			t.Policies = append(t.Policies, wire.ACLLink{ID: p.ID})
		}
	}
	if len(t.Roles)+len(t.Policies)+len(t.ServiceIdentities)+len(t.NodeIdentities)+len(t.TemplatedPolicies) == 0 {
		return nil, &UnboundError{Policies: b.policies, Roles: b.roles}
	}
	skipped, err := checkUndecidedRules(env, rules, id, t)
	if err != nil {
		return nil, err
	}
	if skipped {
		t.Description = wire.ACLIncompleteLogin
	}
	if len(meta) > 0 {
		text, err := json.Marshal(meta)
		if err != nil {
			return nil, err
		}
		t.Description += ": " + string(text)
	}
	if err := createToken(env, t); err != nil {
		return nil, err
	}
	return t, completeToken(env, t)
}

// ACLLogout deletes the token of the caller, which a login has created.
var ACLLogout = Change[wire.ACLLogoutRequest, wire.ACLTokenBatchDelete, bool]{
	"ACL.Logout", PrimaryIfReplicatedToken, wire.ACLTokenDeleteRequestType, prepareACLLogout, deleted[bool]("token"),
}

func prepareACLLogout(env *Env, args *wire.ACLLogoutRequest, reply *bool) (*wire.ACLTokenBatchDelete, error) {
	if err := env.mayLogins(acl.Anyone); err != nil {
		return nil, err
	}
	t := env.View.ACLTokenBySecret(nil, args.Token)
	switch {
	case t == nil:
		return nil, wire.ErrACLNotFound
	case t.AuthMethod == "":
		return nil, fmt.Errorf("%w: token wasn't created via login", wire.ErrPermissionDenied)
	}
	*reply = true
	return &wire.ACLTokenBatchDelete{TokenIDs: []string{t.AccessorID}}, nil
}
