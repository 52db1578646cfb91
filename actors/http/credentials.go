package http

import (
	"fmt"
	"net/http"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/operations"
	"github.com/actor-consul/consul/messages/credentialrpc"
	"github.com/actor-consul/consul/messages/wire"
)

// The routes for a secure cluster's join tokens and credentials. Consul has none of them.
var (
	joinTokenList = credentialsRoute(operations.JoinTokenList, datacenterArgs,
		func(_ *request, tokens *[]credentialrpc.JoinToken) (*answer, error) {
			return jsonAnswer(orEmpty(*tokens)), nil
		})

	joinTokenCreate = credentialsRoute(operations.JoinTokenCreate, joinTokenArgs, func(r *request, token *credentialrpc.JoinToken) (*answer, error) {
		r.auditCreated("join-token", token.ID)
		return jsonAnswer(token), nil
	})

	joinTokenRevoke = credentialsRoute(operations.JoinTokenRevoke, func(r *request, args *credentialrpc.RevokeTokenRequest) error {
		if args.Datacenter, args.ID = r.datacenter(), r.pathSuffix; !credentialrpc.IsTokenID(args.ID) {
			return newError(http.StatusBadRequest, "Invalid join token ID: use an ID from GET /v1/join-tokens, not the token itself")
		}
		return nil
	}, answerEmpty)

	credentialsStatus = credentialsRoute(operations.CredentialsStatus, datacenterArgs,
		func(_ *request, status *credentialrpc.Status) (*answer, error) {
			status.Nodes = orEmpty(status.Nodes)
			return jsonAnswer(status), nil
		})

	credentialsRotate = credentialsRoute(operations.CredentialsRotate, func(r *request, args *credentialrpc.RotateRequest) error {
		var body credentialrpc.RotateBody
		err := r.decode(&body)
		args.Datacenter, args.Keys, args.Skip = r.datacenter(), body.Keys, body.Skip
		return err
	}, answerEmpty)

	credentialsRemove = credentialsRoute(operations.CredentialsRemove, func(r *request, args *credentialrpc.RemoveRequest) error {
		if args.Datacenter, args.Node, args.KeepJoinToken = r.datacenter(), r.pathSuffix, r.flag("keep-join-token"); args.Node == "" {
			return missing("node name")
		}
		return nil
	}, replyAsJSON)
)

// credentialsRoute returns the handler for an operation that Consul's servers do not know.
func credentialsRoute[A, R any](do *dispatch.Operation[A, R], args func(*request, *A) error, show func(*request, *R) (*answer, error)) handler {
	return func(r *request) (*answer, error) {
		response, err := operation[A, R]{do: do, args: args, show: show}.handle(r)
		if wire.IsUnknownMethod(err) {
			return nil, newError(http.StatusNotImplemented,
				"A server runs HashiCorp Consul, which cannot manage credentials: upgrade all servers first")
		}
		return response, err
	}
}

func joinTokenArgs(r *request, args *credentialrpc.CreateTokenRequest) (err error) {
	var body credentialrpc.CreateTokenBody
	if len(r.body) > 0 {
		if err := r.decode(&body); err != nil {
			return err
		}
	}
	args.Datacenter, args.Server, args.Description, args.MaxUses = r.datacenter(), body.Server, body.Description, body.MaxUses
	if args.TTL, err = optionalTTL("TTL", body.TTL); err == nil {
		args.FailedTTL, err = optionalTTL("FailedTTL", body.FailedTTL)
	}
	return err
}

// optionalTTL returns 0 for an empty value.
func optionalTTL(field, value string) (time.Duration, error) {
	ttl, err := time.ParseDuration(value)
	if value != "" && (err != nil || ttl <= 0) {
		return 0, newError(http.StatusBadRequest, fmt.Sprintf("Invalid %s %.64q: use a positive duration, such as 30m or 24h", field, value))
	}
	return ttl, nil
}
