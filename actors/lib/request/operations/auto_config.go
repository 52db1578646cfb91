package operations

import (
	"context"
	"errors"
	"fmt"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// AutoConfig defines how this server authorizes auto-config requests, and which settings it returns. With the zero value, they fail.
type AutoConfig struct {
	Method     *wire.ACLAuthMethod // validates the clients' JWTs
	Assertions []string            // conditions on the JWT's claims; see endpoint.CheckIntroduction
	// Settings returns the settings common to all clients.
	Settings func() *wire.AutoConfigResponse
}

// AutoConfigure gives a new client agent its configuration, an ACL token and a certificate. The leader answers it.
var AutoConfigure = &dispatch.Operation[wire.AutoConfigRequest, wire.AutoConfigResponse]{Method: wire.AutoConfigMethod, Run: autoConfigure}

// errAutoConfigOff begins with Consul's text.
var errAutoConfigOff = errors.New("Auto Config is disabled: set auto_config.authorization on the servers")

func autoConfigure(ctx context.Context, a dispatch.Access, args *wire.AutoConfigRequest, reply *wire.AutoConfigResponse) error {
	if err := a.May(acl.Anyone); err != nil {
		return err
	}
	rules := dispatch.Feature[AutoConfig](a)
	switch {
	case rules.Method == nil:
		return errAutoConfigOff
	case args.Datacenter != "" && args.Datacenter != a.Agent().Datacenter:
		return fmt.Errorf("invalid datacenter %q - agent auto configuration cannot target a remote datacenter: this is %s; set datacenter on the client", args.Datacenter, a.Agent().Datacenter)
	case !a.Agent().Raft.Load().Leads():
		return messages.ErrNotLeader
	}
	id, err := dispatch.Feature[issuers](a).proven(ctx, rules.Method, args.JWT)
	if err != nil {
		return fmt.Errorf("%w: Failed JWT authorization: %w", wire.ErrPermissionDenied, err)
	}
	if err := endpoint.CheckIntroduction(a.Env(ctx), rules.Assertions, args, id); err != nil {
		return err
	}
	answer := rules.Settings()
	answer.Config.NodeName, answer.Config.SegmentName, answer.Config.Partition = args.Node, args.Segment, args.Partition
	own := a.As(acl.Agent("auto-config"))
	if err := certify(ctx, own, args, answer); err != nil {
		return fmt.Errorf("Failed to sign CSR: %w", err)
	}
	if a.Agent().ACL.Enabled {
		token, err := nodeToken(ctx, own, args.Node)
		if err != nil {
			return fmt.Errorf("Failed to generate an ACL token for node %q: %w", args.Node, err)
		}
		answer.Config.ACL.Tokens = &wire.OwnACLToken{Agent: token.SecretID}
	}
	*reply = *answer
	return nil
}

// certify adds the certificate that a new client agent asks for.
func certify(ctx context.Context, a dispatch.Access, args *wire.AutoConfigRequest, answer *wire.AutoConfigResponse) error {
	var roots wire.IndexedCARoots
	if err := dispatch.Read(ctx, a, endpoint.ConnectCARoots, &wire.DCSpecificRequest{Datacenter: a.Agent().Datacenter}, &roots); err != nil {
		return err
	}
	answer.CARoots = wire.NewProtoCARoots(&roots)
	if args.CSR == "" {
		return nil
	}
	var cert wire.IssuedCert
	if err := dispatch.Do(ctx, a, dispatch.ConnectCASign, &wire.CASignRequest{Datacenter: a.Agent().Datacenter, CSR: args.CSR}, &cert); err != nil {
		return err
	}
	switch {
	case cert.AgentURI == "":
		return dispatch.ErrNotForClientAgents
	case cert.Agent != args.Node:
		return fmt.Errorf("Spiffe ID agent name (%s) of the certificate signing request is not for the correct node (%s)", cert.Agent, args.Node)
	}
	answer.Certificate = wire.NewProtoIssuedCert(&cert)
	return nil
}

// nodeToken creates a client's agent token.
func nodeToken(ctx context.Context, a dispatch.Access, node string) (*wire.ACLToken, error) {
	token := new(wire.ACLToken)
	args := &wire.ACLTokenSetRequest{Create: true, ACLToken: wire.ACLToken{
		Description: fmt.Sprintf("Auto Config Token for Node %q", node), Local: true,
		ACLIdentities: wire.ACLIdentities{NodeIdentities: []*wire.ACLNodeIdentity{{NodeName: node, Datacenter: a.Agent().Datacenter}}},
	}}
	return token, a.Commit(ctx, &endpoint.ACLTokenSet, args, token)
}
