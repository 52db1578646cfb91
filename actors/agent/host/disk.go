package host

import (
	"errors"
	"os"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/actors/lib/util/platform"
	"github.com/actor-consul/consul/actors/lib/util/tick"
	"github.com/actor-consul/consul/messages/statusrpc"
)

const (
	// diskInterval is the time between two checks of the data directory's file system.
	diskInterval = 3 * time.Second
	// hungIntervals is how many intervals a check may take. Counting them, instead of elapsed time, tolerates a paused process.
	hungIntervals = 2
)

// diskWatch is the actor's state for those checks.
type diskWatch struct {
	pending  int // intervals that have begun since the last result
	reported statusrpc.Condition
}

// Messages about the disk. An instance ignores its predecessor's messages.
type (
	diskDue  struct{}
	diskRead struct {
		instance *hostActor
		disk     *disk
		err      error
	}
)

// checkDisk starts a check unless one is in flight, so a hung file system blocks only one goroutine.
func (a *hostActor) checkDisk(ctx actor.Context) {
	self, cfg, address := mailbox.Self(ctx), a.cfg, a.address
	switch a.disk.pending {
	case 0:
		go func() {
			checkDescriptors(cfg.Conditions)
			address.check(cfg)
			d, err := cfg.readDisk(cfg.DataDir)
			self.Tell(&diskRead{a, d, err})
		}()
	case hungIntervals:
		a.reportDisk(statusrpc.Condition{Cause: condition.DataDirUnusable, Detail: "the file system does not respond"})
	}
	a.disk.pending++
	mailbox.After(ctx, tick.Align(diskInterval), &diskDue{})
}

// checkDescriptors reports a condition if the process cannot open another file or connection.
func checkDescriptors(conditions condition.Reporter) {
	if file, err := os.Open(os.DevNull); err == nil {
		_ = file.Close()
	} else if errors.Is(err, platform.ErrProcessFiles) {
		conditions.Observe(statusrpc.Condition{Cause: condition.OutOfFiles}, 3*diskInterval)
	}
}

func (a *hostActor) diskRead(msg *diskRead) {
	if msg.instance != a {
		return
	}
	if a.disk.pending = 0; msg.err != nil {
		a.reportDisk(statusrpc.Condition{Cause: condition.DataDirUnusable, Detail: msg.err.Error()})
		return
	}
	a.reportDisk(msg.disk.condition(a.disk.reported.Cause))
}

func (a *hostActor) reportDisk(c statusrpc.Condition) {
	if c == a.disk.reported {
		return
	}
	a.disk.reported = c
	if c.Cause == "" {
		a.log.Info("the data directory's file system has recovered", zap.String("path", a.cfg.DataDir))
		a.cfg.Conditions.Set("disk")
		return
	}
	c.Subject = a.cfg.DataDir
	a.log.Warn("writes to the data directory may fail: "+c.Detail, zap.String("path", a.cfg.DataDir), logfield.Cause(string(c.Cause)))
	a.cfg.Conditions.Set("disk", c)
}
