package health

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/messages/wire"
)

// runner is the common part of all runners.
type runner struct {
	cfg *Config
	log *zap.Logger // adds the ID of the check to each line
	id  string
	run *wire.CheckType

	timer  mailbox.Timer
	logged string // the failing status that was logged last; empty while the check passes

	serviceLog *zap.Logger // cached by logger, because each result is logged
	service    [2]string   // its ID and name
}

// Messages that runners get from their parent and from themselves.
type (
	registered     struct{} // the check was registered, for the first time or again without a change
	reevaluate     struct{} // the status of another check has changed
	resendDeadline struct{} // local may have missed the deadline
	timerFired     struct{}
)

// setTimer has the runner receive timerFired after wait.
func (r *runner) setTimer(ctx actor.Context, wait time.Duration) {
	r.timer.Set(ctx, wait, &timerFired{})
}

// logger also adds the check's service, which a registration can change while the runner continues.
func (r *runner) logger() *zap.Logger {
	check := viewOf(r.cfg).Checks.Get(r.id)
	if check == nil {
		return r.log
	}
	service := [2]string{check.ServiceID, check.ServiceName}
	if r.serviceLog == nil || r.service != service {
		r.service, r.serviceLog = service, r.log.With(logfield.Service(check.ServiceID), logfield.ServiceName(check.ServiceName))
	}
	return r.serviceLog
}

// logChange logs the start and the end of a failure. It ignores the status that local has, because a new check is already critical.
func (r *runner) logChange(res result) {
	switch {
	case res.status == wire.HealthPassing && r.logged != "":
		r.logged = ""
		r.logger().Info("Check is now passing", logfield.Status(res.status))
	case res.status != wire.HealthPassing && res.status != r.logged:
		r.logged = res.status
		r.logger().Warn("Check is now "+res.status, zap.String("output", firstLine(res.output)), logfield.Status(res.status))
	}
}

// report sends a result to local.
func (r *runner) report(res result) {
	r.logger().Debug("Check status updated", zap.String("status", res.status))
	sendResult(r.cfg.Local, r.id, res)
}

// current returns the result that local has.
func (r *runner) current() result {
	check := viewOf(r.cfg).Checks.Get(r.id)
	if check == nil {
		return result{}
	}
	return result{check.Status, check.Output}
}

// outputLimit returns how many bytes of a check's output are kept.
func outputLimit(cfg *Config, run *wire.CheckType) int {
	if run.OutputMaxSize > 0 {
		return min(run.OutputMaxSize, cfg.OutputMaxSize)
	}
	return cfg.OutputMaxSize
}
