package dispatch

import (
	"context"
	"io"
	"sync"
	"time"

	"github.com/actor-consul/consul/actors/lib/util/metric"
	"github.com/actor-consul/consul/messages/statusrpc"
)

// shareBackupTimeout limits how long an unreachable server delays a backup.
const shareBackupTimeout = time.Second

// RecordBackup records that a client has downloaded a snapshot, or has stored one. It notifies the other servers before it returns,
// because operators often stop a server right after a backup. A server that misses the call learns the time from the status reports.
func (a Access) RecordBackup(ctx context.Context, backup statusrpc.BackupSaved) {
	metric.SnapshotSaved.Add(1)
	a.cfg.Backups.Tell(&backup)

	ctx, cancel := context.WithTimeout(ctx, shareBackupTimeout)
	defer cancel()
	shared := statusrpc.BackupShared{At: time.Now(), Stored: backup.Stored}
	var calls sync.WaitGroup
	servers, _ := a.Servers()
	for _, s := range servers {
		if s.Name == a.cfg.ACL.NodeName || s.Consul { // Consul logs unknown methods
			continue
		}
		args := &statusrpc.BackupRequest{Backup: shared}
		args.Datacenter = a.cfg.Datacenter
		calls.Go(func() { _ = a.Call(ctx, s.Addr.String(), statusrpc.RecordBackupMethod, args, &struct{}{}) })
	}
	calls.Wait()
}

// countedArchive calls atEnd before it returns the last bytes, because a client that knows the size does not wait for EOF.
type countedArchive struct {
	io.ReadCloser
	unread int64
	atEnd  func()
}

// Read implements io.Reader.
func (a *countedArchive) Read(p []byte) (int, error) {
	n, err := a.ReadCloser.Read(p)
	a.unread -= int64(n)
	if n > 0 && a.unread == 0 {
		a.atEnd()
	}
	return n, err
}
