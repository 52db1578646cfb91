// Package telemetry collects the traffic figures of the service mesh.
//
//	grpc ──RecordTraffic──▶ telemetry ──Mesh.ReportTraffic──▶ dispatch ──StoreReport──▶ telemetry on the leader
//	                                    http ──Mesh.Traffic──▶ dispatch ──TakeSnapshot─▶
//	raft ──LeadershipChanged──▶ telemetry
//
// On every agent, the actor merges the samples of the agent's proxies and reports them to the leader (reporter.go,
// state_buffer.go). On the leader, it also keeps the last hour within a fixed memory budget (state_store.go). It only copies figures
// for readers, which summarize them on their own goroutines (state_summary.go). Permissions are checked in dispatch.
//
// Nothing survives a restart, and nothing is written to the Raft log. A new leader gets from the agents when each pair was seen
// (state_seen.go), but no counts. See docs/design/traffic-figures.md.
package telemetry

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/actorkit/leading"
	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/actors/lib/util/metric"
	"github.com/actor-consul/consul/actors/lib/util/throttle"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/trafficrpc"
)

// Name is the name the actor is spawned under.
const Name = "telemetry"

// Purpose describes the actor to operators.
const Purpose = "the mesh's traffic figures"

// warnEvery is the shortest time between two identical warnings.
const warnEvery = 10 * time.Minute

// Config is what the actor needs from the rest of the agent.
type Config struct {
	Logger     *zap.Logger                              // required
	NodeName   string                                   // required
	Datacenter string                                   // required
	Status     *messages.Published[messages.RaftStatus] // required; empty on a client agent

	// Send delivers a report to the leader. It runs on its own goroutine and may block. Required.
	Send func(context.Context, *trafficrpc.Report, *trafficrpc.Receipt) error

	Conditions condition.Reporter // optional
}

// New returns the producer of the actor.
func New(cfg Config) actor.Producer {
	return func() actor.Actor {
		a := &telemetryActor{cfg: cfg, log: cfg.Logger.Named("agent").Named(Name), warnings: throttle.Lines[string]{Every: warnEvery}}
		a.reporter.buffer = newBuffer(cfg.NodeName, cfg.Datacenter, rand.Uint64())
		a.terms = leading.Tracker{Status: cfg.Status, Begin: a.beginTerm, End: a.endTerm}
		return a
	}
}

// telemetryActor reports this agent's figures, and stores all figures while this server leads. All fields belong to the mailbox.
type telemetryActor struct {
	cfg      Config
	log      *zap.Logger
	warnings throttle.Lines[string]
	self     ask.Own
	owner    mailbox.Owner
	until    context.Context // canceled when the actor stops
	stop     context.CancelFunc

	reporter reporter

	terms   leading.Tracker
	store   *store        // nil unless this server leads
	storeID uint64        // random, and never 0
	upkeep  mailbox.Timer // for the store's next upkeepDue
}

var _ actor.Actor = (*telemetryActor)(nil)

// upkeepDue tells the actor to expire old figures.
type upkeepDue struct{}

// Receive implements actor.Actor.
func (a *telemetryActor) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *actor.Started:
		a.self, a.owner = mailbox.Self(ctx), ctx
		a.until, a.stop = context.WithCancel(context.Background())
		a.terms.Sync()
		ctx.Request(ctx.Parent(), &messages.Ready{})
	case *messages.RecordTraffic:
		a.record(msg)
	case *reportDue:
		a.report()
	case *reportSent:
		a.reportSent(msg)
	case *messages.LeadershipChanged, *messages.NewLeader:
		a.terms.Sync()
	case *trafficrpc.StoreReport:
		a.storeReport(msg)
	case *trafficrpc.TakeSnapshot:
		if a.leads(msg) {
			msg.Answer(a.store.snapshot(&msg.Query, time.Now()))
		}
	case *upkeepDue:
		a.maintain()
	case *actor.Stopping, *actor.Restarting:
		a.stop()
		a.terms.Stop()
	default:
		mailbox.Unhandled(a.log, msg)
	}
}

func (a *telemetryActor) beginTerm(*leading.Term) {
	a.store, a.storeID = newStore(a.cfg.Datacenter, storeBudget, time.Now()), rand.Uint64()|1
	a.maintain()
}

func (a *telemetryActor) endTerm() {
	a.store = nil
	a.upkeep.Stop()
	metric.TrafficMemory.Withdraw()
	metric.TrafficPairs.Withdraw()
}

// leads reports whether this server has the store, and otherwise rejects the request.
func (a *telemetryActor) leads(request messages.Refuser) bool {
	if a.terms.Sync(); a.store == nil {
		request.Refuse(messages.ErrNotLeader)
	}
	return a.store != nil
}

func (a *telemetryActor) storeReport(msg *trafficrpc.StoreReport) {
	if !a.leads(msg) {
		return
	}
	if dropped := a.store.add(msg.Report, msg.Verified, time.Now()); dropped > 0 {
		metric.TrafficDropped.With("leader").Add(dropped)
		a.warn("traffic figures are incomplete: samples were invalid or exceeded the leader's memory budget", zap.String("agent", msg.Report.Agent))
	}
	msg.Answer(trafficrpc.Receipt{Interval: a.store.reportInterval(), Store: a.storeID})
}

// maintain expires old figures, updates the gauges and schedules the next run.
func (a *telemetryActor) maintain() {
	s := a.store
	a.upkeep.Set(a.owner, tickLength, &upkeepDue{})
	if evicted := s.maintain(time.Now()); evicted > 0 {
		metric.TrafficDropped.With("leader").Add(evicted)
	}
	metric.TrafficMemory.Set(float64(s.used))
	metric.TrafficPairs.Set(float64(len(s.pairs)))
}

func (a *telemetryActor) warn(text string, fields ...zap.Field) {
	if _, ok := a.warnings.Allow(text, time.Now()); ok {
		a.log.Warn(text, fields...)
	}
}
