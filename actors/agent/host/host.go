// Package host watches the file system of the data directory, and reports a condition if it is full or unusable (disk.go). It does
// the same if the host loses the advertised address (address.go).
//
// It also reports the memory, the processors and the disk of this machine as metrics
// (telemetry.enable_host_metrics). The names are Consul's: host.memory.…, host.cpu.…, host.disk.… of
// the data directory, and host.uptime. The values come from /proc, so there are none on other
// systems than Linux.
//
// Nobody talks to the actor. Only its addressWatch survives a restart; the first report has no host.cpu.…,
// because those are shares of the time since the report before.
package host

import (
	"net/netip"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/actors/lib/util/tick"
	"github.com/actor-consul/consul/messages"
)

// Name is the name the actor is spawned under.
const Name = "host"

// Purpose describes the actor to operators.
const Purpose = "disk space and host metrics"

// interval is the time between two reports. The in-memory metrics have intervals of ten seconds, and
// each must have a report.
const interval = 9 * time.Second

// Config is what the actor needs from the rest of the agent.
type Config struct {
	Logger     *zap.Logger        // required
	DataDir    string             // whose disk is reported; empty: none
	Metrics    bool               // report the host metrics
	Conditions condition.Reporter // optional
	Advertised netip.Addr         // optional; checked only with a DataDir

	readDisk func(dir string) (*disk, error) // replaced in tests
	bind     func(netip.Addr) error          // likewise
}

// New returns the producer of a host actor.
func New(cfg Config) actor.Producer {
	if cfg.readDisk == nil {
		cfg.readDisk = readDisk
	}
	if cfg.bind == nil {
		cfg.bind = bind
	}
	address := new(addressWatch)
	return func() actor.Actor { return &hostActor{cfg: cfg, address: address, log: cfg.Logger.Named("agent")} }
}

// hostActor applies the rules in state.go. All fields belong to the mailbox.
type hostActor struct {
	cfg     Config
	log     *zap.Logger
	latest  sample
	timer   mailbox.Timer // for the next report
	disk    diskWatch
	address *addressWatch
}

var _ actor.Actor = (*hostActor)(nil)

// Messages that the actor sends to itself.
type (
	reportDue struct{}
	sampled   struct {
		sample sample
		err    error
	}
)

// Receive implements actor.Actor.
func (a *hostActor) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *actor.Started:
		if a.cfg.Metrics {
			a.sample(ctx)
		}
		if a.cfg.DataDir != "" {
			a.checkDisk(ctx)
		}
		ctx.Request(ctx.Parent(), &messages.Ready{})
	case *diskDue:
		a.checkDisk(ctx)
	case *diskRead:
		a.diskRead(msg)
	case *reportDue:
		a.sample(ctx)
	case *sampled:
		a.report(ctx, msg)
	default:
		mailbox.Unhandled(a.log, msg)
	}
}

// sample reads the values on a goroutine, because the file system of the data directory may not
// answer.
func (a *hostActor) sample(ctx actor.Context) {
	self, dir := mailbox.Self(ctx), a.cfg.DataDir
	go func() {
		s, err := read(dir)
		self.Tell(&sampled{s, err})
	}()
}

func (a *hostActor) report(ctx actor.Context, msg *sampled) {
	if msg.err != nil {
		a.log.Warn("some host metrics are unavailable", zap.Error(msg.err))
	}
	for _, g := range msg.sample.gauges(a.latest) {
		g.Set(g.value)
	}
	a.latest = msg.sample
	a.timer.Set(ctx, tick.Align(interval), &reportDue{})
}
