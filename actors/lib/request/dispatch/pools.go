package dispatch

import (
	"context"
	"errors"
	"sync"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/secret"
	"github.com/actor-consul/consul/messages/wire"
)

// keyringMethod is the name of KeyringOperation.
const keyringMethod = "Internal.KeyringOperation"

// The operations on the gossip pools.
var (
	// EventFire sends a user event to the LAN pool of this server. Consul's client agents call
	// it; those of this project send events to the pool themselves.
	EventFire = &Operation[wire.EventFireRequest, wire.EventFireResponse]{
		Method: "Internal.EventFire", Run: eventFire, Traits: endpoint.AnyServer,
		Needs: func(args *wire.EventFireRequest) acl.Right { return acl.EventWrite(args.Name) },
	}
	// KeyringOperation lists or changes the gossip keys of all pools.
	KeyringOperation = &Operation[wire.KeyringRequest, wire.KeyringResponses]{
		Method: keyringMethod, Run: keyringOperation, Traits: endpoint.AnyServer,
		Needs: func(args *wire.KeyringRequest) acl.Right {
			if args.Operation == string(messages.ListKeys) {
				return acl.KeyringRead
			}
			return acl.KeyringWrite
		},
	}
)

func eventFire(ctx context.Context, a Access, args *wire.EventFireRequest, _ *wire.EventFireResponse) error {
	_, err := ask.Do(ctx, a.cfg.GossipLAN, &messages.FireUserEvent{Name: messages.EventPrefix + args.Name, Payload: args.Payload})
	return err
}

// keyringOperation sends the operation to the WAN pool, to the LAN pool, and to a server of each
// other datacenter. If a pool fails, its response has the error.
func keyringOperation(ctx context.Context, a Access, args *wire.KeyringRequest, reply *wire.KeyringResponses) error {
	if args.LocalOnly && args.Operation != string(messages.ListKeys) {
		return errors.New("argument error: LocalOnly can only be used for List operations") // Consul's text
	}
	all := !args.LocalOnly && !args.Forwarded
	if all && a.cfg.GossipWAN.Exists() {
		reply.Responses = append(reply.Responses, a.changeKeyring(ctx, a.cfg.GossipWAN, true, args))
	}
	reply.Responses = append(reply.Responses, a.changeKeyring(ctx, a.cfg.GossipLAN, false, args))
	if !all {
		return nil
	}
	elsewhere := &Operation[wire.KeyringRequest, wire.KeyringResponses]{Method: keyringMethod, Traits: endpoint.AnyServer} // without run: it is always forwarded
	others := a.Datacenters()[1:]
	replies := make([]wire.KeyringResponses, len(others))
	var calls sync.WaitGroup // in parallel: an unreachable datacenter takes long to fail
	for i, dc := range others {
		calls.Go(func() {
			there := *args
			there.Datacenter, there.Forwarded = dc, true
			if err := Do(ctx, a, elsewhere, &there, &replies[i]); err != nil {
				replies[i].Responses = []*wire.KeyringResponse{{Datacenter: dc, Error: err.Error()}}
			}
		})
	}
	calls.Wait()
	for _, there := range replies {
		reply.Responses = append(reply.Responses, there.Responses...)
	}
	return nil
}

func (inv *Invoker) changeKeyring(ctx context.Context, pool ask.Address[messages.Gossip], wan bool, args *wire.KeyringRequest) *wire.KeyringResponse {
	got, err := ask.Do(ctx, pool, &messages.ChangeKeyring{
		Verb: messages.KeyringVerb(args.Operation), Key: secret.Text(args.Key), RelayFactor: args.RelayFactor,
	})
	response := &wire.KeyringResponse{
		WAN: wan, Datacenter: inv.cfg.Datacenter,
		Messages: got.Messages, Keys: got.Keys, PrimaryKeys: got.PrimaryKeys, NumNodes: got.NumNodes,
	}
	if err != nil {
		response.Error = err.Error()
	}
	return response
}
