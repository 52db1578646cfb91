package logs

import (
	"errors"
	"io/fs"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/actors/lib/util/tick"
	"github.com/actor-consul/consul/messages/statusrpc"
)

// inspectEvery is how often the actor checks whether the destinations drop lines.
const inspectEvery = 2 * time.Second

// inspectionDue tells the actor to inspect the destinations.
type inspectionDue struct{}

// inspect reports the destinations that drop lines or cannot be rotated, and schedules the next inspection.
func (a *logsActor) inspect(owner mailbox.Owner) {
	if a.cfg.Control.destinations == nil {
		return
	}
	for _, d := range a.cfg.Control.destinations.all {
		rotation := d.rotation.Swap(nil)
		if rotation != nil {
			a.log.Error("cannot rotate the log; make its directory writable", zap.Error(*rotation))
		}
		if d.missing.Load() <= 0 {
			continue
		}
		reason := "stalled, and its buffer is full"
		if err := d.failure.Load(); err != nil {
			reason = withoutPath(*err).Error()
			d.retry()
		}
		a.cfg.Conditions.Observe(statusrpc.Condition{Cause: condition.LogLinesDropped, Subject: d.name, Detail: reason}, 3*inspectEvery)
	}
	mailbox.After(owner, tick.Align(inspectEvery), &inspectionDue{})
}

// retry makes the spool write its warning about the dropped lines, so that an agent that logs nothing also notices a repair.
func (d *destination) retry() {
	if !d.spool.Add(0, func() error { return nil }) {
		d.missing.Add(1) // the spool counts it as a line
	}
}

// withoutPath removes the file name, which changes with each rotation.
func withoutPath(err error) error {
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		return e.Err
	}
	return err
}
