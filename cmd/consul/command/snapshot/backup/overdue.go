package backup

import (
	"context"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/messages/lib/wallclock"
)

// backupAge judges the age of the latest archive, whichever snapshot agent saved it. It belongs to the service's goroutine, so it
// also works while the runner is blocked.
type backupAge struct {
	agent    *api.Client
	store    snapshotStore
	lockKey  string
	interval time.Duration
	started  time.Time
	latest   time.Time // zero if no archive is known
}

// limit allows for one missed snapshot and its retry.
func (b *backupAge) limit() time.Duration { return 2*b.interval + snapshotRetry }

func (b *backupAge) age(now time.Time) time.Duration {
	if b.latest.IsZero() {
		return wallclock.Between(b.started, now)
	}
	return wallclock.Between(b.latest, now)
}

// record ignores a time far in the future, which would hide missing backups.
func (b *backupAge) record(saved, now time.Time) {
	if saved.After(b.latest) && saved.Before(now.Add(b.limit())) {
		b.latest = saved
	}
}

// refresh looks for other snapshot agents' archives once a snapshot is due. A failed lookup counts as no archive.
func (b *backupAge) refresh(ctx context.Context, saved, now time.Time) {
	b.record(saved, now)
	if b.age(now) <= b.interval {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, snapshotHeartbeat)
	defer cancel()
	lock, _, _ := b.agent.KV().Get(b.lockKey, new(api.QueryOptions).WithContext(ctx))
	if lock != nil {
		announced, _ := time.Parse(time.RFC3339, string(lock.Value))
		b.record(announced, now)
	}
	if b.age(now) > b.limit() { // earlier releases announce nothing
		stored, _ := b.store.newest(ctx)
		b.record(stored, now)
	}
}

// judge returns the runner's last report, with the failures that depend on the time. The alive check never becomes critical, because
// that would deregister the service.
func (b *backupAge) judge(h snapshotHealth, now time.Time) snapshotHealth {
	if h.lock.persists(now) {
		h.alive = checkState{api.HealthWarning, "cannot obtain the lock " + b.lockKey + ": " + h.lock.err.Error()}
	}
	if b.age(now) <= b.limit() {
		return h
	}
	overdue := "the backup is overdue, and no archive is known; "
	if !b.latest.IsZero() {
		overdue = "the backup is overdue, with no archive known after " + b.latest.UTC().Format(time.RFC3339) + "; "
	}
	switch {
	case !h.leads:
		h.alive = checkState{api.HealthWarning, overdue + h.alive.output}
	case h.saving != nil && h.saving.status != api.HealthPassing:
		h.saving = &checkState{api.HealthCritical, overdue + h.saving.output}
	default:
		h.saving = &checkState{api.HealthCritical, overdue + "the current attempt has not finished"}
	}
	return h
}

// announce writes the time of the latest archive into the lock's value, for snapshot agents that do not share the storage.
func (r *snapshotRunner) announce(ctx context.Context, session string) {
	if r.schedule.saved.IsZero() || r.schedule.failures > 0 {
		return
	}
	limited, cancel := context.WithTimeout(ctx, cli.CleanupTimeout)
	defer cancel()
	lock := &api.KVPair{Key: r.lockKey, Session: session, Flags: api.LockFlagValue, Value: []byte(r.schedule.saved.UTC().Format(time.RFC3339))}
	_, _, err := r.agent.KV().Acquire(lock, new(api.WriteOptions).WithContext(limited))
	if err != nil && ctx.Err() == nil {
		r.log.Warn("Failed to announce the snapshot to the other snapshot agents", "error", err)
	}
}

// lockFailure is the last failure to obtain the lock. It expires, because an attempt that works blocks while the lock is held.
type lockFailure struct {
	err      error
	expires  time.Time
	repeated bool // a single failure is normal while an agent restarts
}

// next returns the state after another failure, which is retried after a delay.
func (f lockFailure) next(err error, now time.Time, delay time.Duration) lockFailure {
	return lockFailure{err: err, expires: now.Add(delay + snapshotTTL), repeated: now.Before(f.expires)}
}

func (f lockFailure) persists(now time.Time) bool { return f.repeated && now.Before(f.expires) }
