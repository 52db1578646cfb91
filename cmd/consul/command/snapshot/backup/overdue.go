package backup

import (
	"context"
	"encoding/json"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/util/wallclock"
	"github.com/actor-consul/consul/cmd/consul/cli"
)

// backupAge judges the age of the latest archive, whichever snapshot agent saved it. It belongs to the service's goroutine, so it
// also works while the runner is blocked.
type backupAge struct {
	agent    *api.Client
	source   *source
	store    snapshotStore
	lockKey  string
	interval time.Duration
	started  time.Time
	latest   announcement // Saved is zero if no archive is known
	critical bool         // the last result
}

// announcement is the lock's value.
type announcement struct {
	Saved    time.Time `json:",omitzero"`
	Interval time.Duration
}

func (a announcement) encode() []byte {
	value, _ := json.Marshal(a) // fails only after the year 9999
	return value
}

// limit allows for one missed snapshot and its retry.
func (b *backupAge) limit() time.Duration {
	return 2*max(b.interval, b.latest.Interval) + snapshotRetry
}

func (b *backupAge) age(now time.Time) time.Duration {
	if b.latest.Saved.IsZero() {
		return wallclock.Between(b.started, now)
	}
	return wallclock.Between(b.latest.Saved, now)
}

// record ignores a time far in the future, which would hide missing backups.
func (b *backupAge) record(a announcement, now time.Time) {
	switch {
	case a.Saved.Equal(b.latest.Saved) && (!b.critical || !a.Saved.IsZero()):
		b.latest.Interval = max(b.latest.Interval, a.Interval)
	case a.Saved.After(b.latest.Saved) && a.Saved.Before(now.Add(b.limit())):
		b.latest = a
	}
}

// unresolved reports whether this snapshot agent has reached -max-failures, and none has saved since.
func (b *backupAge) unresolved(h snapshotHealth) bool { return h.exhausted.After(b.latest.Saved) }

// refresh looks for other snapshot agents' archives once a snapshot is due. A failed lookup counts as no archive.
func (b *backupAge) refresh(ctx context.Context, h snapshotHealth, now time.Time) {
	b.record(announcement{Saved: h.saved}, now)
	if b.unresolved(h) {
		b.critical = true
	} else if b.age(now) <= b.interval {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, snapshotHeartbeat)
	defer cancel()
	lock, _, _ := b.agent.KV().Get(b.lockKey, new(api.QueryOptions).WithContext(ctx))
	if lock != nil {
		var a announcement
		_ = json.Unmarshal(lock.Value, &a) // any other value counts as no archive
		b.record(a, now)
	}
	if b.age(now) > b.limit() || b.unresolved(h) { // cron jobs announce nothing
		stored, _ := b.store.newest(ctx, b.source.knownOrigin)
		b.record(announcement{Saved: stored}, now)
	}
}

// judge returns the runner's last report, with the failures that depend on the time. The alive check never becomes critical, because
// that would deregister the service.
func (b *backupAge) judge(h snapshotHealth, now time.Time) snapshotHealth {
	if h.lock.persists(now) {
		h.alive = checkState{api.HealthWarning, "cannot obtain the lock " + b.lockKey + ": " + h.lock.err.Error()}
	}
	overdue := b.age(now) > b.limit()
	b.critical = overdue || b.unresolved(h)
	if !b.critical {
		return h
	}
	output := "the current attempt has not finished"
	switch {
	case !h.leads:
		output = h.alive.output
	case h.saving != nil && h.saving.status != api.HealthPassing:
		output = h.saving.output
	}
	switch {
	case overdue && b.latest.Saved.IsZero():
		output = "the backup is overdue, and no archive is known; " + output
	case overdue:
		output = "the backup is overdue, with no archive known after " + b.latest.Saved.UTC().Format(time.RFC3339) + "; " + output
	}
	h.saving = &checkState{api.HealthCritical, output}
	return h
}

// announce writes the time of the latest archive and the interval into the lock's value, for the other snapshot agents.
func (r *snapshotRunner) announce(ctx context.Context, session string) {
	if r.schedule.saved.IsZero() || r.schedule.failures > 0 {
		return
	}
	limited, cancel := context.WithTimeout(ctx, cli.CleanupTimeout)
	defer cancel()
	lock := &api.KVPair{Key: r.lockKey, Session: session, Flags: api.LockFlagValue, Value: announcement{r.schedule.saved.UTC(), r.schedule.interval}.encode()}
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
