package dispatch

import (
	"context"
	"errors"
	"fmt"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/messages/wire"
)

// AutoEncryptSign issues the certificate of a client agent. Every server answers it, and has the
// leader sign.
var AutoEncryptSign = &Operation[wire.AutoEncryptRequest, wire.SignedResponse]{Method: wire.AutoEncryptMethod, Run: autoEncryptSign, Traits: endpoint.AnyServer}

// The errors for requests for certificates. The first two texts are Consul's.
var (
	errAutoEncryptOff     = errors.New("AutoEncrypt.AllowTLS must be enabled in order to use this endpoint")
	errMismatchedDC       = errors.New("mismatched datacenter")
	ErrNotForClientAgents = errors.New("the certificate request is not for a client agent")
)

func autoEncryptSign(ctx context.Context, a Access, args *wire.AutoEncryptRequest, reply *wire.SignedResponse) error {
	var policy *wire.SignedResponse
	if a.cfg.AutoEncrypt != nil {
		policy = a.cfg.AutoEncrypt()
	}
	switch {
	case policy == nil:
		return errAutoEncryptOff
	case args.Datacenter != a.cfg.Datacenter:
		return fmt.Errorf("%w (client_dc='%s' server_dc='%s'); check client has same datacenter set as servers", errMismatchedDC, args.Datacenter, a.cfg.Datacenter)
	}
	*reply = *policy
	if err := Read(ctx, a, endpoint.ConnectCARoots, &wire.DCSpecificRequest{Datacenter: args.Datacenter}, &reply.ConnectCARoots); err != nil {
		return err
	}
	sign := &wire.CASignRequest{Datacenter: args.Datacenter, CSR: args.CSR}
	if err := Do(ctx, a, ConnectCASign, sign, &reply.IssuedCert); err != nil {
		return err
	}
	if reply.IssuedCert.AgentURI == "" {
		*reply = wire.SignedResponse{}
		return ErrNotForClientAgents
	}
	return nil
}
