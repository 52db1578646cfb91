package dispatch

import (
	"context"
	"errors"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// The mesh CA's operations. The leader executes them.
var (
	// ConnectCAConfigurationSet changes the CA configuration. A new root or key in it rotates the CA.
	ConnectCAConfigurationSet = &Operation[wire.CARequest, struct{}]{
		Method: "ConnectCA.ConfigurationSet", Needs: Needs[wire.CARequest](acl.OperatorWrite), Run: caConfigurationSet,
	}
	// ConnectCARotate makes the built-in CA generate a new key and root. Consul has no such method.
	ConnectCARotate = &Operation[wire.CARequest, struct{}]{Method: "ConnectCA.Rotate", Needs: Needs[wire.CARequest](acl.OperatorWrite), Run: caRotate}
	// ConnectCASign signs a service's or agent's certificate. It writes no log entry.
	ConnectCASign = &Operation[wire.CASignRequest, wire.IssuedCert]{Method: "ConnectCA.Sign", Run: caSign}
	// ConnectCASignIntermediate signs a secondary datacenter's intermediate CA certificate.
	ConnectCASignIntermediate = &Operation[wire.CASignRequest, string]{Method: "ConnectCA.SignIntermediate", Run: caSignIntermediate}
	// ConnectCAStatus reports whether the CA works. Consul has no such method.
	ConnectCAStatus = &Operation[wire.DCSpecificRequest, wire.CAStatus]{
		Method: "ConnectCA.Status", Needs: Needs[wire.DCSpecificRequest](acl.OperatorRead), Run: caStatus,
	}
)

var errNoCAConfig = errors.New("the request contains no configuration")

func caConfigurationSet(ctx context.Context, a Access, args *wire.CARequest, _ *struct{}) error {
	if args.Config == nil {
		return errNoCAConfig
	}
	if err := a.ConfirmLeader(ctx); err != nil {
		return err
	}
	_, err := ask.Do(ctx, a.cfg.Authority, &messages.ConfigureCA{Config: args.Config})
	return err
}

func caRotate(ctx context.Context, a Access, _ *wire.CARequest, _ *struct{}) error {
	if err := a.ConfirmLeader(ctx); err != nil {
		return err
	}
	_, err := ask.Do(ctx, a.cfg.Authority, &messages.ConfigureCA{})
	return err
}

func caSign(ctx context.Context, a Access, args *wire.CASignRequest, reply *wire.IssuedCert) error {
	if err := a.ConfirmLeader(ctx); err != nil {
		return err
	}
	inVault := func(csr string) (string, error) {
		a.share.Yield()
		return ask.Do(ctx, a.cfg.Authority, &messages.SignInVault{CSR: csr})
	}
	var cert *wire.IssuedCert
	var err error
	if canceled := a.share.Run(ctx, func() { cert, err = endpoint.SignLeaf(a.Env(ctx), args, a.Datacenters(), inVault) }); canceled != nil {
		return canceled
	}
	if err == nil {
		*reply = *cert
	}
	return err
}

func caSignIntermediate(ctx context.Context, a Access, args *wire.CASignRequest, reply *string) (err error) {
	if err := a.ConfirmLeader(ctx); err != nil {
		return err
	}
	*reply, err = endpoint.SignIntermediate(a.Env(ctx), args, func(csr string) (string, error) {
		return ask.Do(ctx, a.cfg.Authority, &messages.SignInVault{CSR: csr, Intermediate: true})
	})
	return err
}

func caStatus(ctx context.Context, a Access, args *wire.DCSpecificRequest, reply *wire.CAStatus) (err error) {
	if err := a.ConfirmLeader(ctx); err != nil {
		return err
	}
	*reply, err = ask.Do(ctx, a.cfg.Authority, &messages.CheckCA{Cached: args.UseCache})
	return err
}

// ConfirmLeader returns an error unless this server is the leader and has the latest state. A deposed leader may hold a key
// that has been replaced.
func (a Access) ConfirmLeader(ctx context.Context) error {
	if s := a.cfg.Status.Load(); !s.Leads() || !s.Ready {
		return messages.ErrNotLeader
	}
	return a.mayAnswer(ctx, &wire.QueryOptions{})
}
