package operations

import (
	"context"
	"sync"
	"time"

	"github.com/actor-consul/consul/actors/lib/acl"
	"github.com/actor-consul/consul/actors/lib/dispatch"
	"github.com/actor-consul/consul/actors/lib/endpoint"
	"github.com/actor-consul/consul/messages/lib/metric"
	"github.com/actor-consul/consul/messages/statusrpc"
	"github.com/actor-consul/consul/messages/wire"
)

// shareBackupTimeout limits how long an unreachable server delays a backup.
const shareBackupTimeout = time.Second

// SnapshotStored records a client's confirmation that it has stored a snapshot.
var SnapshotStored = &dispatch.Operation[wire.DCSpecificRequest, struct{}]{
	Method: "Snapshot.Stored", Traits: endpoint.AnyServer, Needs: dispatch.Needs[wire.DCSpecificRequest](acl.ACLWrite),
	Run: func(ctx context.Context, a dispatch.Access, _ *wire.DCSpecificRequest, _ *struct{}) error {
		metric.SnapshotSaved.Add(1)
		dispatch.Feature[Conditions](a).Actor.Tell(&statusrpc.BackupSaved{Stored: true})
		shareBackup(ctx, a, time.Now())
		return nil
	},
}

// recordBackup sets one server's time of the last backup.
var recordBackup = &dispatch.Operation[statusrpc.BackupRequest, struct{}]{
	Method: "Snapshot.RecordBackup", Traits: endpoint.AnyServer, Needs: dispatch.Needs[statusrpc.BackupRequest](acl.ACLWrite),
	Run: func(_ context.Context, a dispatch.Access, args *statusrpc.BackupRequest, _ *struct{}) error {
		dispatch.Feature[Conditions](a).Actor.Tell(&statusrpc.BackupShared{StoredAt: args.StoredAt})
		return nil
	},
}

// shareBackup notifies the servers before the client gets its response, because operators often stop a server right after a backup.
// A server that misses the call learns the time from the status reports.
func shareBackup(ctx context.Context, a dispatch.Access, storedAt time.Time) {
	ctx, cancel := context.WithTimeout(ctx, shareBackupTimeout)
	defer cancel()
	var calls sync.WaitGroup
	servers, _ := a.Servers()
	for _, s := range servers {
		if s.Consul {
			continue // it logs unknown methods
		}
		args := &statusrpc.BackupRequest{StoredAt: storedAt}
		args.Datacenter = a.Agent().Datacenter
		calls.Go(func() { _ = a.Call(ctx, s.Addr.String(), recordBackup.Method, args, &struct{}{}) })
	}
	calls.Wait()
}
