// Package coordinate sends the network coordinate of this agent to the leader. On the
// leader it writes the coordinates of all agents to the log, in batches. Network
// coordinates estimate the round-trip times between the members of the LAN pool.
//
//	the LAN view ──coordinate of this agent──▶ coordinate ──Coordinate.Update──▶ the leader
//	dispatch ──UpdateCoordinate──────────────▶            ──a batch──▶ the log
//
// Every agent sends its coordinate at an interval that grows with the number of agents,
// so that the leader receives a limited number of updates a second. The leader collects
// updates for a short period, keeps the newest of each node, and writes them in few log
// entries. It drops updates that exceed its limit. That is harmless, since each agent
// soon sends another, and a coordinate changes slowly.
//
// Nothing survives a restart of the actor: collected updates are lost, and the agents
// send new ones.
package coordinate

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/hashicorp/serf/coordinate"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/actorkit/leading"
	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/actors/lib/request/limits"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// Name is the name the actor is spawned under.
const Name = "coordinate"

// Purpose describes the actor to operators.
const Purpose = "network coordinates"

// The defaults of Config. They are Consul's, except for the period, which is five seconds
// there. With one second, an update can be read sooner. Nothing is written in a period
// without updates.
const (
	DefaultRateTarget  = 64.0 // updates a second that the leader receives
	DefaultIntervalMin = 15 * time.Second
	DefaultPeriod      = time.Second
	DefaultBatchSize   = 128
	DefaultMaxBatches  = 5
)

// sendTimeout limits each call of Send, and each flush.
const sendTimeout = 10 * time.Second

// Config is what the actor needs from the rest of the agent.
type Config struct {
	Logger     *zap.Logger                            // required
	NodeName   string                                 // required
	Datacenter string                                 // required
	LAN        *messages.Published[messages.PoolView] // required

	// Send sends the coordinate of this agent to the leader. It is called on a goroutine
	// and may block. Optional: without it nothing is sent (disable_coordinates).
	Send func(context.Context, *wire.CoordinateUpdateRequest) error
	// Raft writes the coordinates of agents to the log, if this server leads. It is empty on client agents.
	Raft ask.Address[messages.Raft]

	messages.CoordinateConfig

	// For the fields below, 0 means the default.
	Period     time.Duration // how long the leader collects updates before it writes them
	BatchSize  int           // updates in a log entry
	MaxBatches int           // log entries for each period; further updates are dropped

	Conditions condition.Reporter // optional
}

// New returns the producer of a coordinate actor.
func New(cfg Config) actor.Producer {
	cfg.RateTarget = cmp.Or(cfg.RateTarget, DefaultRateTarget)
	cfg.IntervalMin = cmp.Or(cfg.IntervalMin, DefaultIntervalMin)
	cfg.Period = cmp.Or(cfg.Period, DefaultPeriod)
	cfg.BatchSize = cmp.Or(cfg.BatchSize, DefaultBatchSize)
	cfg.MaxBatches = cmp.Or(cfg.MaxBatches, DefaultMaxBatches)
	return func() actor.Actor {
		log := cfg.Logger.Named("consul." + Name)
		return &coordinateActor{cfg: cfg, log: log, limits: limits.New(log), batch: newBatch(cfg.BatchSize * cfg.MaxBatches)}
	}
}

// coordinateActor applies the rules in state.go. All fields belong to the mailbox.
type coordinateActor struct {
	cfg    Config
	log    *zap.Logger
	limits *limits.Refusals
	batch  *batch

	ctx        context.Context // cancelled when this instance stops
	cancel     context.CancelFunc
	writing    bool          // a flush is running
	flushTimer mailbox.Timer // not pending while the batch is empty or a flush is running
}

var _ actor.Actor = (*coordinateActor)(nil)

// A selfMessage is a message from a goroutine of an instance. After a restart the next instance may receive it, and ignores it.
type selfMessage struct {
	instance *coordinateActor
	msg      any
}

// The contents of a selfMessage.
type (
	sent    struct{ err error }
	flushed struct{ err error }
)

// The messages of the timers.
type (
	send  struct{}
	flush struct{}
)

// Receive implements actor.Actor.
func (a *coordinateActor) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *actor.Started:
		a.ctx, a.cancel = context.WithCancel(context.Background())
		a.armSend(ctx)
		ctx.Request(ctx.Parent(), &messages.Ready{})
	case *messages.UpdateCoordinate:
		a.add(ctx, msg)
	case *send:
		a.send(ctx)
	case *flush:
		a.flush(ctx)
	case *selfMessage:
		if msg.instance == a {
			a.handleSelfMessage(ctx, msg.msg)
		}
	case *actor.Stopping, *actor.Restarting:
		a.cancel()
	default:
		mailbox.Unhandled(a.log, msg)
	}
}

// handleSelfMessage has one case for each selfMessage.
func (a *coordinateActor) handleSelfMessage(ctx actor.Context, msg any) {
	switch msg := msg.(type) {
	case *sent:
		a.sent(ctx, msg)
	case *flushed:
		a.flushed(ctx, msg)
	}
}

// selfSender returns a function that goroutines use to send a selfMessage.
func (a *coordinateActor) selfSender(ctx actor.Context) func(msg any) {
	self := mailbox.Self(ctx)
	return func(msg any) { self.Tell(&selfMessage{a, msg}) }
}

// armSend sets the timer for the next update of this agent.
func (a *coordinateActor) armSend(ctx actor.Context) {
	if a.cfg.Send == nil {
		return
	}
	wait := interval(a.members(), a.cfg.RateTarget, a.cfg.IntervalMin)
	mailbox.After(ctx, wait+rand.N(wait), &send{})
}

func (a *coordinateActor) members() int {
	if view := a.cfg.LAN.Load(); view != nil {
		return len(view.Members)
	}
	return 1
}

// send sends the coordinate of this agent to the leader, if the pool has one already.
func (a *coordinateActor) send(ctx actor.Context) {
	coord := a.ownCoordinate()
	if coord == nil {
		a.armSend(ctx)
		return
	}
	args := &wire.CoordinateUpdateRequest{Datacenter: a.cfg.Datacenter, Node: a.cfg.NodeName, Coord: coord}
	tell, base, sendFunc := a.selfSender(ctx), a.ctx, a.cfg.Send
	go func() {
		ctx, cancel := context.WithTimeout(base, sendTimeout)
		defer cancel()
		tell(&sent{sendFunc(ctx, args)})
	}()
}

func (a *coordinateActor) ownCoordinate() *coordinate.Coordinate {
	view := a.cfg.LAN.Load()
	if view == nil || view.Coordinate == nil {
		return nil
	}
	return view.Coordinate(view.Local)
}

func (a *coordinateActor) sent(ctx actor.Context, msg *sent) {
	a.cfg.Conditions.Attempted(a.ctx, "send the network coordinate", msg.err)
	if msg.err != nil && a.ctx.Err() == nil { // the next update follows soon
		a.log.Debug("could not send this agent's network coordinate to the leader", zap.Error(msg.err))
	}
	a.armSend(ctx)
}

// add puts an update into the batch.
func (a *coordinateActor) add(ctx actor.Context, msg *messages.UpdateCoordinate) {
	if !a.batch.add(msg.Coordinate) {
		a.limits.Refused("coordinate_updates", "dropping coordinate updates: more arrived than can be written in one period; see sync_coordinate_rate_target")
		msg.Refuse(messages.ErrOverloaded)
		return
	}
	msg.Answer(messages.Unit{})
	a.armFlush(ctx)
}

// armFlush sets the timer that writes the batch, unless it is set already.
func (a *coordinateActor) armFlush(ctx actor.Context) {
	if !a.flushTimer.Pending() && !a.writing && !a.batch.empty() {
		a.flushTimer.Set(ctx, a.cfg.Period, &flush{})
	}
}

// flush writes the batch on a goroutine.
func (a *coordinateActor) flush(ctx actor.Context) {
	chunks, dropped := a.batch.take(a.cfg.BatchSize)
	if dropped > 0 {
		a.log.Warn("dropped coordinate updates because more arrived than can be written in one period", zap.Int("dropped", dropped))
	}
	a.writing = true
	tell, base := a.selfSender(ctx), a.ctx
	go func() {
		ctx, cancel := context.WithTimeout(base, sendTimeout)
		defer cancel()
		var err error
		for _, chunk := range chunks {
			if _, err = leading.Propose(ctx, a.cfg.Raft, wire.CoordinateBatchUpdateType, chunk); err != nil {
				break
			}
		}
		tell(&flushed{err})
	}()
}

func (a *coordinateActor) flushed(ctx actor.Context, msg *flushed) {
	a.cfg.Conditions.Attempted(a.ctx, "write network coordinates", msg.err)
	a.writing = false
	switch {
	case msg.err == nil || a.ctx.Err() != nil:
	case errors.Is(msg.err, messages.ErrNotLeader), errors.Is(msg.err, messages.ErrLeadershipLost):
		a.log.Debug("dropped coordinate updates because this server lost leadership; agents will send them to the new leader", zap.Error(msg.err))
	default:
		a.log.Warn("could not write coordinate updates", zap.Error(msg.err))
	}
	a.armFlush(ctx)
}
