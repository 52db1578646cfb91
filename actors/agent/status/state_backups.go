package status

import "time"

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
