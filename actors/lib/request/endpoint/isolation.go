package endpoint

import (
	"errors"
	"slices"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/wire"
)

// Both methods need the same permission as a restore.
var (
	// SnapshotIsolation lists the external systems that the servers do not contact, because the state is a snapshot from other servers.
	SnapshotIsolation = Read[wire.DCSpecificRequest, wire.SnapshotIsolation]{"Snapshot.Isolation", AnyDC, snapshotIsolation}
	// SnapshotActivate ends that isolation, and returns the systems that were isolated.
	SnapshotActivate = Change[wire.SnapshotActivateRequest, wire.SystemMetadataRequest, wire.SnapshotIsolation]{
		"Snapshot.Activate", AnyDC, wire.SystemMetadataRequestType, prepareActivation, resultErr[wire.SnapshotIsolation],
	}
)

// The cause of an isolation, and its remedy.
const (
	isolationCause  = "the state was restored from a snapshot of other servers"
	isolationRemedy = "these servers replace the ones that saved the snapshot, run `consul snapshot activate`, but not in a rehearsal"
)

// ErrIsolated is returned instead of contacting an external system with the credentials in a restored snapshot.
var ErrIsolated = errors.New(isolationCause + ", and is isolated. If " + isolationRemedy)

func snapshotIsolation(env *Env, _ *wire.DCSpecificRequest, reply *wire.SnapshotIsolation) error {
	if err := env.may(acl.ACLWrite); err != nil {
		return err
	}
	isolation := env.View.Isolation(env.Watch)
	_, peerings := env.View.Peerings(env.Watch)
	_, _, ca := env.View.CARoots(env.Watch)
	_, states := env.View.FederationStates(env.Watch)
	reply.Index, reply.Vault, reply.Peers, reply.Datacenters = env.View.LastIndex(), isolation.BlocksCA(ca), []string{}, []string{}
	for _, p := range peerings {
		if isolation.BlocksPeering(p) && !p.Ended() {
			reply.Peers = append(reply.Peers, p.Name)
		}
	}
	federates := func(g wire.CheckServiceNode) bool { return g.Complete() && g.Service.FederatesServers() }
	for _, s := range states {
		if isolation.BlocksFederation(s) && s.Datacenter != env.Datacenter && slices.ContainsFunc(s.MeshGateways, federates) {
			reply.Datacenters = append(reply.Datacenters, s.Datacenter)
		}
	}
	return nil
}

func prepareActivation(env *Env, _ *wire.SnapshotActivateRequest, reply *wire.SnapshotIsolation) (*wire.SystemMetadataRequest, error) {
	if err := snapshotIsolation(env, nil, reply); err != nil || env.View.Isolation(nil) == 0 {
		return nil, err
	}
	return &wire.SystemMetadataRequest{Op: wire.SystemMetadataDelete, Entry: &wire.SystemMetadataEntry{Key: wire.MetadataIsolation}}, nil
}
