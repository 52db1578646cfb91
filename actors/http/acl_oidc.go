package http

import (
	"errors"
	"net/http"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/operations"
	"github.com/actor-consul/consul/messages/wire"
)

var (
	aclOIDCAuthURL = withOIDCErrors(aclChange[wire.ACLOIDCAuthURLRequest, wire.ACLOIDCAuthURLResponse]{
		method: operations.ACLOIDCAuthURL,
		args: func(r *request, args *wire.ACLOIDCAuthURLRequest) error {
			args.Datacenter = r.datacenter()
			return r.decodeWithPrefix("Failed to decode request body", &args.Auth)
		},
	}.handle)

	aclOIDCCallback = withOIDCErrors(aclChange[wire.ACLOIDCCallbackRequest, wire.ACLToken]{
		method: operations.ACLOIDCCallback,
		args: func(r *request, args *wire.ACLOIDCCallbackRequest) error {
			args.Datacenter = r.datacenter()
			return r.decodeWithPrefix("Failed to decode request body", &args.Auth)
		},
	}.handle)

	aclOIDCMethods = withOIDCErrors(query[wire.DCSpecificRequest, wire.ACLOIDCMethodsResponse]{
		read: endpoint.ACLOIDCMethods, noConsistencyHeader: true,
		args: func(r *request, args *wire.DCSpecificRequest) error {
			args.Datacenter = r.datacenter()
			return nil
		},
		show: func(_ *request, reply *wire.ACLOIDCMethodsResponse) (*answer, error) {
			return jsonAnswer(orEmpty(reply.Methods)), nil
		},
	}.handle)
)

// withOIDCErrors sets the status of OIDC errors. It matches their text, because they may come from another server.
func withOIDCErrors(next handler) handler {
	return func(r *request) (*answer, error) {
		response, err := next(r)
		if err == nil {
			return response, nil
		}
		switch text := err.Error(); {
		case errors.Is(err, wire.ErrOIDCRejected):
			err = newError(http.StatusBadRequest, text)
		case errors.Is(err, wire.ErrOIDCUnavailable):
			err = newError(http.StatusBadGateway, text)
		case wire.IsUnknownMethod(err):
			err = newError(http.StatusNotImplemented, "A server does not support OIDC logins; upgrade all servers of the datacenter: "+text)
		}
		return nil, err
	}
}
