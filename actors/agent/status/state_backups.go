package status

import (
	"time"

	"github.com/actor-consul/consul/messages/statusrpc"
)

// backups holds the times of statusrpc.Status.LastBackup and LastStored.
type backups struct{ latest, stored time.Time }

// merge applies another server's times. It ignores a time in the future, which would hide every later backup.
func (b *backups) merge(latest, stored, now time.Time) {
	if latest.After(b.latest) && !latest.After(now) {
		b.latest = latest.UTC()
	}
	if stored.After(b.stored) && !stored.After(now) {
		b.stored = stored.UTC()
	}
}

// mergeShared applies the time of a backup that another server has just recorded. That server's clock can be ahead.
func (b *backups) mergeShared(backup statusrpc.BackupShared, now time.Time) {
	if backup.At.After(now) {
		backup.At = now
	}
	var stored time.Time
	if backup.Stored {
		stored = backup.At
	}
	b.merge(backup.At, stored, now)
}
