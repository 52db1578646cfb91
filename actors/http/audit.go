package http

import (
	"context"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/util/throttle"
	"github.com/actor-consul/consul/actors/lib/util/wallclock"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/statusrpc"
)

const (
	// auditDelay is how long a batch collects requests. Writing each line separately would add a fifth to a small request's CPU time.
	auditDelay = 5 * time.Millisecond
	// auditTime limits the time to write a batch.
	auditTime = time.Second
	// fullAuditBatch is the size from which a request waits for the previous batch, which limits the memory behind a slow disk.
	fullAuditBatch = 256 << 10
	// auditLineOverhead is roughly the size of a line without its long fields.
	auditLineOverhead = 400

	// auditLogInterval is the shortest time between two errors in the agent's log.
	auditLogInterval = 10 * time.Second
	// auditFailureTTL is how long a failure is reported if no further request shows whether the audit log works.
	auditFailureTTL = 5 * time.Minute
)

// auditor sends completed requests to the audit log, one batch at a time.
type auditor struct {
	log      *zap.Logger
	to       ask.Address[messages.Audit]
	draining context.Context // once it is done, batches are not delayed

	conditions condition.Reporter

	// These belong to the batch that is being written.
	logged   throttle.Lines[string]
	missing  int         // lost lines that the agent's log does not mention yet
	failure  []zap.Field // the latest failure, unless the agent's log has it
	failedAt int64       // its Unix time; 0 after a success

	mu         sync.Mutex
	collecting *auditBatch     // nil if there is none
	latestDone <-chan struct{} // of the latest batch
}

type auditBatch struct {
	requests     []messages.RecordRequest
	bytes        int
	previousDone <-chan struct{}
}

// newAuditor returns nil if there is no audit log.
func newAuditor(draining context.Context, cfg *Config) *auditor {
	if !cfg.Audit.Exists() {
		return nil
	}
	done := make(chan struct{})
	close(done)
	return &auditor{
		log: cfg.Logger.Named("audit"), to: cfg.Audit, draining: draining, latestDone: done,
		conditions: cfg.Conditions, logged: throttle.Lines[string]{Every: auditLogInterval},
	}
}

// identify notes who makes a request. It does that before the request is carried out, which may delete the token.
func (a *auditor) identify(r *request) {
	if a == nil || !r.needsAccessor {
		return
	}
	r.needsAccessor = false
	switch rights := r.access().Rights().(type) {
	case *acl.Grant:
		r.accessor, r.withoutToken = rights.Accessor, rights.Anonymous || rights.Unchecked != nil
	case *acl.Unresolved:
		r.withoutToken = true
	}
}

// record adds a completed request to the next batch.
func (a *auditor) record(r *request) {
	if a == nil {
		return
	}
	a.identify(r) // for a request that was rejected before it got a slot
	objects, size, omitted := r.recordedObjects()
	line := messages.RecordRequest{
		Received: r.start, Accessor: r.accessor, Method: r.Method, URL: r.loggable(), From: r.RemoteAddr,
		UserAgent: r.header("User-Agent"), Host: r.Host, Status: r.out.status, Objects: objects, Omitted: omitted,
	}
	a.mu.Lock()
	if a.collecting == nil {
		done := make(chan struct{})
		a.collecting, a.latestDone = &auditBatch{previousDone: a.latestDone}, done
		go a.write(a.collecting, done)
	}
	b := a.collecting
	b.requests = append(b.requests, line)
	b.bytes += auditLineOverhead + len(line.Method) + len(line.URL) + len(line.UserAgent) + len(line.Host) + size
	full := b.bytes >= fullAuditBatch
	a.mu.Unlock()
	if full {
		<-b.previousDone
	}
}

// write waits until the batch is due, and sends it to the audit log.
func (a *auditor) write(b *auditBatch, done chan<- struct{}) {
	defer close(done)
	wallclock.Pause(a.draining, auditDelay)
	<-b.previousDone
	a.mu.Lock()
	a.collecting = nil
	a.mu.Unlock()

	ctx, cancel := context.WithTimeout(context.Background(), auditTime)
	defer cancel()
	written, err := ask.Do(ctx, a.to, &messages.RecordRequests{Requests: b.requests})
	a.report(err)
	a.logLosses(b.requests, written, err)
}

// logLosses logs how many lines were lost since its last log line, and the last of those requests.
func (a *auditor) logLosses(requests []messages.RecordRequest, written int, err error) {
	if err != nil {
		last := &requests[len(requests)-1]
		a.missing += len(requests) - written
		a.failure = []zap.Field{zap.Error(err), zap.Int("missing", a.missing),
			zap.String("accessor", last.Accessor), zap.String("method", last.Method), zap.String("url", last.URL), zap.String("from", last.From)}
	}
	if a.failure == nil {
		return
	}
	if _, ok := a.logged.Allow("", time.Now()); ok || a.draining.Err() != nil {
		a.log.Error("cannot write a request to the audit log; check that the disk is not full", a.failure...)
		a.missing, a.failure = 0, nil
	}
}

// flush waits until the requests recorded so far are written or reported as lost, or until ctx is done.
func (a *auditor) flush(ctx context.Context) {
	if a == nil {
		return
	}
	a.mu.Lock()
	done := a.latestDone
	a.mu.Unlock()
	select {
	case <-done:
	case <-ctx.Done():
	}
}

// report updates the audit log's condition after a write. It reports a lasting failure once per second.
func (a *auditor) report(err error) {
	c := statusrpc.Condition{Cause: condition.AuditLogFailing, Detail: "writes fail or time out; the agent's log has the error"}
	switch now := time.Now().Unix(); {
	case err == nil && a.failedAt != 0:
		a.failedAt = 0
		a.conditions.Clear(c)
	case err != nil && a.failedAt != now:
		a.failedAt = now
		a.conditions.Observe(c, auditFailureTTL)
	}
}
