package condition

import (
	"context"
	"sync"
	"time"

	"github.com/actor-consul/consul/messages/statusrpc"
)

// Jobs tracks an agent's failing background jobs. It is safe for concurrent use.
type Jobs struct {
	// Explained reports whether the status has a more specific cause for an actor's error. Optional.
	Explained func(actor string, err error) bool

	mu      sync.Mutex
	failing map[jobKey]*failingJob
}

type jobKey struct{ actor, job string }

type failingJob struct {
	streak
	unwatch func() bool // stops waiting for the end of the job
}

// Attempted records the result of one attempt of a background job. A job that keeps failing is reported as JobFailing until it succeeds,
// stops trying, or ctx ends. job completes the phrase "failed to". A job that works causes no message.
func (r Reporter) Attempted(ctx context.Context, job string, err error) {
	jobs, key := r.Jobs, jobKey{r.Actor, job}
	if jobs == nil || ctx.Err() != nil {
		return
	}
	failed := err != nil && (jobs.Explained == nil || !jobs.Explained(r.Actor, err))
	jobs.mu.Lock()
	defer jobs.mu.Unlock()
	f := jobs.failing[key]
	if !failed {
		r.forget(key, f)
		return
	}
	if f == nil {
		f = r.track(ctx, key)
	}
	f.streak = f.afterFailure(time.Now())
	if f.persistent() {
		c := key.condition()
		c.Detail, c.Since = err.Error(), f.first
		r.Observe(c, f.ttl())
	}
}

// track adds a failing job until ctx ends. The caller holds the lock.
func (r Reporter) track(ctx context.Context, key jobKey) *failingJob {
	f := new(failingJob)
	f.unwatch = context.AfterFunc(ctx, func() {
		r.Jobs.mu.Lock()
		defer r.Jobs.mu.Unlock()
		r.forget(key, f)
	})
	if r.Jobs.failing == nil {
		r.Jobs.failing = map[jobKey]*failingJob{}
	}
	r.Jobs.failing[key] = f
	return f
}

// forget removes a failing job, unless f is nil or has been replaced. The caller holds the lock.
func (r Reporter) forget(key jobKey, f *failingJob) {
	if f == nil || r.Jobs.failing[key] != f {
		return
	}
	f.unwatch()
	delete(r.Jobs.failing, key)
	if f.persistent() {
		r.Clear(key.condition())
	}
}

func (k jobKey) condition() statusrpc.Condition {
	return statusrpc.Condition{Cause: JobFailing, Subject: k.actor + " (" + k.job + ")"}
}
