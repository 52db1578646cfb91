package operations

import (
	"context"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/statusrpc"
	"github.com/actor-consul/consul/messages/wire"
)

// SnapshotStored records a client's confirmation that it has stored a snapshot.
var SnapshotStored = &dispatch.Operation[wire.DCSpecificRequest, struct{}]{
	Method: "Snapshot.Stored", Traits: endpoint.AnyServer, Needs: dispatch.Needs[wire.DCSpecificRequest](acl.ACLWrite),
	Run: func(ctx context.Context, a dispatch.Access, _ *wire.DCSpecificRequest, _ *struct{}) error {
		a.RecordBackup(ctx, statusrpc.BackupSaved{Stored: true})
		return nil
	},
}

// recordBackup sets one server's time of the last backup.
var recordBackup = &dispatch.Operation[statusrpc.BackupRequest, struct{}]{
	Method: statusrpc.RecordBackupMethod, Traits: endpoint.AnyServer, Needs: dispatch.Needs[statusrpc.BackupRequest](acl.ACLWrite),
	Run: func(_ context.Context, a dispatch.Access, args *statusrpc.BackupRequest, _ *struct{}) error {
		dispatch.Feature[Conditions](a).Actor.Tell(&args.Backup)
		return nil
	},
}
