package http

import (
	"net/http"
	"strings"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/messages/wire"
)

var (
	aclTokens = query[wire.ACLTokenListRequest, wire.ACLTokenListResponse]{
		read: endpoint.ACLTokenList, noConsistencyHeader: true,
		args: func(r *request, args *wire.ACLTokenListRequest) error {
			args.Datacenter, args.IncludeLocal, args.IncludeGlobal = r.datacenter(), true, true
			args.Policy, args.Role, args.AuthMethod, args.ServiceName = r.param("policy"), r.param("role"), r.param("authmethod"), r.param("servicename")
			return nil
		},
	}.list()

	aclTokenSelf = query[wire.ACLTokenGetRequest, wire.ACLTokenResponse]{
		read: endpoint.ACLTokenRead, noConsistencyHeader: true,
		args: func(r *request, args *wire.ACLTokenGetRequest) error {
			args.Datacenter, args.TokenIDType, args.TokenID = r.datacenter(), wire.ACLTokenBySecret, r.secret()
			return nil
		},
		show: showToken,
	}.handle

	aclToken = query[wire.ACLTokenGetRequest, wire.ACLTokenResponse]{
		read: endpoint.ACLTokenRead, noConsistencyHeader: true,
		args: func(r *request, args *wire.ACLTokenGetRequest) error {
			args.Datacenter, args.TokenIDType, args.TokenID = r.datacenter(), wire.ACLTokenByAccessor, r.pathSuffix
			args.Expanded = r.has("expanded")
			return r.needSuffix("token AccessorID")
		},
		show: showToken,
	}.handle

	aclTokenCreate = aclChange[wire.ACLTokenSetRequest, wire.ACLToken]{
		method: &endpoint.ACLTokenSet,
		args: func(r *request, args *wire.ACLTokenSetRequest) error {
			args.Datacenter, args.Create = r.datacenter(), true
			return r.decodeWithPrefix("Token decoding failed", &args.ACLToken)
		},
	}.handle

	aclTokenReplace = aclChange[wire.ACLTokenSetRequest, wire.ACLToken]{
		method: &endpoint.ACLTokenSet, check: checkTokenUpdate,
		args: func(r *request, args *wire.ACLTokenSetRequest) error {
			args.Datacenter = r.datacenter()
			if err := r.decodeWithPrefix("Token decoding failed", &args.ACLToken); err != nil {
				return err
			}
			return r.bodyID(&args.ACLToken.AccessorID, "Token Accessor ID")
		},
	}.handle

	aclTokenClone = aclChange[wire.ACLTokenSetRequest, wire.ACLToken]{
		method: &endpoint.ACLTokenClone,
		args: func(r *request, args *wire.ACLTokenSetRequest) error {
			args.Datacenter, args.Create = r.datacenter(), true
			if err := r.decodeWithPrefix("Token decoding failed", &args.ACLToken); err != nil {
				return err
			}
			args.ACLToken.AccessorID = strings.TrimSuffix(r.pathSuffix, cloneSuffix)
			return nil
		},
	}.handle

	aclTokenDelete = aclChange[wire.ACLTokenDeleteRequest, string]{
		method: &endpoint.ACLTokenDelete, object: "token",
		args: func(r *request, args *wire.ACLTokenDeleteRequest) error {
			args.Datacenter, args.TokenID = r.datacenter(), r.pathSuffix
			return r.needSuffix("token AccessorID")
		},
	}.handle
)

// cloneSuffix ends the path of a request that clones a token.
const cloneSuffix = "/clone"

// aclTokenUpdate changes a token, or clones it.
func aclTokenUpdate(r *request) (*answer, error) {
	if strings.HasSuffix(r.pathSuffix, cloneSuffix) {
		return aclTokenClone(r)
	}
	return aclTokenReplace(r)
}

// expandedToken is a token with its policies and roles.
type expandedToken struct {
	*wire.ACLToken
	wire.ACLExpandedToken
}

func showToken(r *request, reply *wire.ACLTokenResponse) (*answer, error) {
	if t := reply.Token; t != nil && r.token() == "" && t.SecretID == r.secret() {
		// A client without a token may use the agent's default token at this agent, but must not learn its secret.
		hidden, token := *reply, *t
		token.SecretID, hidden.Token = wire.ACLHiddenSecret, &token
		reply = &hidden
	}
	switch {
	case reply.Token == nil:
		return nil, newError(http.StatusNotFound, "Supplied token does not exist")
	case r.has("expanded") && reply.ResolvedByAgent != "":
		return jsonAnswer(expandedToken{reply.Token, reply.ACLExpandedToken}), nil
	default:
		return jsonAnswer(reply.Token), nil
	}
}
