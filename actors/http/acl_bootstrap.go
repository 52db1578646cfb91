package http

import (
	"errors"
	"net/http"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// bootstrapRequest optionally chooses the secret of the first management token.
type bootstrapRequest struct{ BootstrapSecret string }

// bootstrapResponse is the first management token.
type bootstrapResponse struct {
	ID string // the secret, for programs that are older than SecretID
	*wire.ACLToken
}

// aclBootstrap creates the first management token. The body is optional.
func aclBootstrap(r *request) (*answer, error) {
	args := &wire.ACLBootstrapRequest{Datacenter: r.api.cfg.Facts.Datacenter}
	if len(r.body) > 0 {
		var body bootstrapRequest
		if err := r.decodeWithPrefix("Request decoding failed", &body); err != nil {
			return nil, err
		}
		args.BootstrapSecret = body.BootstrapSecret
	}
	token := new(wire.ACLToken)
	err := dispatch.Do(r.Context(), r.access(), dispatch.ACLBootstrap, args, token)
	switch {
	case errors.Is(err, state.ErrBootstrapNotAllowed):
		return nil, newError(http.StatusForbidden, wire.ErrPermissionDenied.Error()+": "+err.Error())
	case err != nil:
		return nil, err
	}
	r.auditCreated("token", token.AccessorID)
	return jsonAnswer(bootstrapResponse{token.SecretID, token}), nil
}

// aclReplication says how far this datacenter has copied the tokens of the primary one.
var aclReplication = query[wire.DCSpecificRequest, wire.ACLReplicationStatus]{
	read: endpoint.ACLReplicationStatus, noConsistencyHeader: true, args: datacenterArgs, tenancy: ignoreTenancy,
	show: replyAsJSON[wire.ACLReplicationStatus],
}.handle
