package limits

import (
	"errors"
	"fmt"
	"strings"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/messages/statusrpc"
)

// ReportTo makes r report rejected and delayed callers as conditions, and returns r.
func (r *Refusals) ReportTo(conditions condition.Reporter) *Refusals {
	r.conditions = conditions
	return r
}

// Reject counts a request that a limit on load has rejected, and calls Explain. If the limit is a setting, its name is the full key.
func (r *Refusals) Reject(limit string, caller fmt.Stringer, err error) error {
	Count(strings.TrimPrefix(limit, "limits."))
	return r.Explain(limit, caller, err)
}

// Drop is Reject for a protocol that cannot send an error's text.
func (r *Refusals) Drop(limit string, caller fmt.Stringer) {
	_ = r.Reject(limit, caller, errors.ErrUnsupported)
}

// errLimit marks an error that already names its limit.
var errLimit = errors.New("limit")

// Explain names the limit and the caller of a rejected request in the log, in the status, and in the error that it returns.
func (r *Refusals) Explain(limit string, caller fmt.Stringer, err error) error {
	if errors.Is(err, errLimit) {
		return err
	}
	r.report(condition.RequestsRejected, "rejecting requests that exceed a limit", limit, caller)
	return fmt.Errorf("%w (%w: %s, caller: %s)", err, errLimit, limit, caller)
}

// Delayed names the limit and the caller of a request that has waited noticeably, in the log and in the status.
func (r *Refusals) Delayed(limit string, caller fmt.Stringer) {
	r.report(condition.RequestsDelayed, "delaying requests that exceed a limit", limit, caller)
}

func (r *Refusals) report(cause statusrpc.Cause, text, limit string, caller fmt.Stringer) {
	logged := r.write(zap.WarnLevel, string(cause)+limit, limit, text, zap.Stringer("caller", caller))
	if logged {
		r.conditions.Observe(statusrpc.Condition{Cause: cause, Subject: limit, Detail: "caller: " + caller.String()}, 2*every)
	}
}
