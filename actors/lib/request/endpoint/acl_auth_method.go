package endpoint

import (
	"errors"
	"fmt"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/rules/authmethod"
	"github.com/actor-consul/consul/messages/wire"
)

// ErrNoTokenCopies begins with Consul's text.
var ErrNoTokenCopies = wire.NewError("Token replication is required for auth methods to function: set acl.enable_token_replication and acl.tokens.replication on the servers, or use the primary datacenter")

// mayLogins is mayACL for what is about logins.
func (env *Env) mayLogins(right acl.Right) error {
	if err := env.mayACL(right); err != nil {
		return err
	}
	if !env.primary() && !env.ACL.Copied().Tokens {
		return fmt.Errorf("%w %s", ErrNoTokenCopies, env.ACL.PrimaryDatacenter)
	}
	return nil
}

// ACLAuthMethodRead returns an auth method.
var ACLAuthMethodRead = Read[wire.ACLAuthMethodGetRequest, wire.ACLAuthMethodResponse]{"ACL.AuthMethodRead", AnyDC, aclAuthMethodRead}

func aclAuthMethodRead(env *Env, args *wire.ACLAuthMethodGetRequest, reply *wire.ACLAuthMethodResponse) error {
	if err := env.mayLogins(acl.ACLRead); err != nil {
		return err
	}
	reply.Index = env.View.ACLAuthMethodIndex()
	if reply.AuthMethod = env.View.ACLAuthMethod(env.Watch, args.AuthMethodName); reply.AuthMethod == nil {
		return ErrNotFound
	}
	reply.AuthMethod = hideClientCredentials(env, reply.AuthMethod)
	return nil
}

// ACLAuthMethodList returns all auth methods without their configuration.
var ACLAuthMethodList = Read[wire.ACLAuthMethodListRequest, wire.ACLAuthMethodListResponse]{"ACL.AuthMethodList", AnyDC, aclAuthMethodList}

func aclAuthMethodList(env *Env, _ *wire.ACLAuthMethodListRequest, reply *wire.ACLAuthMethodListResponse) error {
	if err := env.mayLogins(acl.ACLRead); err != nil {
		return err
	}
	index, methods := env.View.ACLAuthMethods(env.Watch)
	reply.Index = index
	for _, m := range methods {
		reply.AuthMethods = append(reply.AuthMethods, m.Stub())
	}
	return nil
}

// ACLAuthMethodSet creates or changes an auth method.
var ACLAuthMethodSet = Change[wire.ACLAuthMethodSetRequest, wire.ACLAuthMethodBatchSet, wire.ACLAuthMethod]{
	"ACL.AuthMethodSet", AnyDC, wire.ACLAuthMethodSetRequestType, prepareACLAuthMethod,
	func(env *Env, result any, reply *wire.ACLAuthMethod) error {
		if err, ok := result.(error); ok {
			return fmt.Errorf("Failed to apply auth method upsert request: %w", err)
		}
		return newest(env.View.ACLAuthMethod(nil, reply.Name), reply)
	},
}

func prepareACLAuthMethod(env *Env, args *wire.ACLAuthMethodSetRequest, reply *wire.ACLAuthMethod) (*wire.ACLAuthMethodBatchSet, error) {
	if err := env.mayLogins(acl.ACLWrite); err != nil {
		return nil, err
	}
	m := args.AuthMethod
	if err := acl.CheckAuthMethodName(m.Name); err != nil {
		return nil, err
	}
	if existing := env.View.ACLAuthMethod(nil, m.Name); existing != nil {
		if m.Type == "" {
			m.Type = existing.Type
		} else if m.Type != existing.Type {
			return nil, errors.New("the Type field of an Auth Method is immutable")
		}
	}
	switch {
	case m.MaxTokenTTL != 0 && m.MaxTokenTTL < MinTokenTTL:
		return nil, fmt.Errorf("MaxTokenTTL %s cannot be less than %s", m.MaxTokenTTL, MinTokenTTL)
	case m.MaxTokenTTL == 0 && m.Type == authmethod.TypeOIDC:
		return nil, errors.New(`Invalid Auth Method: MaxTokenTTL must be set for type "oidc", so that users who leave the provider lose access`)
	case m.TokenLocality != "" && m.TokenLocality != "local" && m.TokenLocality != "global":
		return nil, errors.New("Invalid Auth Method: TokenLocality should be one of 'local' or 'global'")
	case m.TokenLocality == "global" && !env.primary():
		return nil, fmt.Errorf("Invalid Auth Method: TokenLocality 'global' can only be used in the primary datacenter %s", env.ACL.PrimaryDatacenter)
	}
	if err := admitOIDCMethod(env, &m); err != nil {
		return nil, err
	}
	config, err := authmethod.Parse(&m)
	if err != nil {
		return nil, fmt.Errorf("Invalid Auth Method: %w", err)
	}
	if err := checkTokenNameFormat(env, &m, config); err != nil {
		return nil, err
	}
	m.Config = authmethod.UsedConfig(&m) // an older leader would fail every login because of an unknown key
	reply.Name = m.Name
	return &wire.ACLAuthMethodBatchSet{AuthMethods: []*wire.ACLAuthMethod{&m}}, nil
}

// ACLAuthMethodDelete deletes an auth method, its binding rules, and the tokens of its logins.
var ACLAuthMethodDelete = Change[wire.ACLAuthMethodDeleteRequest, wire.ACLAuthMethodBatchDelete, bool]{
	"ACL.AuthMethodDelete", AnyDC, wire.ACLAuthMethodDeleteType, prepareACLAuthMethodDelete, deleted[bool]("auth method"),
}

func prepareACLAuthMethodDelete(env *Env, args *wire.ACLAuthMethodDeleteRequest, reply *bool) (*wire.ACLAuthMethodBatchDelete, error) {
	if err := env.mayLogins(acl.ACLWrite); err != nil {
		return nil, err
	}
	m := env.View.ACLAuthMethod(nil, args.AuthMethodName)
	if m == nil {
		return nil, notFound("auth method")
	}
	*reply = true
	return &wire.ACLAuthMethodBatchDelete{AuthMethodNames: []string{m.Name}}, nil
}
