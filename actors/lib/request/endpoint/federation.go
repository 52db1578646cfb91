package endpoint

import (
	"errors"
	"fmt"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/wire"
)

// FederationStateList returns the mesh gateways that the datacenters publish for each other.
var FederationStateList = Read[wire.DCSpecificRequest, wire.IndexedFederationStates]{"FederationState.List", AnyDC, federationStateList}

func federationStateList(env *Env, _ *wire.DCSpecificRequest, reply *wire.IndexedFederationStates) error {
	if err := env.may(acl.OperatorRead); err != nil {
		return err
	}
	reply.Index, reply.States = env.View.FederationStates(env.Watch)
	return nil
}

// FederationStateGet returns the state of one datacenter.
var FederationStateGet = Read[wire.FederationStateQuery, wire.FederationStateResponse]{"FederationState.Get", AnyDC, federationStateGet}

func federationStateGet(env *Env, args *wire.FederationStateQuery, reply *wire.FederationStateResponse) error {
	if err := env.may(acl.OperatorRead); err != nil {
		return err
	}
	reply.Index, reply.State = env.View.FederationState(env.Watch, args.Datacenter)
	return nil
}

// FederationGateways returns the mesh gateways of every datacenter that has any. A gateway reads them with its own token.
var FederationGateways = Read[wire.DCSpecificRequest, wire.DatacenterIndexedCheckServiceNodes]{"FederationState.ListMeshGateways", AnyDC, federationGateways}

func federationGateways(env *Env, _ *wire.DCSpecificRequest, reply *wire.DatacenterIndexedCheckServiceNodes) error {
	index, states := env.View.FederationStates(env.Watch)
	type gateway struct {
		datacenter string
		wire.CheckServiceNode
	}
	var all []gateway
	for _, s := range states {
		for _, g := range s.MeshGateways {
			all = append(all, gateway{s.Datacenter, g})
		}
	}
	reply.Index, reply.DatacenterNodes = index, map[string]wire.CheckServiceNodes{}
	for _, g := range visible(env, &reply.QueryMeta, all, func(a acl.Rights, g gateway) bool { return canReadInstance(a, g.CheckServiceNode) }) {
		reply.DatacenterNodes[g.datacenter] = append(reply.DatacenterNodes[g.datacenter], g.CheckServiceNode)
	}
	return nil
}

// FederationStateApply writes or deletes a datacenter's federation state. Each datacenter's leader calls it in the primary.
var FederationStateApply = Write[wire.FederationStateRequest, bool]{"FederationState.Apply", PrimaryDC, wire.FederationStateRequestType, prepareFederationState, resultBool}

func prepareFederationState(env *Env, args *wire.FederationStateRequest, _ *bool) (bool, error) {
	if err := env.may(acl.OperatorWrite); err != nil {
		return false, err
	}
	switch {
	case args.State == nil || args.State.Datacenter == "":
		return false, errors.New("invalid request: missing federation state datacenter")
	case args.Op != wire.FederationStateUpsert && args.Op != wire.FederationStateDelete:
		return false, fmt.Errorf("Invalid federation state operation: %.100s", args.Op)
	}
	for _, g := range args.State.MeshGateways {
		if !g.Complete() {
			return false, errors.New("invalid request: a mesh gateway in the federation state is missing its node, its service or a check")
		}
	}
	if args.State.UpdatedAt.IsZero() {
		args.State.UpdatedAt = env.Now.UTC()
	}
	return true, nil
}
