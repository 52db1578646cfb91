package backup

import (
	"context"
	"fmt"
	"time"

	"github.com/hashicorp/consul/api"
	"github.com/hashicorp/go-hclog"

	"github.com/actor-consul/consul/actors/lib/util/wallclock"
	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/cmd/consul/command/snapshot"
)

// snapshotTime limits the time to save a snapshot, unless the interval is longer. An agent that hangs counts as a failure then.
const snapshotTime = 10 * time.Minute

// snapshotRunner is the running snapshot agent: it waits for the lock, and saves snapshots while it holds the lock.
type snapshotRunner struct {
	agent    *api.Client
	explain  func(error) error // adds a remedy to the error of a request
	log      hclog.Logger
	source   *source
	store    snapshotStore
	schedule snapshotSchedule
	service  *snapshotService // nil without one
	metrics  *snapshotMetrics // nil without a file for them
	lockKey  string
	stale    bool
	lock     lockFailure
}

// run runs until ctx ends.
func (r *snapshotRunner) run(ctx context.Context) {
	r.log.Info("Snapshot agent running")
	r.remember(ctx) // so that the metrics have the age of the newest archive from the beginning
	r.report(false)
	for ctx.Err() == nil {
		if err := r.lead(ctx); err != nil && ctx.Err() == nil {
			r.log.Error("Failed to obtain leadership; retrying", "pause", r.schedule.retry(), "error", r.explain(err))
			r.lock = r.lock.next(r.explain(err), time.Now(), r.schedule.retry())
		}
		r.report(false)
		wallclock.Pause(ctx, r.schedule.retry()) // so that another snapshot agent gets the lock
	}
	r.log.Info("Snapshot agent stopped")
}

// report sends the state of the snapshot agent to its service.
func (r *snapshotRunner) report(leads bool) {
	saving := r.schedule.health()
	h := snapshotHealth{alive: checkState{api.HealthPassing, "waiting for the lock " + r.lockKey}, leads: leads, saved: r.schedule.saved, lock: r.lock}
	switch {
	case leads:
		h.alive.output = "holding the lock " + r.lockKey
		if r.schedule.tried() { // the catalog may keep the first output of a check for minutes
			h.saving = &saving
		}
	case r.schedule.exhausted(): // also after another snapshot agent has saved
		h.alive = checkState{api.HealthWarning, saving.output}
	}
	if r.schedule.exhausted() {
		h.exhausted = r.schedule.failed
	}
	r.service.report(h)
	r.measure(leads)
}

// measure writes the metrics.
func (r *snapshotRunner) measure(leads bool) {
	if err := r.metrics.write(leads, &r.schedule); err != nil {
		r.log.Warn("Failed to write metrics", "error", err)
	}
}

// remember finds out when the newest archive was saved, which another snapshot agent may have done. Where that fails, saving an
// archive fails too, and says why.
func (r *snapshotRunner) remember(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, snapshotTime)
	defer cancel()
	if at, err := r.store.newest(ctx, r.source.origin); err == nil && at.After(r.schedule.saved) {
		r.schedule.saved = at
	}
}

// saveOnce saves one snapshot, and reports whether that has succeeded.
func (r *snapshotRunner) saveOnce(ctx context.Context) bool {
	err := r.save(ctx)
	if err != nil {
		if r.metrics != nil {
			r.remember(ctx)
		}
		r.schedule.fail(time.Now(), err)
	}
	r.measure(false)
	return err == nil
}

// lead waits for the lock, and saves snapshots until ctx ends, the lock is lost, or too many attempts have failed.
func (r *snapshotRunner) lead(ctx context.Context) error {
	r.log.Info("Waiting to obtain leadership...")
	session, end, err := cli.NewSession(ctx, r.agent, "Consul Snapshot Agent", api.SessionBehaviorRelease)
	if err != nil {
		return fmt.Errorf("create a session: %w", err)
	}
	defer end()
	held, err := r.agent.LockOpts(&api.LockOptions{
		Key: r.lockKey, Session: session, MonitorRetries: 3, MonitorRetryTime: cli.MonitorRetryTime,
		Value: announcement{Interval: r.schedule.interval}.encode(),
	})
	if err != nil {
		return err
	}
	lost, err := cli.AwaitLock(ctx, held.Lock)
	if err != nil || lost == nil {
		return err
	}
	r.log.Info("Obtained leadership")
	r.lock = lockFailure{}
	leading, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		select {
		case <-lost:
			cancel()
		case <-leading.Done():
		}
	}()
	r.saveAll(leading, session)
	if leading.Err() != nil && ctx.Err() == nil {
		r.log.Warn("Lost leadership")
		return nil
	}
	r.release(held)
	return nil
}

// release gives the lock back. It does not wait long for an agent that does not answer: the lock ends with its session.
func (r *snapshotRunner) release(held *api.Lock) {
	done := make(chan error, 1)
	go func() { done <- held.Unlock() }()
	select {
	case err := <-done:
		if err != nil {
			r.log.Warn("Failed to release the lock; it is released when its session ends", "error", err)
		}
	case <-time.After(cli.CleanupTimeout):
		r.log.Warn("Timed out releasing the lock; it is released when its session ends")
	}
}

// saveAll saves snapshots when they are due, until ctx ends or another snapshot agent should take over.
func (r *snapshotRunner) saveAll(ctx context.Context, session string) {
	r.remember(ctx)
	for {
		r.announce(ctx, session)
		r.report(true)
		pause := r.schedule.pause(time.Now())
		r.log.Debug("Waiting for the next snapshot", "pause", pause.Round(time.Second))
		if !r.wait(ctx) {
			return
		}
		err := r.save(ctx)
		if err == nil {
			continue
		}
		if ctx.Err() != nil {
			return
		}
		if r.schedule.fail(time.Now(), err) {
			r.log.Error("Giving up leadership, so that another snapshot agent can take over", "failures", r.schedule.failures)
			return
		}
	}
}

// wait waits until the next snapshot is due, or until ctx ends, which it reports with false.
func (r *snapshotRunner) wait(ctx context.Context) bool {
	for {
		pause := r.schedule.pause(time.Now())
		if !wallclock.Pause(ctx, min(pause, wallclock.LookEvery)) {
			return false
		}
		if pause <= wallclock.LookEvery {
			return true
		}
	}
}

// save saves one snapshot and deletes the expired archives. It logs what it does, and returns only why there is no new
// archive.
func (r *snapshotRunner) save(ctx context.Context) error {
	limited, cancel := context.WithTimeout(ctx, max(r.schedule.interval, snapshotTime))
	defer cancel()
	var saved savedArchive
	in, err := r.source.request(limited, r.stale)
	if err == nil {
		defer in.Close()
		saved, err = r.store.save(limited, in)
	}
	if err != nil {
		err = r.explain(err)
		if ctx.Err() == nil {
			r.log.Error("Failed to save a snapshot", "error", err)
		} else {
			r.log.Warn("Stopped while saving a snapshot; it was not saved")
		}
		return err
	}
	r.schedule.succeed(time.Now(), saved.size)
	snapshot.ConfirmStored(ctx, r.agent)
	r.log.Info(fmt.Sprintf("Saved snapshot %d", saved.id), "index", in.Index, "bytes", saved.size, "object", saved.place)
	removed, err := r.store.prune(limited, in.Origin)
	for _, name := range removed {
		r.log.Info("Deleted old snapshot " + name)
	}
	if err != nil {
		r.log.Error("Failed to delete old snapshots", "error", err)
	}
	return nil
}
