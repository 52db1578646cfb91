package endpoint

import (
	"errors"
	"fmt"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// ACLTokenRead returns a token by its accessor, or by its secret. The secret is proof enough that the
// caller may read it.
var ACLTokenRead = Read[wire.ACLTokenGetRequest, wire.ACLTokenResponse]{"ACL.TokenRead", PrimaryOrTokenReplica | Background, aclTokenRead}

func aclTokenRead(env *Env, args *wire.ACLTokenGetRequest, reply *wire.ACLTokenResponse) error {
	var t *wire.ACLToken
	if args.TokenIDType == wire.ACLTokenByAccessor {
		if err := env.mayACL(acl.ACLRead); err != nil {
			return err
		}
		t = shownToken(env, env.View.ACLTokenByAccessor(env.Watch, args.TokenID))
	} else {
		if err := env.mayACL(acl.Anyone); err != nil {
			return err
		}
		t = env.View.ACLTokenBySecret(env.Watch, args.TokenID)
	}
	reply.Index = env.View.ACLTokenIndex()
	switch {
	case t != nil && !t.Expired(env.Now):
	case args.Expanded && args.TokenIDType == wire.ACLTokenBySecret && env.View.ACLBootstrapIndex() == 0 && env.primary(): // an agent asks
		return fmt.Errorf("%w: %w", wire.ErrNotBootstrapped, wire.ErrACLNotFound)
	default:
		return notFound("token")
	}
	reply.Token, reply.Redacted, reply.SourceDatacenter = t, t.SecretID == wire.ACLHiddenSecret, env.Datacenter
	if args.Expanded {
		reply.ACLExpandedToken = expandToken(env, t)
	}
	return nil
}

// shownToken returns a token for the reply. It hides the secret from callers that may not write tokens. t may be nil.
func shownToken(env *Env, t *wire.ACLToken) *wire.ACLToken {
	if t == nil || env.allows(acl.ACLWrite) {
		return t
	}
	shown := *t
	shown.SecretID = wire.ACLHiddenSecret
	return &shown
}

var errTokenFilters = errors.New("can only filter by one of policy, role, serviceName, or methodName at a time")

// ACLTokenList returns the tokens that match a filter.
var ACLTokenList = Read[wire.ACLTokenListRequest, wire.ACLTokenListResponse]{"ACL.TokenList", PrimaryOrTokenReplica, aclTokenList}

func aclTokenList(env *Env, args *wire.ACLTokenListRequest, reply *wire.ACLTokenListResponse) error {
	if err := env.mayACL(acl.ACLRead); err != nil {
		return err
	}
	filters := 0
	for _, filter := range []string{args.Policy, args.Role, args.AuthMethod, args.ServiceName} {
		if filter != "" {
			filters++
		}
	}
	if filters > 1 {
		return errTokenFilters
	}
	filter := state.ACLTokenFilter{
		Local: args.IncludeLocal, Global: args.IncludeGlobal, Policy: args.Policy, Role: args.Role, AuthMethod: args.AuthMethod, Service: args.ServiceName,
	}
	// Consul's clients send IDs; people write names.
	if p := env.View.ACLPolicyByName(nil, args.Policy); p != nil {
		filter.Policy = p.ID
	}
	if r := env.View.ACLRoleByName(nil, args.Role); r != nil {
		filter.Role = r.ID
	}
	index, tokens := env.View.ACLTokens(env.Watch, filter)
	reply.Index, reply.Tokens = index, []*wire.ACLToken{}
	for _, t := range tokens {
		if !t.Expired(env.Now) {
			reply.Tokens = append(reply.Tokens, shownToken(env, t))
		}
	}
	return nil
}

// ACLTokenBatchRead returns tokens by their accessors, for a datacenter that copies them. Expired
// tokens are among them.
var ACLTokenBatchRead = Read[wire.ACLTokenBatchGetRequest, wire.ACLTokenBatchResponse]{"ACL.TokenBatchRead", PrimaryOrTokenReplica, aclTokenBatchRead}

func aclTokenBatchRead(env *Env, args *wire.ACLTokenBatchGetRequest, reply *wire.ACLTokenBatchResponse) error {
	readable := env.allows(acl.ACLRead)
	if err := env.mayACL(acl.Anyone); err != nil {
		return err
	}
	reply.Index = env.View.ACLTokenIndex()
	for _, accessor := range args.AccessorIDs {
		t := env.View.ACLTokenByAccessor(env.Watch, accessor)
		switch {
		case t == nil:
		case !readable:
			reply.Removed = true
		default:
			reply.Tokens = append(reply.Tokens, shownToken(env, t))
			reply.Redacted = !env.allows(acl.ACLWrite)
		}
	}
	return nil
}
