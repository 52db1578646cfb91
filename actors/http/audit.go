package http

import (
	"context"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/acl"
	"github.com/actor-consul/consul/actors/lib/condition"
	"github.com/actor-consul/consul/actors/lib/throttle"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/ask"
	"github.com/actor-consul/consul/messages/statusrpc"
)

// auditTime limits the time to write a line of the audit log. The next request of the connection waits for it, which
// limits the lines that wait for a slow disk.
const auditTime = time.Second

// auditFailureTTL is how long a failure is reported if no further request shows whether the audit log works.
const auditFailureTTL = 5 * time.Minute

// auditor sends answered requests to the audit log.
type auditor struct {
	log      *zap.Logger
	to       ask.Address
	failures *throttle.Shared[string]

	conditions condition.Reporter
	failedAt   atomic.Int64 // the Unix time of the last failure; 0 after a success
}

// newAuditor returns nil if there is no audit log.
func newAuditor(cfg *Config) *auditor {
	if cfg.Audit.PID() == nil {
		return nil
	}
	return &auditor{log: cfg.Logger.Named("audit"), to: cfg.Audit, conditions: cfg.Conditions, failures: throttle.Share(throttle.Lines[string]{Max: 1})}
}

// identify notes who makes a request. It does that before the request is carried out, which may delete the token.
func (a *auditor) identify(r *request) {
	if a == nil {
		return
	}
	if grant, ok := r.rights().(*acl.Grant); ok {
		r.accessor = grant.Accessor
	}
}

// record writes a line about a request that was answered.
func (a *auditor) record(r *request) {
	if a == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), auditTime)
	defer cancel()
	_, err := ask.Do(ctx, a.to, &messages.RecordRequest{
		Received: r.start, Accessor: r.accessor, Method: r.Method, URL: r.loggable(), From: r.RemoteAddr,
		UserAgent: r.UserAgent(), Host: r.Host, Status: r.out.status,
	})
	a.report(err)
	if err == nil {
		return
	}
	if suppressed, ok := a.failures.Allow(""); ok {
		a.log.Error("cannot write a request to the audit log; check that the disk is not full", zap.Error(err), zap.Int("missing_before", suppressed),
			zap.String("accessor", r.accessor), zap.String("method", r.Method), zap.String("url", r.loggable()), zap.String("from", r.RemoteAddr))
	}
}

// report updates the audit log's condition after a write. It reports a lasting failure once per second.
func (a *auditor) report(err error) {
	c := statusrpc.Condition{Cause: condition.AuditLogFailing, Detail: "writes fail or time out; the agent's log has the error"}
	if err == nil {
		if a.failedAt.Swap(0) != 0 {
			a.conditions.Clear(c)
		}
	} else if now := time.Now().Unix(); a.failedAt.Swap(now) != now {
		a.conditions.Observe(c, auditFailureTTL)
	}
}
